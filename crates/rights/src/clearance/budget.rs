//! What a destruction costs of its tenant's budget (ADR 0063).

use eunoe_chat::storage::reach::{Reach, Waiting};
use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::groups::Groups;
use eunoe_types::{KeyKind, Kid};

/// Returns how many people are erased with a key, and at least 1. Otherwise a caller could link strangers to one
/// person, and erase them all for the price of one.
pub(super) fn people(groups: &Groups, tenant: Kid, target: Kid) -> ApiResult<u32> {
    let key = groups.key_state(&target)?;
    if key.is_none_or(|key| (key.kind, key.parent) != (KeyKind::Subject.tag(), Some(tenant))) {
        return Ok(1);
    }
    let owned = Reach::Owned
        .of(groups, &[target])?
        .without_waiting(Waiting::BeingErased);
    Ok(u32::try_from(owned.len()).unwrap_or(u32::MAX).max(1))
}
