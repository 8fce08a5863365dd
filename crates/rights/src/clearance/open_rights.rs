//! Finds the open rights that keep a person from being erased as unused.

use eunoe_chat::gate::permit;
use eunoe_chat::records::Records;
use eunoe_chat::storage::reach::Reach;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::record::{CaseFacts, Job, Reference, Status};
use eunoe_proto::rights::PurposeState;
use eunoe_types::{Kid, limits};

use crate::stored::job_name;

/// Returns the ids of the cases of these keys, also of fenced ones.
pub(crate) fn all_cases(records: Records<'_>, kids: &[Kid]) -> ApiResult<Vec<[u8; 16]>> {
    let mut ids = Vec::new();
    for kid in kids {
        let prefix = RecordName::new(Collection::CaseText, *kid, []);
        let mut after = None;
        while let page @ [.., (last, _)] = &records.rows(&prefix, after.as_ref(), limits::PAGE_MAX)?[..] {
            ids.extend(
                page.iter()
                    .filter_map(|(name, _)| <[u8; 16]>::try_from(&name.id[..]).ok()),
            );
            after = Some(last.clone());
        }
    }
    Ok(ids)
}

/// Returns those of [`all_cases`] that are open.
pub(crate) fn open_cases(records: Records<'_>, tenant: Kid, kids: &[Kid]) -> ApiResult<Vec<[u8; 16]>> {
    let mut open = Vec::new();
    for id in all_cases(records, kids)? {
        let facts = records.get::<CaseFacts>(&RecordName::new(Collection::Case, tenant, id))?;
        if facts
            .and_then(|it| it.value.case)
            .is_some_and(|it| it.close_time.is_none())
        {
            open.push(id);
        }
    }
    Ok(open)
}

/// Whether erasing a person would end an objection, a case or a link, or lose a name in the access ledger.
pub(super) async fn has_any(records: Records<'_>, tenant: Kid, kid: Kid) -> ApiResult<bool> {
    let status = records.get::<Status>(&RecordName::new(Collection::Status, kid, []))?;
    let status = status.map(|it| it.value).unwrap_or_default();
    let mut states = status.purposes.iter().map(permit::state);
    Ok(!status.review_case_id.is_empty()
        || states.any(|state| matches!(state, PurposeState::Objected | PurposeState::ObjectionUpheld))
        || Reach::Owned.of(records.groups, &[kid])?.all().len() > 1
        || !open_cases(records, tenant, &Reach::Linked.of(records.groups, &[kid])?.all())?.is_empty()
        || records.get::<Job>(&job_name(tenant, kid))?.is_some()
        || records
            .fetch::<Reference>(&RecordName::new(Collection::Reference, kid, []))
            .await?
            .is_some())
}
