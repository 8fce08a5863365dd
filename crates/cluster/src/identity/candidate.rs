//! A node that asks to join, and why its certificate may be rejected.

use super::peer::{IdentityError, PeerIdentity};
use super::trust::Trust;

/// Validates a PEM certificate, and returns the node that it identifies.
pub type VerifyCandidate = Box<dyn Fn(&str) -> Result<Candidate, CertificateRejection> + Send + Sync>;

/// The authorities that the node currently trusts.
pub struct Authorities {
    /// Validates a certificate against them.
    pub verify: VerifyCandidate,
    /// Describes them, if that is possible.
    pub trust: Box<dyn Fn() -> Option<Trust> + Send + Sync>,
    /// Returns a hash of the settings that decide which clients the node accepts, if it has any.
    pub grants_sha256: Box<dyn Fn() -> Option<[u8; 32]> + Send + Sync>,
}

/// A joining node, as identified by its certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// Its id, its key and its site.
    pub identity: PeerIdentity,
    /// SHA-256 of the certificate.
    pub sha256: [u8; 32],
}

/// Why a node would reject a certificate in a handshake. Errors never quote the certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CertificateRejection {
    /// The certificate does not identify a node of the realm, or its validity period is too long.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The certificate has expired or is not valid yet.
    #[error("the certificate is not valid at this time")]
    Expired,
    /// The certificate does not chain to a trusted authority, or is not for nodes.
    #[error("the certificate does not chain to an authority that this node trusts")]
    NotTrusted,
}
