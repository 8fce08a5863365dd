//! Whether a legal hold covers a conversation.

use std::collections::BTreeSet;

use eunoe_core::{StateView, control, data};
use eunoe_types::{ConversationId, Fault, Kid};

use crate::api_error::{ApiError, ApiResult};
use crate::groups::Groups;

/// The error for a change that a legal hold prevents.
pub(crate) fn legal_hold(message: &'static str) -> ApiError {
    ApiError::precondition("LEGAL_HOLD", message)
}

/// Returns whether a hold covers a conversation, including one of a held person that is not pinned yet.
pub(crate) fn is_held(groups: &Groups, tenant: Kid, id: &ConversationId) -> Result<bool, Fault> {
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
    for kid in groups.of(id).with_view(|view| keys_of(view, id))?? {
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

/// Fails if a hold keeps a conversation's messages from being changed.
pub(crate) fn require_not_held(groups: &Groups, tenant: Kid, id: &ConversationId) -> ApiResult<()> {
    match is_held(groups, tenant, id)? {
        true => Err(legal_hold(
            "a legal hold keeps the conversation's messages from being changed",
        )),
        false => Ok(()),
    }
}

/// Returns a conversation's own key, its participants' and those of its content.
pub(super) fn keys_of(view: &dyn StateView, id: &ConversationId) -> Result<BTreeSet<Kid>, Fault> {
    let mut keys: BTreeSet<Kid> = data::participants(view, id)?.iter().map(|row| row.kid).collect();
    keys.insert(id.kid());
    for number in 0..data::head(view, id)?.map_or(0, |head| head.key_sets) {
        if let Some(set) = data::key_set(view, id, number)?.filter(|set| !set.erased) {
            keys.extend(set.refs.as_slice().iter().map(|key| key.kid));
        }
    }
    Ok(keys)
}
