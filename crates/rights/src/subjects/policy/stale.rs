//! Removes the titles, labels, fields and attributes that were lost after the restored data. Any newer value is lost
//! with the restore. No legal hold keeps them, because they were gone when it was placed.

use eunoe_chat::gate::permitted::Permitted;
use eunoe_chat::inventory::Value;
use eunoe_chat::messaging::ChatService;
use eunoe_chat::messaging::conversations::reply_error;
use eunoe_chat::messaging::desk_state::stored_details;
use eunoe_chat::storage::journal::{Entry, Journal};
use eunoe_chat::storage::loss::{Loss, Trace};
use eunoe_chat::storage::naming::details_name;
use eunoe_chat::storage::value_names::hash;
use eunoe_chat::storage::version;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::{ConversationOf, DeskAction, DeskOf, Operation, Rejection, Reply};
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite};
use eunoe_proto::record::{Details, Job};
use eunoe_proto::rights::Attribute;
use eunoe_types::{ConversationId, TenantId, limits};

use crate::notifier::item::update_name;
use crate::subjects::RightsService;
use crate::subjects::attributes::loss_of;
use crate::subjects::reinstate::reinstatement_of;

/// Number of raises of a version that are proposed together.
const RAISES: u64 = 256;

fn count(details: &Details) -> u64 {
    (details.labels.len() + details.fields.len()) as u64 + u64::from(!details.title.is_empty())
}

/// Removes the stale values of a person or a conversation, and returns their number. A fenced key opens neither
/// them nor the entry, so they are left to the cancellation of its erasure.
pub(in crate::subjects) async fn remove(
    rights: &RightsService,
    tenant: &TenantId,
    journal: Journal<'_>,
) -> ApiResult<u64> {
    let Some((_, erasure)) = rights.fence_of(journal.owner)? else {
        let details = Box::pin(remove_details(&rights.chat, journal)).await?;
        return Ok(details + Box::pin(remove_attributes(rights, tenant, journal)).await?);
    };
    let change = |job: &mut Job| {
        let owners = &mut reinstatement_of(job, tenant).stale_owners;
        if owners.iter().all(|it| it[..] != journal.owner.0) {
            owners.push(journal.owner.0.to_vec().into());
        }
    };
    rights.change_job(journal.tenant, erasure.target, &change).await?;
    Ok(0)
}

/// Removes a conversation's stale details, and returns their number. Until a restore is confirmed, this must precede
/// whatever raises the conversation's version, because the version shows what is stale.
pub(crate) async fn remove_details(chat: &ChatService, journal: Journal<'_>) -> ApiResult<u64> {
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
    let lost = losses.value.last;
    let Some(last) = lost.values().max().filter(|last| **last >= desk.version) else {
        return Ok(0);
    };
    let is_stale = |value, name: &str| lost.get(&hash(value, name)) >= Some(&desk.version);
    let mut writes = Vec::new();
    let mut removed = 0;
    for stored in stored_details(records, &Permitted::for_write(details_name(&id)), &[]).await? {
        let mut kept = stored.value.clone();
        kept.labels.retain(|label| !is_stale(Value::Label, label));
        kept.fields.retain(|name, _| !is_stale(Value::Field, name));
        kept.title.retain(|_| !is_stale(Value::Title, ""));
        if kept != stored.value {
            removed += count(&stored.value) - count(&kept);
            writes.push(records.replace(&stored, &kept)?);
        }
    }
    let mut actions = Vec::from_iter((removed > 0).then_some(DeskAction::Write(writes)));
    let untitled = is_stale(Value::Title, "");
    let encrypted;
    if untitled && chat.first_title(&id).await?.is_some_and(|it| !it.is_empty()) {
        encrypted = chat.encrypt_title(&id, "").await?;
        actions.push(DeskAction::Rename(&encrypted));
        removed += 1;
    }
    let loss = Loss::start(records.groups, &id).await?;
    for action in actions {
        let reply = loss.commit(Operation::Desk(id, action), Trace::Derived).await?;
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

/// Removes a person's stale attributes with their pending updates, and returns their number.
async fn remove_attributes(
    rights: &RightsService,
    tenant: &TenantId,
    journal: Journal<'_>,
) -> ApiResult<u64> {
    let records = journal.records;
    let rules = rights.gate.rules(journal.tenant)?;
    let Some(lost) = journal.losses(Entry::Attributes)?.map(|it| it.value.last) else {
        return Ok(0);
    };
    let prefix = Permitted::for_write(RecordName::new(Collection::Attribute, journal.owner, []));
    let mut after = None;
    let mut removed = 0;
    loop {
        let (page, last) = records
            .fetch_page_permitted::<Attribute>(&prefix, after.as_ref(), limits::PAGE_MAX)
            .await?;
        for stored in page {
            let (name, time) = loss_of(&stored);
            if lost.get(&name) < Some(&time) {
                continue;
            }
            // A recipient may have the newer value, which an update without it would delete.
            let keys = rights.context.known_tenant(tenant).await?;
            let purpose = &stored.value.purpose;
            let recipients = rules.purpose(purpose).into_iter().flat_map(|it| &it.recipients);
            let updates = recipients.map(|it| update_name(&keys, it, journal.owner, purpose));
            let writes = updates
                .chain([stored.name.clone()])
                .map(|name| RecordWrite::delete(name, Expected::Any))
                .collect();
            drop(keys);
            Loss::commit_attributes(journal, &[], false, writes).await?;
            removed += 1;
        }
        if last.is_none() {
            return Ok(removed);
        }
        after = last;
    }
}
