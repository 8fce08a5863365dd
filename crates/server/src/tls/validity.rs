//! Watches the validity of an open connection's certificate, so that the connection is closed once its chain
//! stops verifying.

use std::sync::Arc;
use std::time::Duration;

use rustls::pki_types::{CertificateDer, UnixTime};
use tokio::sync::watch;

use super::TlsMaterial;
use super::material::Loaded;
use super::verifier::verify_server;

/// Certificates of open connections are rechecked whenever the TLS material changes, and otherwise at this
/// interval. An expired certificate can be served for up to this long.
const CHECK_INTERVAL: Duration = Duration::from_mins(1);

type Chain = Vec<CertificateDer<'static>>;

/// Completes when a client's chain stops verifying against the trusted authorities.
pub(super) async fn until_client_invalid(material: TlsMaterial, chain: Chain) {
    until_invalid(material.subscribe(), |loaded| {
        let (end_entity, intermediates) = chain.split_first()?;
        let verified = loaded.clients.verify(end_entity, intermediates, UnixTime::now());
        verified.ok().map(drop)
    })
    .await;
}

/// Completes when a server's chain stops verifying against the trusted authorities.
pub(super) async fn until_server_invalid(material: TlsMaterial, chain: Chain) {
    let algorithms = material.provider().signature_verification_algorithms;
    until_invalid(material.subscribe(), |loaded| {
        let (end_entity, intermediates) = chain.split_first()?;
        verify_server(loaded, end_entity, intermediates, UnixTime::now(), algorithms).ok()
    })
    .await;
}

async fn until_invalid(
    mut material: watch::Receiver<Arc<Loaded>>,
    verify: impl Fn(&Loaded) -> Option<()> + Send,
) {
    loop {
        // Check before waiting, because the material may have changed since the handshake.
        let loaded = Arc::clone(&material.borrow_and_update());
        if verify(&loaded).is_none() {
            return;
        }
        if let Ok(Err(_)) = tokio::time::timeout(CHECK_INTERVAL, material.changed()).await {
            // The reloader is gone: the node is shutting down, and its listeners close the open connections.
            return std::future::pending().await;
        }
    }
}
