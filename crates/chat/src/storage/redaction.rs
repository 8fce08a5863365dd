//! Redacts the messages that are due and that nothing keeps, where no key can be erased for them.

use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::custody::keys::BARRIER_TIMEOUT;
use eunoe_core::data::{Operation, Redact, RedactionReason, Rejection, Reply};
use eunoe_types::{ConversationId, Fault};
use futures::future::try_join_all;

use super::loss::{Loss, Trace};
use super::scan::{SealedMessage, SealedMessages};
use crate::records::{conflict, retry_conflicts};
use crate::storage::keeping::{Keeper, Keeping, Kept, Removal};

/// Returns whose decision removes a message, if it is due.
pub type Due<'a> = &'a (dyn Fn(&SealedMessage) -> Result<Option<Removal>, Fault> + Sync);

/// Redacts a conversation's messages that are due, and returns their number. The others' keepers are noted in `kept`.
pub async fn redact_due(
    keeping: Keeping<'_>,
    id: ConversationId,
    due: Due<'_>,
    kept: &mut Kept,
) -> ApiResult<u64> {
    let mut count = 0;
    let mut messages = SealedMessages::of(keeping.groups, id);
    while let Some(batch) = messages.next_batch().await? {
        let mut selected = Vec::new();
        for message in batch {
            selected.extend(due(&message)?.map(|removal| (message, removal)));
        }
        if !selected.is_empty() {
            let keepers = retry_conflicts(|| redact_batch(keeping, id, &selected)).await?;
            count += (selected.len() - keepers.len()) as u64;
            keepers.into_iter().for_each(|keeper| kept.note(keeper));
        }
    }
    Ok(count)
}

/// Returns the keeper of each message that it has left.
async fn redact_batch(
    keeping: Keeping<'_>,
    id: ConversationId,
    selected: &[(SealedMessage, Removal)],
) -> ApiResult<Vec<Keeper>> {
    let groups = keeping.groups;
    groups.of(&id).barrier(BARRIER_TIMEOUT).await?;
    let loss = Loss::start(groups, &id).await?;
    let owners = loss.owners(keeping).await?;
    let mut keepers = Vec::new();
    let mut redactions = Vec::new();
    for (message, removal) in selected {
        let redaction = Operation::Redact(Redact {
            conversation: id,
            seq: message.seq,
            time: groups.clock().date_or_own(),
            reason: RedactionReason::Other,
        });
        match owners.message(message.author.kid, &message.keys, *removal)? {
            Ok(unkept) => redactions.push(loss.commit(redaction, Trace::Derived, unkept)),
            Err(keeper) => keepers.push(keeper),
        }
    }
    let replies = try_join_all(redactions).await?;
    match replies.contains(&Reply::Rejected(Rejection::RecordConflict)) {
        true => Err(conflict()),
        false => Ok(keepers),
    }
}
