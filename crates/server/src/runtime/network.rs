//! A node's network stack: its certificates, its token issuer and its links to peers.

use eunoe_node::config::Config;
use eunoe_node::error::NodeError;
use eunoe_node::identity::directory::PeerDirectory;

use crate::oidc::Issuer;
use crate::peer::PeerLinks;
use crate::tls::TlsMaterial;

/// The components that listeners and connections are built from.
pub(super) struct NetworkStack {
    pub(super) material: TlsMaterial,
    pub(super) issuer: Option<Issuer>,
    pub(super) directory: PeerDirectory,
    pub(super) links: PeerLinks,
}

impl NetworkStack {
    /// Loads the certificates and keys named in the configuration.
    pub(super) fn open(config: &Config) -> Result<Self, NodeError> {
        let material = TlsMaterial::load_for_member(config)?;
        let issuer = config.oidc.as_ref().map(Issuer::load_or_reject_all);
        let directory = PeerDirectory::new(config.placement, config.peer_entries());
        let configured = config.peer_entries().collect();
        let links = PeerLinks::with_configured(material.clone(), directory.clone(), configured);
        Ok(Self {
            material,
            issuer,
            directory,
            links,
        })
    }
}
