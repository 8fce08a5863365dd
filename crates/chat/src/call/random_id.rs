//! Ids for requests whose callers supplied none.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::env::SystemEntropy;
use eunoe_crypto::Entropy as _;

/// Generates an id for a caller that supplied none.
pub fn random_id() -> ApiResult<[u8; 16]> {
    let mut id = [0; 16];
    SystemEntropy
        .fill(&mut id)
        .map_err(|_| ApiError::internal("the entropy source failed"))?;
    Ok(id)
}
