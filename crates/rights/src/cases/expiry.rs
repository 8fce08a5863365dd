//! Deletes cases that were closed a period ago.

use eunoe_chat::wire::stored_time;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control::{self, KeyState};
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite};
use eunoe_proto::rights::CaseKind;
use eunoe_types::{Kid, TimeMs};

use super::CaseService;
use super::awaited::Awaited;
use super::store::reviewer_name;
use crate::policy::has_passed;
use crate::stored::stored_kid;

/// Number of cases per command. Each has up to three records.
const PAGE: usize = eunoe_types::limits::RECORD_WRITES_MAX / 3;

impl CaseService {
    /// Deletes a tenant's expired cases, unless their person is held or a status still waits for their outcome.
    pub(crate) async fn expire_cases(
        &self,
        tenant: Kid,
        awaited: &mut Option<Awaited>,
        now: TimeMs,
    ) -> ApiResult<()> {
        let groups = &self.context.groups;
        let records = self.context.records();
        let prefix = RecordName::new(Collection::Case, tenant, []);
        let mut after = None;
        loop {
            self.context.keys.barrier().await?;
            let page = records.rows(&prefix, after.as_ref(), PAGE)?;
            let days = self.policies.expiry_at(tenant, now)?.case_days;
            let Some((last, _)) = page.last() else {
                return Ok(());
            };
            after = Some(last.clone());
            let mut writes = Vec::new();
            for (name, _) in page {
                let id = stored_kid(&name.id)?.0;
                let Some(stored) = self.read_case(tenant, id)? else {
                    continue;
                };
                let case = &stored.case;
                let person = stored.subject;
                if case.close_time.is_none()
                    || !has_passed(stored_time(case.close_time), days, now)
                    || groups.control().with_view(|view| control::is_pinned(view, &person))??
                    // If the person's erasure is cancelled, they get the outcome.
                    || groups.key_state(&person)?.is_some_and(|key| matches!(key.state, KeyState::Fenced { .. }))
                {
                    continue;
                }
                let has_outcome = matches!(case.kind(), CaseKind::Objection | CaseKind::Review);
                if !(has_outcome && self.is_awaited(tenant, &case.id, awaited).await?) {
                    let names = [
                        name,
                        RecordName::new(Collection::CaseText, person, id),
                        reviewer_name(person, id),
                    ];
                    writes.extend(names.map(|name| RecordWrite::delete(name, Expected::Any)));
                }
            }
            if !writes.is_empty() {
                records.write_control(tenant, writes).await?;
            }
        }
    }
}
