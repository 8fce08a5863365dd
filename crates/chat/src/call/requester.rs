//! The client that requests an erasure or its cancellation.

/// A person who requests an erasure.
#[derive(Clone, PartialEq, Eq)]
pub struct RequesterIdentity {
    /// Distinguishes one person from another.
    pub name: String,
    /// Whether the requester was authenticated by a token rather than a certificate.
    pub by_token: bool,
}
