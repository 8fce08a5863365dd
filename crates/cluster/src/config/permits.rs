//! Limits on concurrent long-running calls.

/// Limits on concurrent calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CallLimits {
    /// For this node in total.
    pub all: usize,
    /// For callers that may read the whole tenant.
    pub per_tenant: usize,
    /// For one person.
    pub per_person: usize,
}
