//! Limits on concurrent long-running calls.

/// Calls at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlaceLimits {
    /// Of this node.
    pub all: usize,
    /// Of callers who may read all of a tenant.
    pub per_tenant: usize,
    /// Of one person.
    pub per_person: usize,
}
