//! The data that a membership entry stores about a node in addition to its id.

use std::fmt;

/// A node's address and public key hash.
///
/// The replicated membership keeps the values with which the node joined the group. The transport knows the
/// current ones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Node {
    /// Host and port of its peer listener.
    pub address: String,
    /// SHA-256 of the public key in its TLS certificate (SubjectPublicKeyInfo).
    pub spki_sha256: [u8; 32],
}

impl fmt::Display for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.address)
    }
}
