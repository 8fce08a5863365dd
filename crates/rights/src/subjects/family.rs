//! The statuses of all keys of one person: their own and their linked visitors'. A decision is written to
//! each, in one command, so that the policy check needs one lookup.

use eunoe_chat::gate::permit::{self, purpose_of};
use eunoe_chat::gate::subject::Subject;
use eunoe_chat::records::{self, unchanged};
use eunoe_chat::storage::reach::{Reach, Waiting};
use eunoe_chat::wire::stored_time;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{self, RightsAction, WriteRecords};
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite, Written};
use eunoe_proto::record::{Job, PurposeStatus, Status};
use eunoe_proto::rights::{PurposeDecision, PurposeState, Restriction, SubjectStatus};
use eunoe_types::{Kid, TenantId, TimeMs};

use super::RightsService;
use crate::cases::awaited::{open_objections, open_reviews};
use crate::stored::{deferral_of, job_name};

/// Number of starts that a status remembers for each purpose.
const STARTS_MAX: usize = 16;

/// One key of a person.
pub(super) struct Member {
    pub(super) kid: Kid,
    pub(super) status: Status,
    /// Its reference, if that is known.
    reference: String,
    /// The status as it was read.
    stored: Status,
    expected: Expected,
    written: Option<Written>,
    /// The size of the transparency log when the family was read.
    log_size: u64,
    /// The time at which it was read.
    now: TimeMs,
}

/// The keys of a person, and what is to be written with their statuses.
pub(super) struct Family {
    pub(super) tenant: Kid,
    /// Never empty. The first is the key that the caller named.
    pub(super) members: Vec<Member>,
    pub(super) batch: WriteRecords,
    /// Whether recipients are notified of the changes.
    pub(super) is_news_to_recipients: bool,
}

impl Member {
    pub(super) fn entry(&self, purpose: &str) -> Option<&PurposeStatus> {
        permit::entry(Some(&self.status), purpose)
    }

    pub(super) fn state(&self, purpose: &str) -> PurposeState {
        self.entry(purpose)
            .map_or(PurposeState::Unspecified, permit::state)
    }

    /// Records a decision. If it ends the purpose, the purpose key is retired.
    pub(super) fn decide(&mut self, decision: &PurposeDecision) {
        let purposes = &mut self.status.purposes;
        let later = purposes
            .iter()
            .map(|entry| entry.ended_ms.max(entry.started_ms) + 1);
        let now = later.fold(self.now.max(stored_time(decision.time)).0, u64::max);
        let at = purposes
            .iter()
            .position(|entry| purpose_of(entry) == decision.purpose);
        let at = at.unwrap_or_else(|| {
            purposes.push(PurposeStatus::default());
            purposes.len() - 1
        });
        let entry = &mut purposes[at];
        let decision = PurposeDecision {
            evidence: String::new(),
            ..decision.clone()
        };
        // A repeated decision is new to a visitor who is fenced.
        if entry.decision.as_ref() != Some(&decision) || !self.status.visitors.is_empty() {
            entry.log_size = self.log_size;
        }
        let had_ended = permit::ends(permit::state(entry));
        if !permit::ends(decision.state()) {
            if had_ended || (entry.decision.is_none() && decision.state() == PurposeState::Consented) {
                entry.started_ms = now;
            }
        } else {
            if !had_ended {
                entry.ended_log_size = self.log_size;
                entry.ended_ms = now;
            }
            entry.has_ended = true;
            entry.is_ended_by_person = decision.state() != PurposeState::Completed;
            let key = std::mem::take(&mut entry.key);
            entry.retired_keys.extend((!key.is_empty()).then_some(key));
        }
        entry.decision = Some(decision);
    }

    /// Notes a consent under this key's own reference. Only such a one is the person's [last word](super::latest).
    pub(super) fn note_own_consent(&mut self, purpose: &str, time: TimeMs) {
        let mut entries = self.status.purposes.iter_mut();
        if let Some(entry) = entries.find(|it| purpose_of(it) == purpose) {
            entry.repeated_ms = entry.repeated_ms.max(time.0);
        }
    }

    /// Sets whether a deferred erasure restricts a key that was fenced.
    pub(super) fn set_deferred(&mut self, is_deferred: bool) {
        if is_deferred && !self.stored.erasure_deferred && self.status.restriction.is_none() {
            // Recipients heard of the lift when it was made, so this restriction is news to them.
            self.stored.restriction = None;
        }
        self.status.erasure_deferred = is_deferred;
    }

    /// Remembers a start that came with a consent to a purpose.
    pub(super) fn note_start(&mut self, purpose: &str, start: u64) {
        let mut entries = self.status.purposes.iter_mut();
        if let Some(entry) = entries.find(|it| purpose_of(it) == purpose && !it.starts.contains(&start)) {
            entry.starts.insert(0, start);
            entry.starts.truncate(STARTS_MAX);
        }
    }

    /// Returns the status to store. It has the reference only while another key of that name would be bound by it, or
    /// while a withdrawal for an e-mail address in lower case could not find it otherwise.
    fn to_store(&self) -> Status {
        let mut status = self.status.clone();
        let binds = permit::withholds_any(&status)
            || !status.person.is_empty()
            || !status.visitors.is_empty()
            || !status.review_case_id.is_empty();
        let is_cased_address = self.reference.contains('@') && self.reference.chars().any(char::is_uppercase);
        status.keeps_address |= !self.reference.is_empty();
        status.reference = if binds || is_cased_address {
            self.reference.clone()
        } else {
            String::new()
        };
        status
    }

