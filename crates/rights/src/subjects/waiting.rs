//! The decisions of a person whose erasure has started, or whose tenant's has. Nothing can be written under a fenced
//! key, so its job queues them without any free text, and a cancellation replays them. The job ends with the key.

use eunoe_chat::call::random_id;
use eunoe_chat::gate::permit::{self, is_based_on_consent};
use eunoe_chat::gate::subject::Subject;
use eunoe_chat::records::retry_conflicts;
use eunoe_chat::storage::reach::{self, Reach};
use eunoe_chat::wire::{id16, stored_time};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control;
use eunoe_core::record::RecordWrite;
use eunoe_proto::policy::Purpose;
use eunoe_proto::record::{Job, PurposeStatus, Reinstatement, Status};
use eunoe_proto::rights::{Case, CaseOutcome, PurposeDecision, PurposeState, Restriction};
use eunoe_types::{ErrorCode, Fault, Kid, TenantId, TimeMs};
use prost::Message as _;
use prost_types::Timestamp;

use super::RightsService;
use super::family::strictness;
use super::import::is_last_word;
use super::joining::last_said;
use super::objection::objection_case;
use super::reinstate::reinstatement_of;
use crate::clearance::open_rights::open_cases;
use crate::stored::{fence_of, job_name, reference_of};

/// Maximum decisions in one queue.
const QUEUED_MAX: usize = 256;

/// The person whom a withdrawal, an objection or a restriction names.
pub(super) struct Deciding {
    /// The reference that the call names.
    pub(super) named: Subject,
    /// The person to whom it applies now: the named one, or else the one whom that fenced visitor is linked to.
    pub(super) acting: Option<Subject>,
    /// The fenced keys that queue it.
    pub(super) queues: Vec<Kid>,
    /// If so, no case or notification can be stored before the cancellation either.
    pub(super) is_tenant_fenced: bool,
}

/// Like [`retry_conflicts`], and once more if an erasure overtakes the attempt, so that the decision is queued.
pub(super) async fn retry_deciding<T, F>(attempt: impl Fn() -> F) -> ApiResult<T>
where
    F: Future<Output = ApiResult<T>>,
{
    match retry_conflicts(&attempt).await {
        Err(error) if error.reason == ApiError::erased().reason => retry_conflicts(&attempt).await,
        result => result,
    }
}

/// What a queue takes.
#[derive(Clone, Copy)]
pub(super) enum Queued<'a> {
    Decision(&'a PurposeDecision),
    Restriction(Restriction),
    /// The end of any restriction until then.
    Lift(TimeMs),
}

fn decisions_in(work: &Reinstatement) -> Result<Vec<PurposeDecision>, Fault> {
    let decoded = work
        .decisions
        .iter()
        .map(|bytes| PurposeDecision::decode(&bytes[..]));
    decoded
        .collect::<Result<_, _>>()
        .map_err(|_| Fault::broken("a queued decision does not decode"))
}

/// The statuses that describe an addition to recipients.
#[derive(Default)]
struct Change {
    before: Status,
    after: Status,
}

/// Adds to a queue, and returns the change unless there is none. `is_restricted` is that of the fenced status.
fn add(
    work: &mut Reinstatement,
    queued: Queued<'_>,
    is_restricted: bool,
    now: Option<Timestamp>,
) -> ApiResult<Option<Change>> {
    let mut change = Change::default();
    let status = &mut change.after;
    match queued {
        Queued::Lift(_) if work.restriction.is_none() && (!is_restricted || work.lifted_ms > 0) => {
            return Ok(None);
        }
        Queued::Lift(time) => {
            work.restriction = None;
            work.lifted_ms = time.0;
            change.before.restriction = Some(Restriction::default());
        }
        Queued::Restriction(_) if work.restriction.is_some() => return Ok(None),
        Queued::Restriction(new) => {
            work.restriction = Some(new);
            status.restriction = Some(new);
        }
        Queued::Decision(new) => {
            let is_same = |it: &PurposeDecision| match it.imported || new.imported {
                true => it == new,
                false => (&it.purpose, it.state, &it.case_id) == (&new.purpose, new.state, &new.case_id),
            };
            let known = decisions_in(work)?;
            if let Some(first) = known.iter().position(is_same) {
                if new.imported || !permit::ends(new.state()) {
                    return Ok(None);
                }
                // The last repetition stays too, so that no consent in between is taken for the person's last word.
                if let Some(previous) = known.iter().rposition(is_same).filter(|at| *at != first) {
                    work.decisions.remove(previous);
                }
                let repeated = PurposeDecision {
                    time: now,
                    ..new.clone()
                };
                work.decisions.push(repeated.encode_to_vec().into());
                return Ok(Some(change));
            }
            if work.decisions.len() >= QUEUED_MAX {
                let message = "the person has made 256 decisions since their erasure started";
                return Err(ApiError::new(
                    ErrorCode::ResourceExhausted,
                    "TOO_MANY_RECORDS",
                    message,
                ));
            }
            work.decisions.push(new.encode_to_vec().into());
            let entry = PurposeStatus {
                decision: Some(new.clone()),
                ..PurposeStatus::default()
            };
            // An imported one may be older than a consent, which only the replay can tell.
            status.purposes.extend((!new.imported).then_some(entry));
        }
    }
    Ok(Some(change))
}

