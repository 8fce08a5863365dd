//! Checks what a node that was removed as lost reveals to an attacker who has its disk, its vault, and the
//! keys that its configuration names.

use std::fs;
use std::path::PathBuf;

use eunoe_tests::cluster::Cluster;
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject as _;

use super::{Copies, assert_tally, attack, is_read, write};
use crate::erasure::MESSAGES;

/// Anna was erased after the node was removed; Bert was not. Asserts that the node's files alone reveal
/// neither, because one vault is not enough to reconstruct a root. Combined with the current files of all
/// other nodes, they reveal nothing about Anna. Stops the nodes.
pub(crate) async fn assert_reveals_nothing(cluster: &Cluster, node: u64) {
    cluster.stop().await;
    let removed = Copies::of_stopped(cluster, vec![node]);
    let keys = keys(cluster, node, &removed);
    let mut vaults: Vec<PathBuf> = removed.vaults().collect();
    let report = attack(&[&removed], &vaults, &keys);
    assert!(!report.roots_shared.is_empty(), "its vault has no share");
    assert!(report.roots.is_empty() && report.texts.is_empty());
    let messages = report.messages.values();
    let (unread, others) = messages.fold((0, 0), |(unread, others), tally| {
        (unread + tally.unread, others + tally.read + tally.partly)
    });
    assert_eq!((unread, others), (2 * MESSAGES, 0));

    let others = Copies::of_stopped(cluster, cluster.nodes());
    vaults.extend(others.vaults());
    let report = attack(&[&removed, &others], &vaults, &keys);
    assert_tally(&report, "erased", 1, false);
    assert_tally(&report, "active", 1, true);
    assert!(is_read(&report, "bert") && !is_read(&report, "anna"));
}

/// The node's certificate key and signing key, to be tried as decryption keys.
fn keys(cluster: &Cluster, node: u64, copies: &Copies) -> Vec<PathBuf> {
    let pem = fs::read(cluster.dir().join(format!("tls/node-{node}.key"))).unwrap();
    let certificate_key = PrivateKeyDer::from_pem_slice(&pem).unwrap();
    let signing = fs::read(cluster.data_dir(node).join("signing.key")).unwrap();
    vec![
        write(&copies.file("certified"), certificate_key.secret_der()),
        write(&copies.file("signing"), &signing),
    ]
}
