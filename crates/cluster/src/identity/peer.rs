//! The identity of a peer, as its certificate and the cluster record it.

use eunoe_core::placement::Site;
use eunoe_types::{GroupId, NodeId};

/// SHA-256 of a certificate's public key (SubjectPublicKeyInfo, DER).
pub type SpkiHash = [u8; 32];

/// An admitted node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerEntry {
    /// Host and port of its peer listener.
    pub address: String,
    /// Its key.
    pub spki_sha256: SpkiHash,
    /// The keys that it may present instead, because its key is changing.
    pub other_keys: Vec<SpkiHash>,
    /// The site that its certificate must name.
    pub site: Site,
    /// Whether it is suspended. A suspended node takes part only in the control group.
    pub suspended: bool,
}

impl PeerEntry {
    /// Whether `peer` has this entry's site and one of its keys.
    pub fn matches(&self, peer: &PeerIdentity) -> bool {
        let has_key = self.spki_sha256 == peer.spki_sha256 || self.other_keys.contains(&peer.spki_sha256);
        has_key && self.site == peer.site
    }

    /// Whether the node may take part in a group.
    pub fn may_join(&self, group: GroupId) -> bool {
        !self.suspended || group.is_control()
    }
}

/// A node, as identified by its certificate. It is in the extensions of every request on the peer listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PeerIdentity {
    /// Its id.
    pub node: NodeId,
    /// The key that it presented.
    pub spki_sha256: SpkiHash,
    /// The site that its certificate claims.
    pub site: Site,
}

/// Why a certificate has no acceptable identity. Errors never quote the certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IdentityError {
    /// The certificate cannot be parsed.
    #[error("the certificate cannot be parsed")]
    Malformed,
    /// The certificate has no URI among its names, or more than one.
    #[error("the certificate must name exactly one URI")]
    NotOneUri,
    /// The URI is not a SPIFFE id of this realm.
    #[error("the certificate does not belong to this realm")]
    Realm,
    /// A node's site is malformed or not in its canonical spelling.
    #[error("the certificate does not name a site, as <country>/<place>/<facility>")]
    Site,
    /// The URI's path does not identify a kind of caller that may connect here.
    #[error("the certificate does not name a known kind of caller")]
    Path,
    /// A node's certificate is valid for so long that its site would not have to be recertified soon.
    #[error("the node's certificate is valid for longer than `tls.certificate_days_max` allows")]
    TooLong,
}