impl RightsService {
    /// Starts a call that limits processing. Fails if nothing is kept under the reference.
    pub(super) async fn deciding(&self, tenant: &TenantId, reference: &str) -> ApiResult<Deciding> {
        let groups = &self.context.groups;
        self.context.start_call_despite_fence(tenant).await?;
        let named = self.gate.named_subject(tenant, "subject", reference).await?;
        let mut acting = named.current_key().map(|_| named.clone());
        let mut queues = Vec::new();
        for &kid in self.gate.keys(&named, Reach::Named)?.waiting() {
            let owner = reach::owner(groups, kid)?;
            match &acting {
                _ if !groups.is_in_use(owner)? => queues.push(owner),
                // A fenced visitor follows their person when the erasure is cancelled.
                Some(person) => queues.extend((reach::owner(groups, person.kid()?)? != owner).then_some(kid)),
                None => {
                    let mut person = Subject::of_key(tenant, named.tenant, owner);
                    person.reference = reference_of(&self.context, &self.ledger, owner).await?;
                    acting = Some(person);
                }
            }
        }
        if acting.is_none() && queues.is_empty() {
            named.kid()?;
        }
        queues.sort_unstable();
        queues.dedup();
        Ok(Deciding {
            is_tenant_fenced: !groups.is_in_use(named.tenant)?,
            named,
            acting,
            queues,
        })
    }

    /// Returns the work for the cancellation of a key's erasure.
    pub(super) fn reinstatement(&self, tenant: Kid, kid: Kid) -> ApiResult<Option<Reinstatement>> {
        let job = self
            .context
            .records()
            .get_despite_fence::<Job>(&job_name(tenant, kid))?;
        Ok(job.and_then(|job| job.value.reinstatement))
    }

    /// Returns the queued decisions about a purpose, oldest first.
    pub(super) fn queued(&self, person: &Deciding, purpose: &str) -> ApiResult<Vec<PurposeDecision>> {
        let mut all = Vec::new();
        for kid in &person.queues {
            all.extend(decisions_in(
                &self.reinstatement(person.named.tenant, *kid)?.unwrap_or_default(),
            )?);
        }
        all.retain(|it| it.purpose == purpose);
        Ok(all)
    }

    /// Stores a decision for a person's fenced keys, with the notifications and with other `writes`.
    pub(super) async fn queue(
        &self,
        person: &Deciding,
        queued: Queued<'_>,
        mut writes: Vec<RecordWrite>,
    ) -> ApiResult<()> {
        let records = self.context.records();
        let tenant = person.named.tenant;
        let mut changed = Vec::new();
        for &kid in &person.queues {
            let fence_leaf = match fence_of(&self.context, kid)? {
                Some((id, _)) => records
                    .groups
                    .control()
                    .with_view(|view| control::fence_event(view, &id))??,
                None => None,
            };
            let is_restricted = records.has_restriction_despite_fence(kid)?;
            let mut added = Ok(None);
            let write = self.job_write(tenant, kid, |job| {
                let work = reinstatement_of(job, &person.named.tenant_id);
                work.fence_leaf = work.fence_leaf.min(fence_leaf.unwrap_or(u64::MAX));
                added = add(work, queued, is_restricted, self.context.now());
            })?;
            let Some(Change { before, after }) = added? else {
                continue;
            };
            writes.push(write);
            changed.push(kid);
            if person.is_tenant_fenced {
                continue;
            }
            let keys = Reach::Owned.of(records.groups, &[kid])?.all();
            writes.extend(self.notifier.status_notifications(
                tenant,
                &Vec::from_iter(keys.into_iter().map(|kid| (kid, &before, &after))),
            )?);
        }
        if writes.is_empty() {
            return Ok(());
        }
        // The erasure may be cancelled at any moment, and the decision must then bind at once.
        writes.extend(self.withholding_write(tenant, &changed, true)?);
        records.write_binding(tenant, writes).await?;
        // The erasure may have been cancelled meanwhile.
        let replayed = async {
            self.context.keys.barrier().await?;
            self.finish_reinstatement(tenant, &person.queues).await
        };
        replayed.await.map_err(ApiError::after_the_effect)
    }

