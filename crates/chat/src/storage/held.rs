//! Whether a legal hold covers a conversation.

use std::collections::BTreeSet;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::groups::Groups;
use eunoe_core::control;
use eunoe_core::data::{ConversationOf, KeyCounts, KeysAfter, Profile, RecordsUnder};
use eunoe_types::{ConversationId, Kid, limits};

use super::naming::details_name;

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

/// Returns a conversation's own key, its participants', and those of its content, labels, fields and title.
pub async fn keys_of(groups: &Groups, id: &ConversationId) -> ApiResult<BTreeSet<Kid>> {
    let keys = UsedKeys::of(groups, id).await?;
    Ok(&keys.of_content | &keys.of_participants)
}

/// Like [`keys_of`], without the members of a `PEER` conversation who own nothing in it. In a `SUPPORT` conversation, staff
/// own nothing either, but their keys show who wrote what.
pub async fn keys_with_content(groups: &Groups, id: &ConversationId) -> ApiResult<BTreeSet<Kid>> {
    let mut keys = UsedKeys::of(groups, id).await?;
    let row = groups.of(id).ask(ConversationOf(*id)).await?;
    if let Some(row) = row.filter(|row| row.profile == Profile::Peer) {
        let mut owners = BTreeSet::from([row.principal]);
        for kid in &keys.of_content {
            // A purpose key stands for its person.
            owners.extend(groups.key_state(kid)?.and_then(|key| key.parent));
        }
        keys.of_participants.retain(|kid| owners.contains(kid));
    }
    Ok(&keys.of_content | &keys.of_participants)
}

struct UsedKeys {
    of_content: BTreeSet<Kid>,
    of_participants: BTreeSet<Kid>,
}

impl UsedKeys {
    async fn of(groups: &Groups, id: &ConversationId) -> ApiResult<Self> {
        let mut kids = BTreeSet::from([id.kid()]);
        let mut of_participants = BTreeSet::new();
        let mut known = Some(KeyCounts::default());
        while let Some(counts) = known {
            let keys = groups.of(id).ask(KeysAfter(*id, counts)).await?;
            of_participants.extend(keys.participants.iter().map(|(kid, _)| *kid));
            let sets = keys.key_sets.iter().filter(|set| !set.erased);
            kids.extend(sets.flat_map(|set| set.refs.as_slice()).map(|key| key.kid));
            known = keys.has_more.then_some(keys.next);
        }
        // A label has its purpose key even if no message has it any more.
        let mut after = None;
        loop {
            let query = RecordsUnder {
                prefix: details_name(id),
                after,
                rows: limits::PAGE_MAX,
            };
            let mut page = groups.of(id).ask(query).await?;
            kids.extend(
                page.iter()
                    .flat_map(|(_, row)| row.sealed.refs.owners())
                    .map(|key| key.kid),
            );
            match page.pop() {
                Some((last, _)) => after = Some(last),
                None => {
                    return Ok(Self {
                        of_content: kids,
                        of_participants,
                    });
                }
            }
        }
    }
}
