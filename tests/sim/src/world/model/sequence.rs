//! Runs one sequence in its own tenant, and compares the nodes with the model after each operation.

use std::sync::Arc;
use std::time::Duration;

use eunoe_chat::wire::stored_time;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control::{ErasureRow, ErasureState};
use eunoe_types::{ErrorCode, TenantId, TimeMs, limits};
use futures::future::BoxFuture;
use tokio_util::sync::CancellationToken;

use super::calls::{Calls, reference};
use super::compare::Recipient;
use super::erasures::{Erasure, Stage};
use super::expected::Model;
use super::ops::{By, Chat, Op, Outcome, PEOPLE, Purpose, Step, Wait, Who};
use crate::history::Node;
use crate::world::calls::boxed;
use crate::world::workload::request::Caller;

/// How often, and how many times, to check whether an erasure has started or ended.
const POLL: (Duration, u32) = (Duration::from_millis(250), 24);

/// How the nodes differ from the model.
pub(super) type Violation = String;

/// Returns a violation unless a condition holds.
macro_rules! ensure {
    ($condition:expr, $($message:tt)*) => {
        if !$condition {
            return Err(format!($($message)*));
        }
    };
}

pub(super) use ensure;

/// Separates a refusal from a failure, which no call may have in a cluster without faults.
pub(super) fn verdict_of<T>(result: ApiResult<T>) -> ApiResult<Result<T, &'static str>> {
    match result {
        Err(error) if matches!(error.code, ErrorCode::FailedPrecondition | ErrorCode::NotFound) => {
            Ok(Err(error.reason))
        }
        result => result.map(Ok),
    }
}

/// A sequence in progress.
#[derive(Clone)]
pub(super) struct Sequence {
    pub(super) caller: Caller,
    pub(super) nodes: Vec<Node>,
    pub(super) tenant: TenantId,
    pub(super) review: TimeMs,
    pub(super) model: Model,
    pub(super) recipient: Recipient,
    /// The world lets days pass when no sequence has the token any more, and then cancels the other.
    pub(super) days: (Option<Arc<()>>, CancellationToken),
    /// The number of calls so far, which selects the next node.
    pub(super) count: usize,
    /// False in the source of a move.
    pub(super) may_move: bool,
    /// The erasures that took place in the source of a move, and that this tenant therefore does not know.
    pub(super) left_behind: Vec<String>,
}

impl Sequence {
    /// Returns the first violation with the number of steps that lead to it.
    pub(super) async fn run(mut self, steps: &[Step]) -> Result<(), (usize, Violation)> {
        self.call(|calls| async move { calls.put_policy("A purpose").await })
            .await
            .map_err(|it| (0, it))?;
        self.run_from(steps, 0).await
    }