    /// Whether a purpose has ended since the status was read.
    fn needs_cleanup(&self) -> bool {
        // The person's own end also removes what their restriction has kept from a completion.
        let last_end = |entry: &PurposeStatus| {
            let end = (entry.ended_log_size, permit::is_ended_by_person(entry));
            (permit::ends(permit::state(entry)), end)
        };
        self.status.purposes.iter().any(|entry| {
            let (was_ended, before) = permit::entry(Some(&self.stored), purpose_of(entry))
                .map(last_end)
                .unwrap_or_default();
            let (is_ended, after) = last_end(entry);
            (is_ended && !was_ended) || after != before
        })
    }
}

impl Family {
    /// The key that the caller named.
    pub(super) fn first(&self) -> &Member {
        &self.members[0]
    }

    /// Gives the current key of a person its reference.
    pub(super) fn name(&mut self, subject: &Subject) {
        for member in self
            .members
            .iter_mut()
            .filter(|it| Some(it.kid) == subject.current_key() && !subject.reference.is_empty())
        {
            member.reference.clone_from(&subject.reference);
            // The next commit then stores the address of someone whom an earlier release left unnamed.
            member.status.keeps_address |= !member.status.purposes.is_empty();
        }
    }

    /// The key of the known person: the first one's, unless that is a linked visitor.
    pub(super) fn person(&self) -> Kid {
        let person = self
            .members
            .iter()
            .find(|it| self.first().status.person[..] == it.kid.0);
        person.unwrap_or(self.first()).kid
    }

    /// Returns the decision that all members have for a purpose, if they agree on its state.
    pub(super) fn decision(&self, purpose: &str) -> Option<PurposeDecision> {
        let state = |member: &Member| member.entry(purpose).map(permit::state);
        let agree = self
            .members
            .iter()
            .all(|member| state(member) == state(self.first()));
        self.first().entry(purpose).filter(|_| agree)?.decision.clone()
    }

    /// Returns each member's decision for a purpose.
    pub(super) fn decisions<'a>(&'a self, purpose: &'a str) -> impl Iterator<Item = &'a PurposeDecision> {
        self.members
            .iter()
            .filter_map(|member| member.entry(purpose)?.decision.as_ref())
    }

    /// Records a decision for all members. An objection does not replace another one whose case is open.
    pub(super) fn decide(&mut self, decision: &PurposeDecision) {
        for member in &mut self.members {
            if [member.state(&decision.purpose), decision.state()] != [PurposeState::Objected; 2] {
                member.decide(decision);
            }
        }
        if decision.state() == PurposeState::Consented {
            self.members[0].note_own_consent(&decision.purpose, stored_time(decision.time));
        }
    }

    /// Gives the first member's decision the purpose key that was created for it.
    pub(super) fn set_purpose_key(&mut self, purpose: &str, key: Kid) {
        let mut entries = self.members[0].status.purposes.iter_mut();
        if let Some(entry) = entries.find(|it| purpose_of(it) == purpose) {
            entry.key = key.0.to_vec().into();
        }
    }

    /// Notes that a person has ended a purpose again, so that no earlier consent is taken for their
    /// [last word](super::latest).
    pub(super) fn note_repeated_end(&mut self, purpose: &str, time: TimeMs) {
        for entry in self.statuses().flat_map(|status| &mut status.purposes) {
            if purpose_of(entry) == purpose && permit::ends(permit::state(entry)) {
                entry.repeated_ms = entry.repeated_ms.max(time.0);
            }
        }
    }

    /// Gives every member the open objections and reviews of all others. A status has one slot for each, so a case would
    /// otherwise stop blocking when the key that has it is erased.
    pub(super) fn share_open_cases(&mut self) {
        let statuses = || self.members.iter().map(|member| &member.status);
        let objections = Vec::from_iter(statuses().flat_map(open_objections).cloned());
        let reviews = Vec::from_iter(statuses().flat_map(open_reviews).cloned());
        for status in self.statuses() {
            for objection in &objections {
                if open_objections(status).all(|known| known.case_id != objection.case_id) {
                    status.linked_objections.push(objection.clone());
                }
            }
            for review in &reviews {
                if open_reviews(status).all(|known| known != review) {
                    status.linked_review_case_ids.push(review.clone());
                }
            }
        }
    }

    /// Whether a status has changed since it was read.
    pub(super) fn is_changed(&self) -> bool {
        self.members.iter().any(|member| member.status != member.stored)
    }

    pub(super) fn statuses(&mut self) -> impl Iterator<Item = &mut Status> {
        self.members.iter_mut().map(|member| &mut member.status)
    }

    pub(super) fn kids(&self) -> Vec<Kid> {
        self.members.iter().map(|member| member.kid).collect()
    }
}

/// Ranks a person's own decisions by how much they prevent. A link does not share the controller's decisions.
pub(super) fn strictness(decision: &PurposeDecision) -> Option<u8> {
    match decision.state() {
        PurposeState::Withdrawn | PurposeState::ObjectionUpheld => Some(3),
        PurposeState::Objected => Some(2),
        PurposeState::Consented => Some(1),
        PurposeState::Completed | PurposeState::Active | PurposeState::Unspecified => None,
    }
}

/// Names the purpose key for a change of a status. A retry finds the same key, and a later grant, which reads
/// another version, does not.
pub(super) fn grant_name(status: Expected, purpose: &str) -> Vec<u8> {
    let version = match status {
        Expected::Version(version) => version,
        Expected::Any | Expected::Absent => 0,
    };
    [&version.to_be_bytes(), purpose.as_bytes()].concat()
}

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
        let export = self.context.groups.control().with_view(control::last_export)??;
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
            backed_up: export
                .is_some_and(|export| written.is_none_or(|written| written.epoch < export.epoch)),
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
