//! The client that requests an erasure or its cancellation.

use eunoe_types::Role;

/// A person who requests an erasure.
#[derive(Clone, PartialEq, Eq)]
pub struct RequesterIdentity {
    /// Distinguishes one person from another.
    pub name: String,
    /// Whether the requester was authenticated by a token rather than a certificate.
    pub by_token: bool,
}

impl RequesterIdentity {
    /// The subject of a token.
    pub fn of_user(subject: &str) -> Self {
        Self {
            name: format!("person/{subject}"),
            by_token: true,
        }
    }

    /// A credential that names no person.
    pub fn of_role(role: Role, by_token: bool) -> Self {
        Self {
            name: format!("role/{}", role.name()),
            by_token,
        }
    }
}
