//! Finds the statuses that wait for the outcome of an objection or a review.

use std::collections::BTreeMap;

use eunoe_chat::storage::reach::{Reach, Waiting};
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::record::Status;
use eunoe_proto::rights::{PurposeDecision, PurposeState};
use eunoe_types::Kid;

use super::CaseService;
use crate::tenant_records::TenantRecords;

/// The keys whose statuses waited for each case at one time. A case that is opened later is settled when it is closed.
pub(crate) type Awaited = BTreeMap<String, Vec<Kid>>;

/// Returns the objections whose outcome a status waits for, its own first.
pub(crate) fn open_objections(status: &Status) -> impl Iterator<Item = &PurposeDecision> {
    let decisions = status.purposes.iter().filter_map(|entry| entry.decision.as_ref());
    let own = decisions.filter(|it| it.state() == PurposeState::Objected);
    own.chain(&status.linked_objections)
}

/// Returns the ids of the reviews whose outcome a status waits for, its own first.
pub(crate) fn open_reviews(status: &Status) -> impl Iterator<Item = &String> {
    let own = Some(&status.review_case_id).filter(|id| !id.is_empty());
    own.into_iter().chain(&status.linked_review_case_ids)
}

/// Returns the id and the purpose of each case whose outcome a status waits for. A review has no purpose.
pub(crate) fn awaited(status: &Status) -> impl Iterator<Item = (&str, &str)> {
    let objections = open_objections(status).map(|it| (it.case_id.as_str(), it.purpose.as_str()));
    let reviews = open_reviews(status).map(|id| (id.as_str(), ""));
    objections.chain(reviews).filter(|(id, _)| !id.is_empty())
}

impl CaseService {
    /// Returns whether a status waits for the outcome of a closed case. Without `known`, it reads all statuses.
    pub(super) async fn is_awaited(
        &self,
        tenant: Kid,
        id: &str,
        known: &mut Option<Awaited>,
    ) -> ApiResult<bool> {
        let records = self.context.records();
        if known.is_none() {
            let mut statuses = TenantRecords::new(records, tenant, Collection::Status);
            let mut found = Awaited::new();
            while let Some(page) = statuses.next_statuses().await? {
                for (kid, status) in &page {
                    awaited(status).for_each(|(id, _)| found.entry(id.to_owned()).or_default().push(*kid));
                }
            }
            *known = Some(found);
        }
        let kids = known.as_ref().and_then(|known| known.get(id));
        for kid in Reach::Linked
            .of(records.groups, kids.map_or(&[], Vec::as_slice))?
            .without_waiting(Waiting::Reconciled)
        {
            let status = records.get::<Status>(&RecordName::new(Collection::Status, kid, []))?;
            if status.is_some_and(|status| awaited(&status.value).any(|(other, _)| other == id)) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
