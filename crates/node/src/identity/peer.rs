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
    /// The key that it must show.
    pub spki_sha256: SpkiHash,
    /// The site that its certificate must name.
    pub site: Site,
    /// Whether it is suspended: then it hears the control group, and nothing of any other.
    pub suspended: bool,
}

impl PeerEntry {
    /// Whether `peer` shows the key and the site of this entry.
    pub(crate) fn is(&self, peer: &PeerIdentity) -> bool {
        self.spki_sha256 == peer.spki_sha256 && self.site == peer.site
    }

    /// Whether the node may take part in a group.
    pub fn may_hear(&self, group: GroupId) -> bool {
        !self.suspended || group.is_control()
    }
}

/// A node, as its certificate names it. In the extensions of every request on the peer listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PeerIdentity {
    /// Its id.
    pub node: NodeId,
    /// The key that it showed.
    pub spki_sha256: SpkiHash,
    /// Where it says that it stands.
    pub site: Site,
}

/// Why a certificate names nobody who may connect. No text of the certificate is repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IdentityError {
    /// It does not parse.
    #[error("the certificate does not parse")]
    Malformed,
    /// It has no URI among its names, or several.
    #[error("the certificate must name exactly one URI")]
    NotOneUri,
    /// The URI is not a SPIFFE id of this realm.
    #[error("the certificate is not of this realm")]
    Realm,
    /// A node's site is not well-formed, or not in its one spelling.
    #[error("the certificate does not name a site, as <country>/<place>/<facility>")]
    Site,
    /// The path of the URI does not name what may connect here.
    #[error("the certificate does not name a known kind of caller")]
    Path,
    /// It is a node's, and nobody would have to say soon again where that stands.
    #[error("the certificate of a node lasts longer than `tls.certificate_days_max` allows")]
    TooLong,
}
