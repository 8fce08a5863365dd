//! Removes the titles, labels and fields that were lost after the data that a restore brought back.

use eunoe_chat::gate::permitted::Permitted;
use eunoe_chat::inventory::Value;
use eunoe_chat::messaging::ChatService;
use eunoe_chat::messaging::conversations::reply_error;
use eunoe_chat::messaging::desk_state::stored_details;
use eunoe_chat::storage::journal::{Entry, Journal};
use eunoe_chat::storage::keeping::Unkept;
use eunoe_chat::storage::loss::{Loss, Trace};
use eunoe_chat::storage::naming::details_name;
use eunoe_chat::storage::value_names::hash;
use eunoe_chat::storage::version;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::{ConversationOf, DeskAction, DeskOf, Operation, Rejection, Reply};
use eunoe_proto::record::{Details, Losses};
use eunoe_types::ConversationId;

/// Number of raises of a version that are proposed together.
const RAISES: u64 = 256;

fn count(details: &Details) -> u64 {
    (details.labels.len() + details.fields.len()) as u64 + u64::from(!details.title.is_empty())
}

/// Removes a conversation's stale details, and returns their number. The conversation's version shows what is stale.
/// So until a restore is confirmed, this must precede whatever raises it, or get the `restored` one.
pub async fn remove(chat: &ChatService, journal: Journal<'_>, restored: Option<u64>) -> ApiResult<u64> {
    let records = journal.records;
    let id = ConversationId(journal.owner.0);
    let Some(losses) = journal.losses(Entry::Details)? else {
        return Ok(0);
    };
    let (row, desk) = records
        .groups
        .of(&id)
        .ask((ConversationOf(id), DeskOf(id)))
        .await?;
    if row.is_none() {
        return journal.retire_details(losses).await.map(|()| 0);
    }
    let Losses {
        last: lost,
        incarnations,
        ..
    } = losses.value;
    let version = restored.map_or(desk.version, |it| it.min(desk.version));
    let Some(last) = lost
        .values()
        .max()
        .filter(|last| **last >= version || !incarnations.is_empty())
    else {
        return Ok(0);
    };
    // Data of an earlier incarnation can have any version, if a restore went back to it twice.
    let is_stale = |value, name: &str, set_in: u32| {
        let name = hash(value, name);
        lost.get(&name) >= Some(&version) || incarnations.get(&name) > Some(&set_in)
    };
    let mut writes = Vec::new();
    let mut removed = 0;
    for stored in stored_details(records, &Permitted::for_write(details_name(&id)), &[]).await? {
        let mut kept = stored.value.clone();
        let set_in = kept.incarnation;
        kept.labels.retain(|label| !is_stale(Value::Label, label, set_in));
        kept.fields
            .retain(|name, _| !is_stale(Value::Field, name, set_in));
        kept.title.retain(|_| !is_stale(Value::Title, "", set_in));
        if kept != stored.value {
            removed += count(&stored.value) - count(&kept);
            writes.push(records.replace(&stored, &kept)?);
        }
    }
    let mut actions = Vec::from_iter((removed > 0).then_some(DeskAction::Write(writes)));
    let untitled = is_stale(Value::Title, "", 0);
    let encrypted;
    if untitled && chat.first_title(&id).await?.is_some_and(|it| !it.is_empty()) {
        encrypted = chat.encrypt_untitled(&id).await?;
        actions.push(DeskAction::Rename(&encrypted));
        removed += 1;
    }
    let loss = Loss::start(records.groups, &id).await?;
    for action in actions {
        let reply = loss
            .commit(Operation::Desk(id, action), Trace::Derived, Unkept::NOTHING_LEFT)
            .await?;
        if reply != Reply::Done && reply != Reply::Rejected(Rejection::KeyErased) {
            return Err(reply_error(&reply));
        }
    }
    // What is set from now on must count as newer than every loss, in case of another restore.
    for from in (desk.version..=*last).step_by(RAISES as usize) {
        version::raise(records.groups, &vec![id; RAISES.min(last + 1 - from) as usize]).await?;
    }
    Ok(removed)
}
