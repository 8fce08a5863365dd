//! A node that asks to join, and why its certificate may be rejected.

use super::peer::{IdentityError, PeerIdentity};

/// Whom a certificate in PEM names, if the authorities that the node trusts vouch for it now.
pub type Authorities = Box<dyn Fn(&str) -> Result<Candidate, Unvouched> + Send + Sync>;

/// A node that is to be admitted, as its certificate names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// Its id, its key and its site.
    pub identity: PeerIdentity,
    /// SHA-256 of the certificate.
    pub sha256: [u8; 32],
}

/// Why a node would refuse a certificate in a handshake. No text of it is repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unvouched {
    /// It names no node of the realm, or lasts too long.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// It is over, or has not begun.
    #[error("the certificate is not valid at this time")]
    Expired,
    /// It does not lead to an authority, or is not for nodes.
    #[error("no authority that this node trusts vouches for the certificate")]
    NotTrusted,
}
