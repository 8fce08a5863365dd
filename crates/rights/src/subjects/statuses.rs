//! Reads, stores and reports the statuses of a [family](super::family).

use eunoe_chat::gate::permit::{self, purpose_of};
use eunoe_chat::gate::subject::Subject;
use eunoe_chat::records::{self, unchanged};
use eunoe_chat::storage::reach::{Reach, Waiting};
use eunoe_chat::wire::stored_time;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{self, RightsAction, WriteRecords};
use eunoe_core::record::{Collection, RecordName, RecordWrite};
use eunoe_proto::record::{Job, Status};
use eunoe_proto::rights::{PurposeDecision, PurposeState, Restriction, SubjectStatus};
use eunoe_types::{Kid, TenantId};

use super::RightsService;
use super::family::{Family, Member, grant_name};
use crate::stored::{deferral_of, job_name};

impl RightsService {
    /// Like [`family`](Self::family), for the person whom a call names.
    pub(super) fn family_of(&self, subject: &Subject) -> ApiResult<Family> {
        let mut family = self.family(
            subject.tenant,
            &self
                .gate
                .keys(subject, Reach::Named)?
                .without_waiting(Waiting::Reconciled),
        )?;
        family.name(subject);
        Ok(family)
    }

    /// Reads the statuses of these keys and of the keys that are linked to them, from this node's state.
    /// Fails if the first key is not in use.
    pub(super) fn family(&self, tenant: Kid, kids: &[Kid]) -> ApiResult<Family> {
        let groups = &self.context.groups;
        let mut members = Vec::new();
        let linked = Reach::Linked
            .of(groups, kids)?
            .without_waiting(Waiting::Reconciled);
        if linked.is_empty() || linked.first() != kids.first() {
            return Err(ApiError::erased());
        }
        for kid in linked {
            let read = self
                .context
                .records()
                .get::<Status>(&RecordName::new(Collection::Status, kid, []))?;
            let expected = unchanged(read.as_ref());
            let written = read.as_ref().map(|read| read.written);
            let status = read.map(|read| read.value).unwrap_or_default();

            members.push(Member {
                kid,
                reference: status.reference.clone(),
                stored: status.clone(),
                status,
                expected,
                written,
                log_size: 0,
                now: stored_time(self.context.now()),
            });
        }
        // This comes last, so that it counts the fence of every key that was skipped.
        let log_size = self.context.groups.control().with_view(control::event_count)??;
        members.iter_mut().for_each(|member| member.log_size = log_size);
        let batch = WriteRecords {
            is_binding: true,
            ..WriteRecords::default()
        };
        Ok(Family {
            tenant,
            members,
            batch,
            is_news_to_recipients: true,
        })
    }

    /// Creates the purpose keys that the members' decisions need. A consent needs one so that its withdrawal
    /// can destroy a key, and a purpose that starts again needs one to distinguish new data from old.
    pub(super) async fn create_purpose_keys(&self, tenant: &TenantId, family: &mut Family) -> ApiResult<()> {
        let tenant = self.context.known_tenant(tenant).await?;
        for member in &mut family.members {
            for entry in member
                .status
                .purposes
                .iter_mut()
                .filter(|entry| entry.key.is_empty())
            {
                let state = permit::state(entry);
                if state != PurposeState::Consented && !(state == PurposeState::Active && entry.has_ended) {
                    continue;
                }
                let grant = grant_name(member.expected, purpose_of(entry));
                entry.key = self
                    .context
                    .keys
                    .purpose_key(&tenant, member.kid, &grant)
                    .await?
                    .0
                    .to_vec()
                    .into();
            }
        }
        Ok(())
    }

    /// Returns the write that creates or changes the job for a key.
    pub(super) fn job_write(
        &self,
        tenant: Kid,
        kid: Kid,
        change: impl FnOnce(&mut Job),
    ) -> ApiResult<RecordWrite> {
        let name = job_name(tenant, kid);
        let read = self.context.records().get_despite_fence::<Job>(&name)?;
        let expected = unchanged(read.as_ref());
        let mut job = read.map(|read| read.value).unwrap_or_default();
        job.cleaned_ms = 0;
        change(&mut job);
        self.context.records().put_despite_fence(name, expected, &job)
    }

    /// Stores the changed statuses, with a job for each purpose that has ended and the notifications for
    /// recipients. They bind every node when this returns, even if nothing has changed: an earlier attempt may
    /// have stored them without waiting.
    pub(super) async fn commit(&self, family: &Family, urgent: bool) -> ApiResult<()> {
        let batch = self.status_batch(family, urgent)?;
        let is_binding = batch.is_binding;
        if !batch.writes.is_empty() || !batch.adoptions.is_empty() {
            records::propose(&self.context.groups, family.tenant, RightsAction::Write(batch)).await?;
        }
        if is_binding {
            self.context
                .propagate_fences()
                .await
                .map_err(ApiError::after_the_effect)?;
        }
        Ok(())
    }

    /// Returns what [`commit`](Self::commit) writes.
    pub(super) fn status_batch(&self, family: &Family, urgent: bool) -> ApiResult<WriteRecords> {
        let tenant = family.tenant;
        let mut batch = family.batch.clone();
        for member in family
            .members
            .iter()
            .filter(|member| member.status != member.stored)
        {
            let name = RecordName::new(Collection::Status, member.kid, []);
            batch.writes.push(self.context.records().put(
                name,
                &[tenant],
                member.expected,
                &member.to_store(),
            )?);
            if member.needs_cleanup() {
                batch
                    .writes
                    .push(self.job_write(tenant, member.kid, |job| job.urgent |= urgent)?);
            }
        }
        if !family.is_news_to_recipients {
            return Ok(batch);
        }
        let changes = family.members.iter().map(|it| (it.kid, &it.stored, &it.status));
        batch.writes.extend(
            self.notifier
                .status_notifications(tenant, &changes.collect::<Vec<_>>())?,
        );
        Ok(batch)
    }

    /// Returns the status of a key as the API reports it.
    pub(crate) fn subject_status(&self, tenant: Kid, kid: Kid) -> ApiResult<SubjectStatus> {
        let family = self.family(tenant, &[kid])?;
        let Member { status, written, .. } = family.first();
        let saved = self.context.groups.control().with_view(control::saved_index)??;
        let is_visitor = |member: &&Member| member.status.person[..] == kid.0;
        let mut report = SubjectStatus {
            decisions: status
                .purposes
                .iter()
                .filter_map(|entry| entry.decision.clone())
                .collect(),
            restriction: status.restriction,
            erasure_deferred: status.erasure_deferred,
            review_case_id: status.review_case_id.clone(),
            erasure_pending: deferral_of(&self.context, tenant, kid)?.is_some_and(|it| it.lifted.is_some()),
            linked: !status.person.is_empty(),
            linked_visitors: u32::try_from(family.members.iter().filter(is_visitor).count())
                .unwrap_or(u32::MAX),
            backed_up: saved.is_some_and(|saved| written.is_none_or(|written| written.index <= saved)),
        };
        let rules = self.gate.rules(tenant)?;
        for decision in &mut report.decisions {
            decision.paused = permit::is_paused(&rules.settings, decision);
        }
        if report.linked {
            // A visitor learns what binds it, and nothing else of the person.
            for decision in &mut report.decisions {
                *decision = PurposeDecision {
                    purpose: std::mem::take(&mut decision.purpose),
                    state: decision.state,
                    paused: decision.paused,
                    ..PurposeDecision::default()
                };
            }
            report.restriction = report.restriction.map(|_| Restriction::default());
            report.review_case_id.clear();
        }
        Ok(report)
    }
}
