//! The client that requests an erasure or its cancellation.

/// Somebody who asks for an erasure.
#[derive(Clone, PartialEq, Eq)]
pub struct Asker {
    /// Tells people apart.
    pub name: String,
    /// Whether a token proved who asks; else a certificate did.
    pub by_token: bool,
}
