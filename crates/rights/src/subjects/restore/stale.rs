//! Removes the titles, labels, fields and attributes that were lost after the restored data. Any newer value is lost
//! with the restore. No legal hold keeps them, because they were gone when it was placed, or its copy is newer.

use eunoe_chat::gate::permitted::Permitted;
use eunoe_chat::storage::journal::{Entry, Journal};
use eunoe_chat::storage::keeping::Unkept;
use eunoe_chat::storage::loss::Loss;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::DeskOf;
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite};
use eunoe_desk::stale_details;
use eunoe_proto::record::{Job, LossOrigin};
use eunoe_proto::rights::Attribute;
use eunoe_types::{ConversationId, TenantId, limits};

use crate::notifier::item::update_name;
use crate::stored::fence_of;
use crate::subjects::RightsService;
use crate::subjects::reinstate::reinstatement_of;
use crate::subjects::replacing::loss_of;

/// Removes the stale values of a person or a conversation, and returns their number. A fenced key opens neither
/// them nor the entry, so they are left to the cancellation of its erasure, which passes the `restored` version.
pub(in crate::subjects) async fn remove(
    rights: &RightsService,
    tenant: &TenantId,
    journal: Journal<'_>,
    restored: Option<u64>,
) -> ApiResult<u64> {
    let Some((_, erasure)) = fence_of(&rights.context, journal.owner)? else {
        let details = Box::pin(stale_details::remove(&rights.chat, journal, restored)).await?;
        return Ok(details + Box::pin(remove_attributes(rights, tenant, journal)).await?);
    };
    let id = ConversationId(journal.owner.0);
    let version = rights.context.groups.of(&id).ask(DeskOf(id)).await?.version;
    let change = |job: &mut Job| {
        let work = reinstatement_of(job, tenant);
        work.stale_versions.resize(work.stale_owners.len(), u64::MAX);
        match work.stale_owners.iter().position(|it| it[..] == journal.owner.0) {
            Some(at) => work.stale_versions[at] = version.min(work.stale_versions[at]),
            None => {
                work.stale_owners.push(journal.owner.0.to_vec().into());
                work.stale_versions.push(version);
            }
        }
    };
    rights.change_job(journal.tenant, erasure.target, &change).await?;
    Ok(0)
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
            Loss::commit_attributes(
                journal,
                &[],
                &LossOrigin::default(),
                false,
                writes,
                Unkept::NOTHING_LEFT,
            )
            .await?;
            removed += 1;
        }
        if last.is_none() {
            return Ok(removed);
        }
        after = last;
    }
}