    /// Like [`run`](Self::run), after the steps before `first`.
    pub(super) fn run_from(
        mut self,
        steps: &[Step],
        first: usize,
    ) -> BoxFuture<'_, Result<(), (usize, Violation)>> {
        Box::pin(async move {
            for (at, step) in steps.iter().enumerate().skip(first) {
                if matches!(step.1, Op::Move) && self.may_move {
                    match Box::pin(self.fork_by_move()).await.map_err(|it| (at + 1, it))? {
                        Some(target) => return self.run_both(target, steps, at + 1).await,
                        None => continue,
                    }
                }
                let previous = steps[..at].iter().rfind(|(_, op)| !matches!(op, Op::Move));
                Box::pin(self.step_and_compare(*step, previous.copied()))
                    .await
                    .map_err(|it| (at + 1, it))?;
            }
            let ended = Box::pin(self.end_every_block()).await;
            ended.map_err(|it| (steps.len(), format!("at the end, {it}")))
        })
    }

    pub(super) async fn call<T, F>(
        &mut self,
        call: impl FnOnce(Calls) -> F + Send + 'static,
    ) -> Result<T, Violation>
    where
        T: Send + 'static,
        F: Future<Output = ApiResult<T>> + Send + 'static,
    {
        self.count += 1;
        self.call_on(self.count % self.nodes.len(), call).await
    }

    /// Runs a call on the node with this index.
    pub(super) async fn call_on<T, F>(
        &self,
        index: usize,
        call: impl FnOnce(Calls) -> F + Send + 'static,
    ) -> Result<T, Violation>
    where
        T: Send + 'static,
        F: Future<Output = ApiResult<T>> + Send + 'static,
    {
        let node = self.nodes[index];
        let tenant = self.tenant.clone();
        let review = self.review;
        match self
            .caller
            .call_services(node, move |services| {
                boxed(call(Calls {
                    services,
                    tenant,
                    review,
                }))
            })
            .await
        {
            Ok(Some(result)) => result.map_err(|error| format!("a call failed: {error:?}")),
            Ok(None) | Err(_) => Err("a node did not respond".to_owned()),
        }
    }

    async fn step_and_compare(&mut self, (by, op): Step, previous: Option<Step>) -> Result<(), Violation> {
        match (op, previous) {
            (Op::Repeat, Some(step)) if step.1.is_idempotent() => {
                let before = self.history(step.1.people()[0]).await?;
                self.step(step).await?;
                ensure!(
                    before == self.history(step.1.people()[0]).await?,
                    "a repeated call recorded a decision"
                );
            }
            (Op::Pull, _) => return self.compare_outbox().await,
            (Op::Days, _) => {
                self.days.0 = None;
                self.days.1.cancelled().await;
                self.step((by, op)).await?;
            }
            _ => self.step((by, op)).await?,
        }
        self.compare_reads(by).await?;
        if let (By::Dpo, Some(&who)) = (by, op.people().first()) {
            self.compare_person(who).await?;
        }
        Ok(())
    }

    async fn compare_person(&mut self, who: Who) -> Result<(), Violation> {
        self.compare_export(who).await?;
        self.compare_lookups(who).await?;
        self.compare_evidence(who).await?;
        self.compare_cases().await
    }

    /// Returns the number of a person's recorded decisions.
    async fn history(&mut self, who: Who) -> Result<usize, Violation> {
        let listed = self
            .call(move |calls| async move { verdict_of(calls.consents(who).await) })
            .await?;
        Ok(listed.unwrap_or_default().history.len())
    }

    /// Returns the id that an operation needs, or `None` if it is skipped.
    fn id_for(&self, op: Op) -> Option<String> {
        let model = &self.model;
        let nth = |ids: Vec<&String>, number: usize| ids.get(number % ids.len().max(1)).copied().cloned();
        match (op, op.people().first().and_then(|who| model.current(*who))) {
            (Op::Close(number, _), _) => nth(model.cases.iter().map(|it| &it.id).collect(), number),
            (Op::Release(number), _) => nth(model.holds.iter().map(|(id, _)| id).collect(), number),
            (Op::Cancel(number), _) => {
                let id = nth(model.erasures.iter().map(|it| &it.id).collect(), number);
                id.filter(|id| !self.left_behind.contains(id))
            }
            (Op::Start(_, request), Some(id)) => Some(format!("start-{id}-{request}")),
            // A status names one objection, so of two that were linked, each needs its own key.
            (Op::Erase(..), Some(id)) if Purpose::ALL.iter().any(|it| model.open_objections(id, *it) > 1) => {
                None
            }
            (Op::Erase(..), id) => {
                let known = model
                    .erasures
                    .iter()
                    .find(|it| it.is_deferred() && Some(it.target) == id);
                Some(known.map(|it| it.id.clone()).unwrap_or_default())
            }
            _ => Some(format!("text-{}", self.count)),
        }
    }

    pub(super) async fn step(&mut self, (by, mut op): Step) -> Result<(), Violation> {
        if let Op::Write(chat) = &mut op {
            chat.renames = self.model.holds.is_empty();
        }
        for who in op.stores() {
            if self.model.current(who).is_none() {
                if self.model.named(who).len() == limits::NAME_SLOTS_MAX as usize {
                    return Ok(());
                }
                let person = self.model.people.len();
                let handle = self
                    .call(move |calls| async move { calls.register(who, person).await })
                    .await?;
                self.model.add_person(who, handle);
            }
        }
        let Some(id) = self.id_for(op) else { return Ok(()) };
        let given = id.clone();
        let result = self
            .call(move |calls| async move { verdict_of(Box::pin(calls.perform((by, op), given)).await) })
            .await?;
        let actual = result.clone().map(drop);
        let expected = self.model.verdict((by, op), &id, actual);
        ensure!(
            actual == expected,
            "{op:?} returned {actual:?}, and not {expected:?}"
        );
        let Ok(id) = result else { return Ok(()) };
        if let Op::Erase(who, wait) = op {
            ensure!(!id.is_empty(), "the erasure of {who} was already deferred");
            let is_deferred = self.erasure(&id).await?.is_none();
            ensure!(
                self.model.defers(who) != Some(!is_deferred),
                "the erasure of {who} is deferred: {is_deferred}"
            );
            self.compare_steps(who, &id).await?;
            self.model.request_erasure(by, who, wait, &id, is_deferred)?;
        }
        if let Op::Hold(who) = op
            && self.model.current(who).is_none()
        {
            // The hold has brought its person back.
            self.follow_conversions().await?;
        }
        self.model.apply((by, op), &id);
        if let Op::Hold(_) = op {
            self.follow_conversions().await?;
        }
        self.follow_deferrals(matches!(op, Op::Release(_))).await?;
        self.await_destruction().await
    }

    async fn erasure(&mut self, id: &str) -> Result<Option<ErasureRow>, Violation> {
        let id = id.to_owned();
        self.call(move |calls| async move { calls.erasure(&id).await })
            .await
    }

    /// Learns which waiting erasures a new hold has deferred. None may be dropped.
    async fn follow_conversions(&mut self) -> Result<(), Violation> {
        let fenced = self.model.erasures.iter().filter(|it| it.stage == Stage::Fenced);
        for (id, target) in Vec::from_iter(fenced.rev().map(|it| (it.id.clone(), it.target))) {
            if let Some(row) = self
                .erasure(&id)
                .await?
                .filter(|row| row.state.cancelled().is_some())
            {
                let listed = self.call(|calls| async move { calls.deferred().await }).await?;
                let subject = reference(self.model.people[target].who);
                let new = listed
                    .into_iter()
                    .find(|it| it.subject == subject && stored_time(it.request_time) == row.requested);
                self.model
                    .defer_again(&id, new.ok_or("a hold dropped an erasure")?.id);
            }
        }
        Ok(())
    }

    /// Waits for the erasures that can no longer be cancelled.
    async fn await_destruction(&mut self) -> Result<(), Violation> {
        let due = self
            .model
            .erasures
            .iter()
            .filter(|it| (it.stage, it.wait) == (Stage::Fenced, Wait::None));
        for id in Vec::from_iter(due.map(|it| it.id.clone())) {
            for attempt in 1.. {
                if self
                    .erasure(&id)
                    .await?
                    .is_some_and(|row| row.state != ErasureState::Fenced)
                {
                    break;
                }
                ensure!(attempt < 4 * POLL.1, "an erasure is not re-keyed");
                tokio::time::sleep(POLL.0).await;
            }
            self.model.destroy(&id);
        }
        Ok(())
    }

    /// Learns which deferred erasures have started or were lifted. That depends on the conversations that holds cover,
    /// which the model does not describe.
    async fn follow_deferrals(&mut self, must_start: bool) -> Result<(), Violation> {
        let mut listed = Vec::new();
        let mut started = Vec::new();
        for attempt in 1..=POLL.1 {
            if !self.model.erasures.iter().any(Erasure::is_deferred) {
                return Ok(());
            }
            listed = self.call(|calls| async move { calls.deferred().await }).await?;
            if listed
                .iter()
                .all(|it| it.needs_decision || !it.hold_ids.is_empty())
            {
                break;
            }
            ensure!(
                attempt < POLL.1 || !must_start,
                "a deferred erasure does not start"
            );
            tokio::time::sleep(POLL.0).await;
        }
        for at in 0..self.model.erasures.len() {
            let erasure = &self.model.erasures[at];
            if !erasure.is_deferred() {
                continue;
            }
            let id = erasure.id.clone();
            let target = erasure.target;
            let who = self.model.people[erasure.target].who;
            let has_newer = self.model.messages[erasure.messages..]
                .iter()
                .any(|it| it.person == target && !it.has_ended && !it.may_be_removed);
            self.model.erasures[at].needs_decision = listed.iter().any(|it| it.id == id && it.needs_decision);
            if let Some(row) = self.erasure(&id).await? {
                ensure!(!has_newer, "a deferred erasure destroyed newer messages of {who}");
                started.push((row.number, at));
            } else if self.model.is_in_use(target)
                && self
                    .call(move |calls| async move { verdict_of(calls.is_lifted(who).await) })
                    .await?
                    == Ok(true)
            {
                self.model.erasures[at].stage = Stage::Lifted;
            }
        }
        if !started.is_empty() {
            // The leader fences the linked visitors next.
            tokio::time::sleep(POLL.0).await;
        }
        started.sort_unstable();
        started.into_iter().for_each(|(_, at)| self.model.fence(at));
        Ok(())
    }

    /// Does what a DPO can, after which everyone who is not erased must be served again.
    async fn end_every_block(&mut self) -> Result<(), Violation> {
        self.compare_outbox().await?;
        for who in 0..PEOPLE {
            self.compare_person(who).await?;
        }
        // A visitor's erasure can be cancelled only after their person's.
        for round in 0..3 {
            while round == 1 && !self.model.holds.is_empty() {
                self.step((By::Dpo, Op::Release(0))).await?;
            }
            for at in (0..self.model.erasures.len()).rev() {
                self.step((By::Dpo, Op::Cancel(at))).await?;
            }
        }
        let mut ops = vec![Op::Close(0, Outcome::Withdrawn); self.model.cases.len()];
        for who in 0..PEOPLE {
            ops.extend([Op::Consent(who), Op::Lift(who)]);
            ops.extend([Purpose::Support, Purpose::Scoring].map(|purpose| Op::Resume(who, purpose)));
        }
        for op in ops {
            self.step((By::Dpo, op)).await?;
        }
        for who in 0..PEOPLE {
            let Some(id) = self.model.current(who) else {
                continue;
            };
            for purpose in Purpose::ALL {
                ensure!(
                    self.model.permits_owner(id, purpose),
                    "{who} is still blocked for {purpose:?}"
                );
                self.step((By::Platform, Op::Write(Chat::of(who, purpose, false))))
                    .await?;
            }
            self.call(move |calls| async move { calls.decide(who).await })
                .await?;
        }
        self.compare_reads(By::Platform).await
    }
}
