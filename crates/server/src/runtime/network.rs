//! A node's network stack: its certificates, its token issuers and its links to peers.

use std::sync::Arc;

use eunoe_cluster::config::Config;
use eunoe_cluster::identity::directory::PeerDirectory;
use eunoe_cluster::node_error::NodeError;

use crate::audit_trail::TrustedSources;
use crate::oidc::{Issuer, Issuers};
use crate::peer::PeerLinks;
use crate::revocation::RevokedFile;
use crate::tls::TlsMaterial;

/// The components that listeners and connections are built from.
pub(super) struct NetworkStack {
    pub(super) material: TlsMaterial,
    pub(super) issuers: Issuers,
    pub(super) revoked_file: Option<Arc<RevokedFile>>,
    pub(super) directory: PeerDirectory,
    pub(super) links: PeerLinks,
    pub(super) trusted: Arc<TrustedSources>,
}

impl NetworkStack {
    /// Loads the certificates and keys named in the configuration.
    pub(super) fn open(config: &Config) -> Result<Self, NodeError> {
        let material = TlsMaterial::load_for_member(config)?;
        let issuers = Issuers::from_iter(config.issuers.iter().map(Issuer::load_or_reject_all));
        let trusted = Arc::new(TrustedSources::new(config, material.clone(), issuers.clone()));
        let directory = PeerDirectory::new(config.placement, config.peer_entries());
        let revoked_file = RevokedFile::load(&config.tls, directory.revocations())?.map(Arc::new);
        let configured = config.peer_entries().collect();
        let links = PeerLinks::with_configured(material.clone(), directory.clone(), configured);
        Ok(Self {
            material,
            issuers,
            revoked_file,
            directory,
            links,
            trusted,
        })
    }
}