    /// Queues an imported decision for each waiting key of a reference, without its evidence.
    pub(super) async fn queue_imported(&self, named: &Subject, decision: &PurposeDecision) -> ApiResult<()> {
        let person = Deciding {
            named: named.clone(),
            acting: None,
            queues: self.gate.keys(named, Reach::Named)?.waiting().to_vec(),
            is_tenant_fenced: false,
        };
        let decision = PurposeDecision {
            evidence: String::new(),
            ..decision.clone()
        };
        self.queue(&person, Queued::Decision(&decision), Vec::new()).await
    }

    /// Queues the objection of a person who has no key in use. Its case has no text.
    pub(super) async fn queue_objection(
        &self,
        person: &Deciding,
        purpose: &Purpose,
    ) -> ApiResult<PurposeDecision> {
        let Subject {
            tenant_id, tenant, ..
        } = &person.named;
        let records = self.context.records();
        let state = match is_based_on_consent(purpose) {
            true => PurposeState::ObjectionUpheld,
            false => PurposeState::Objected,
        };
        let mut decision = self.decision(&purpose.name, state);
        if person.is_tenant_fenced {
            self.queue(person, Queued::Decision(&decision), Vec::new())
                .await?;
            return Ok(decision);
        }
        let mut known = open_cases(
            records,
            *tenant,
            &Reach::Owned.of(records.groups, &person.queues)?.all(),
        )?;
        known.extend(
            self.queued(person, &purpose.name)?
                .iter()
                .filter_map(|it| id16("case_id", &it.case_id).ok()),
        );
        let mut open = None;
        let mut writes = Vec::new();
        for id in known {
            open = self
                .cases
                .case_with_id(*tenant, &id)?
                .filter(|it| it.purpose == purpose.name && it.close_time.is_none())
                .or(open);
        }
        let case = match open {
            Some(case) => case,
            None => self.cases.new_case(
                &Subject::of_key(tenant_id, *tenant, person.queues[0]),
                random_id()?,
                objection_case(&purpose.name),
                &mut writes,
            )?,
        };
        decision.case_id = case.id;
        self.queue(person, Queued::Decision(&decision), writes).await?;
        Ok(decision)
    }

    /// Applies the queued decisions of a key that is in use again, in their order.
    pub(super) async fn replay(&self, subject: &Subject, work: &Reinstatement) -> ApiResult<()> {
        for decision in decisions_in(work)? {
            retry_conflicts(|| self.replay_decision(subject, work, decision.clone())).await?;
        }
        Ok(())
    }

    async fn replay_decision(
        &self,
        subject: &Subject,
        work: &Reinstatement,
        mut decision: PurposeDecision,
    ) -> ApiResult<()> {
        self.context.keys.barrier().await?;
        let tenant = subject.tenant;
        let mut family = self.family_of(subject)?;
        // Another node may have finished, and the person may have decided again since.
        if self.reinstatement(tenant, subject.kid()?)?.as_ref() != Some(work) {
            return Ok(());
        }
        if decision.imported && !is_last_word(&family, &decision) {
            return Ok(());
        }
        let is_objection = decision.state() != PurposeState::Withdrawn;
        let mut is_upheld = family
            .members
            .iter()
            .all(|it| permit::ends(it.state(&decision.purpose)));
        if let Ok(id) = id16("case_id", &decision.case_id) {
            let case = self.cases.case_with_id(tenant, &id)?;
            is_upheld |= case.is_some_and(|it| it.outcome() == CaseOutcome::Fulfilled);
            family.batch.writes = self.cases.replay_writes(tenant, id, &family.kids()).await?;
        }
        if is_objection && is_upheld {
            decision.set_state(PurposeState::ObjectionUpheld);
        }
        family.note_repeated_end(&decision.purpose, stored_time(decision.time));
        // If this repeats the work, the family may have joined a key that has consented since.
        let mut entries = family.members.iter().filter_map(|it| it.entry(&decision.purpose));
        let is_replaced = entries.any(|entry| {
            permit::state(entry) == PurposeState::Consented
                && entry.log_size > work.fence_leaf
                && last_said(entry) > stored_time(decision.time)
        });
        let is_stricter = family
            .decisions(&decision.purpose)
            .all(|it| strictness(it) < strictness(&decision));
        if is_stricter && !is_replaced {
            if is_objection && decision.case_id.is_empty() {
                let mut named = subject.clone();
                named.reference = reference_of(&self.context, &self.ledger, subject.kid()?).await?;
                let case = Case {
                    receive_time: decision.time,
                    ..objection_case(&decision.purpose)
                };
                decision.case_id = self.add_objection_case(&named, &mut family, case).await?;
            }
            self.store_evidence(subject, &decision).await?;
            family.decide(&decision);
        }
        self.commit(&family, false).await?;
        self.settle_closed(&subject.tenant_id, self.family_of(subject)?)
            .await
    }
}
