//! What the start of a call must know of tenants' moves.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_types::Kid;

use crate::records::Records;

/// Knows which tenants are moving. The policy gate caches that with their rules, and itself depends on this module.
pub trait MovingTenants: Send + Sync {
    /// Whether a tenant is moving from or to this cluster, as far as this node has applied.
    fn is_moving(&self, records: Records<'_>, tenant: Kid) -> ApiResult<bool>;
}

/// The error for a call of a tenant that is moving.
pub(crate) fn tenant_moving() -> ApiError {
    ApiError::precondition(
        "TENANT_MOVING",
        "the tenant is moving to another cluster or from one; repeat the call in the target when the move has ended",
    )
}
