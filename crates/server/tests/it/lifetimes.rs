//! A node certificate whose validity period exceeds the limit is rejected.

use std::io::ErrorKind;

use eunoe_cluster::config::Config;
use eunoe_cluster::identity::peer::IdentityError;
use eunoe_cluster::peer::calls::PeerCalls as _;
use eunoe_raft::TransportError;
use eunoe_server::peer::{PeerClient, PeerLinks};
use eunoe_server::tls::{TlsError, TlsMaterial};

use crate::pair::Pair;
use crate::placement::greeting;
use crate::support::{Authority, Node};

/// The validity period of a certificate from 1975 to 2100, in days.
const DAYS: u32 = 45_656;

fn is_too_long(error: &TlsError) -> bool {
    matches!(error, TlsError::Identity(IdentityError::TooLong))
}

#[tokio::test]
async fn a_node_neither_loads_nor_reloads_a_long_lived_certificate() {
    let authority = Authority::new();
    let mut node = Node::new(&authority, 1).await;
    let dir = tempfile::tempdir().unwrap();
    let mut renew = |year| {
        node.issued = authority.renew(&node, year);
        node.write(dir.path(), &Node::ca(&authority));
        node.config(dir.path(), 1)
    };
    let mut config = renew(2100);
    config.tls.certificate_days_max = DAYS - 1;
    assert!(is_too_long(&TlsMaterial::load(&config).unwrap_err()));
    config.tls.certificate_days_max = DAYS;
    let material = TlsMaterial::load(&config).unwrap();
    renew(2101);
    assert!(is_too_long(&material.reload(|_| false).unwrap_err()));
}

#[tokio::test]
async fn a_caller_with_a_long_lived_certificate_receives_nothing() {
    let mut pair = Pair::new().await;
    assert!(greeting(&pair).await.is_ok_and(|bytes| bytes > 0));
    // Valid for more days than any configuration allows.
    pair.caller.issued = pair.authority.renew(&pair.caller, 9999);
    assert_eq!(greeting(&pair).await, Err(ErrorKind::InvalidData));
}

#[tokio::test]
async fn a_server_with_a_long_lived_certificate_is_sent_nothing() {
    let mut pair = Pair::new().await;
    pair.caller.issued = pair.authority.renew(&pair.caller, 2100);
    let dir = tempfile::tempdir().unwrap();
    pair.caller.write(dir.path(), &Node::ca(&pair.authority));
    let mut config = pair.caller.config(dir.path(), pair.caller.id.0);
    let ping = async |config: &Config| {
        let material = TlsMaterial::load(config).unwrap();
        let client = PeerClient::new(PeerLinks::new(material, pair.caller_directory.clone()));
        client.ping(pair.server.id).await.map(drop)
    };
    assert_eq!(ping(&config).await, Ok(()));
    config.tls.certificate_days_max = DAYS;
    assert_eq!(ping(&config).await, Err(TransportError::Unreachable));
}
