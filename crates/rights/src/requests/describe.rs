//! Describes what is stored about a person, without any content.

use std::collections::BTreeSet;

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::ledger::buffer::Object;
use eunoe_chat::storage::reach::{Reach, Waiting};
use eunoe_chat::storage::scan::Conversations;
use eunoe_chat::wire::{stored_time, timestamp};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data;
use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::rights::{Case, DescribeSubjectRequest, DescribeSubjectResponse, StoredData};
use eunoe_types::{Kid, Role, TenantId, TimeMs, limits};

use super::RequestService;
use crate::cascade::survey;

/// Maximum cases in a description, which keeps those with the longest texts below 2 MiB.
const CASES_MAX: usize = 100;
/// The records that exist only if the person has used the tenant's service, or works for it.
const OWN_RECORDS: [Collection; 4] = [
    Collection::Decision,
    Collection::NoticeShown,
    Collection::AutomatedDecision,
    Collection::Reference,
];

impl RequestService {
    /// Describes a person. Their own credential gets nothing that staff keep to themselves.
    #[boxed]
    pub async fn describe_subject(
        &self,
        tenant_id: &TenantId,
        request: DescribeSubjectRequest,
        caller: &Caller,
    ) -> ApiResult<DescribeSubjectResponse> {
        let subject = self.gate.known_subject(tenant_id, &request.subject).await?;
        let tenant = subject.tenant;
        let own = self
            .gate
            .keys(&subject, Reach::Owned)?
            .without_waiting(Waiting::NotServed);
        if caller.role == Role::Dpo
            && let Some(visit) = self.ledger.visit(tenant_id, caller, Object::Lookup, "").await?
        {
            self.ledger.store_reads(&[(visit, vec![subject.kid()?])]).await?;
        }
        let (stored, has_data) = Box::pin(self.stored_data(&own)).await?;
        let mut policy = self
            .gate
            .rules(tenant)?
            .settings
            .policy
            .clone()
            .unwrap_or_default();
        let mut response = DescribeSubjectResponse {
            status: Some(self.rights.subject_status(tenant, subject.kid()?)?),
            subject: subject.reference,
            has_data,
            notices: std::mem::take(&mut policy.notices),
            facts: Some(self.policies.facts(tenant, policy, |_| true)?),
            ..DescribeSubjectResponse::default()
        };
        if caller.role != Role::Subject {
            let holds = self.rights.holds_on(tenant, &own)?;
            (response.stored, response.cases) = (Some(stored), self.cases_of(tenant, &own).await?);
            response.held = !holds.is_empty();
            response
                .holds
                .extend(holds.into_iter().filter(|_| caller.role == Role::Dpo));
        }
        Ok(response)
    }

    /// Counts the data of a person's keys, and returns whether there is any.
    pub(super) async fn stored_data(&self, own: &[Kid]) -> ApiResult<(StoredData, bool)> {
        let groups = &self.context.groups;
        self.context.barrier_of_all().await?;
        let coverage = survey(groups, own).await?.coverage;
        let coverage = coverage
            .ok_or_else(|| ApiError::unavailable("NO_QUORUM", "a data group did not respond; try again"))?;
        let mut period = None::<(TimeMs, TimeMs)>;
        let mut names = BTreeSet::new();
        let mut has_records = false;
        for kid in own {
            let mut conversations = Conversations::of(groups, *kid);
            while let Some((id, row)) = conversations.next().await? {
                let head = groups.of(&id).ask(data::HeadOf(id)).await?;
                if let (Some(head), true) = (head, groups.is_in_use(id.kid())?) {
                    let (first, last) = period.unwrap_or((row.created, head.last_time));
                    period = Some((first.min(row.created), last.max(head.last_time)));
                }
            }
            for id in self.readable_ids(Collection::Attribute, *kid).await? {
                let name = id.rsplit(|byte| *byte == 0).next().unwrap_or_default();
                names.insert(String::from_utf8_lossy(name).into_owned());
            }
            for collection in OWN_RECORDS {
                has_records |= !self.readable_ids(collection, *kid).await?.is_empty();
            }
        }
        let has_data = has_records || coverage.conversations > 0 || !names.is_empty();
        let stored = StoredData {
            conversations: coverage.conversations,
            shared_conversations: coverage.shared,
            first_time: period.map(|it| timestamp(it.0)),
            last_time: period.map(|it| timestamp(it.1)),
            attributes: names.into_iter().collect(),
        };
        Ok((stored, has_data))
    }

    /// Returns the ids of a key's first records in a collection, without those that have expired.
    async fn readable_ids(&self, collection: Collection, kid: Kid) -> ApiResult<Vec<Vec<u8>>> {
        let mut ids = Vec::new();
        for (name, row) in self
            .context
            .records()
            .fetch_rows(&RecordName::new(collection, kid, []), None, limits::PAGE_MAX)
            .await?
        {
            ids.extend(self.context.keys.content_key(&row.sealed.refs)?.map(|_| name.id));
        }
        Ok(ids)
    }

    /// Returns the open cases, and then the newest closed ones.
    async fn cases_of(&self, tenant: Kid, own: &[Kid]) -> ApiResult<Vec<Case>> {
        let mut cases = Vec::new();
        for kid in own {
            for id in self.readable_ids(Collection::CaseText, *kid).await? {
                cases.extend(self.cases.case_with_id(tenant, &id)?);
            }
        }
        cases.sort_by_key(|case| {
            (
                case.close_time.is_some(),
                std::cmp::Reverse(stored_time(case.receive_time)),
            )
        });
        cases.truncate(CASES_MAX);
        Ok(cases)
    }
}
