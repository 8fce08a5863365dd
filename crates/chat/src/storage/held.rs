//! Whether a legal hold covers a conversation.

use std::collections::BTreeSet;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::custody::keys::BARRIER_TIMEOUT;
use eunoe_cluster::failpoint::{self, Failpoint};
use eunoe_cluster::groups::Groups;
use eunoe_core::control;
use eunoe_core::data::{KeyCounts, KeysAfter};
use eunoe_types::{ConversationId, Kid};

use super::version::Version;

/// The error for a change that a legal hold prevents.
pub fn legal_hold(message: &'static str) -> ApiError {
    ApiError::precondition("LEGAL_HOLD", message)
}

/// Returns whether a hold covers a conversation, including one of a held person that is not pinned yet.
pub async fn is_held(groups: &Groups, tenant: Kid, id: &ConversationId) -> ApiResult<bool> {
    let is_pinned = |kid: Kid| {
        groups
            .control()
            .with_view(|view| control::is_pinned(view, &kid))?
    };
    if !is_pinned(tenant)? {
        return Ok(false);
    }
    if is_pinned(id.kid())? {
        return Ok(true);
    }
    for kid in Box::pin(keys_of(groups, id)).await? {
        if !groups
            .control()
            .with_view(|view| control::holds_of_person(view, &kid))??
            .is_empty()
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the version at which a conversation's content may be removed, or `None` if a hold covers it. A hold is
/// placed in the control group and then raises the version, so either this check or the data group sees it.
pub async fn unless_held(groups: &Groups, tenant: Kid, id: &ConversationId) -> ApiResult<Option<Version>> {
    let version = Version::read(groups, id).await?;
    if version.0 > Some(0) {
        groups.control().read_barrier(BARRIER_TIMEOUT).await?;
    }
    let is_held = is_held(groups, tenant, id).await?;
    failpoint::reached(Failpoint::HoldsChecked);
    Ok((!is_held).then_some(version))
}

/// Like [`unless_held`], but fails if a hold keeps a conversation's messages from being changed.
pub(crate) async fn require_not_held(
    groups: &Groups,
    tenant: Kid,
    id: &ConversationId,
) -> ApiResult<Version> {
    let version = Box::pin(unless_held(groups, tenant, id)).await?;
    version.ok_or_else(|| legal_hold("a legal hold keeps the conversation's messages from being changed"))
}

/// Returns a conversation's own key, its participants' and those of its content.
pub(super) async fn keys_of(groups: &Groups, id: &ConversationId) -> ApiResult<BTreeSet<Kid>> {
    let (mut kids, mut known) = (BTreeSet::from([id.kid()]), Some(KeyCounts::default()));
    while let Some(counts) = known {
        let keys = groups.of(id).ask(KeysAfter(*id, counts)).await?;
        kids.extend(keys.participants.iter().map(|(kid, _)| *kid));
        let sets = keys.key_sets.iter().filter(|set| !set.erased);
        kids.extend(sets.flat_map(|set| set.refs.as_slice()).map(|key| key.kid));
        known = keys.has_more.then_some(keys.next);
    }
    Ok(kids)
}
