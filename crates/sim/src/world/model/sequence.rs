//! Runs one sequence in its own tenant, and compares the nodes with the model after each operation.

use std::time::Duration;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_types::{ErrorCode, TenantId, TimeMs};
use futures::future::join_all;

use super::calls::Calls;
use super::expected::Model;
use super::ops::{Chat, Op, Outcome, PEOPLE, Purpose};
use crate::history::Node;
use crate::world::calls::boxed;
use crate::world::workload::request::Caller;

/// How often, and how many times, to check whether a deferred erasure has started.
const POLL: (Duration, u32) = (Duration::from_millis(250), 24);

/// How the nodes differ from the model.
pub(super) type Violation = String;

/// Separates a refusal, which is `None`, from a failure, which no call may have in a cluster without faults.
fn unless_refused<T>(result: ApiResult<T>) -> ApiResult<Option<T>> {
    let is_refusal =
        |error: &ApiError| matches!(error.code, ErrorCode::FailedPrecondition | ErrorCode::NotFound);
    match result {
        Err(error) if is_refusal(&error) => Ok(None),
        result => result.map(Some),
    }
}

/// A sequence in progress.
pub(super) struct Sequence {
    pub(super) caller: Caller,
    pub(super) nodes: Vec<Node>,
    pub(super) tenant: TenantId,
    pub(super) review: TimeMs,
    pub(super) model: Model,
    /// The number of calls so far, which selects the next node.
    pub(super) count: usize,
}

impl Sequence {
    /// Returns the first violation, with the number of operations that lead to it.
    pub(super) async fn run(mut self, ops: &[Op]) -> Result<(), (usize, Violation)> {
        self.call(|calls| async move { calls.put_policy("A purpose").await })
            .await
            .map_err(|it| (0, it))?;
        for (done, op) in (1..).zip(ops) {
            self.step(*op).await.map_err(|it| (done, it))?;
            self.compare().await.map_err(|it| (done, it))?;
        }
        self.check_evidence().await.map_err(|it| (ops.len(), it))?;
        let ended = self.end_every_block().await;
        ended.map_err(|it| (ops.len(), format!("after the DPO has ended every block, {it}")))
    }

    async fn call<T, F>(&mut self, call: impl FnOnce(Calls) -> F + Send + 'static) -> Result<T, Violation>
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
        let (node, tenant, review) = (self.nodes[index], self.tenant.clone(), self.review);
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

    async fn step(&mut self, mut op: Op) -> Result<(), Violation> {
        let model = &self.model;
        if let Op::Erase { is_final, .. } = &mut op {
            // A final erasure that is deferred removes some data ahead, which the model does not describe.
            *is_final &= model.holds.is_empty();
        }
        let nth = |ids: &[String], number: usize| ids.get(number % ids.len().max(1)).cloned();
        let id = if let Op::Close(number, _) = op {
            nth(&model.cases, number)
        } else if let Op::Release(number) = op {
            nth(&model.holds, number)
        } else if let Op::Cancel(number) = op {
            nth(
                &Vec::from_iter(model.erasures.iter().map(|it| it.id.clone())),
                number,
            )
        } else {
            Some(format!("text-{}", self.count))
        };
        let Some(id) = id.filter(|_| model.describes(op)) else {
            return Ok(());
        };
        let done = self
            .call(move |calls| async move { unless_refused(Box::pin(calls.perform(op, id)).await) })
            .await?;
        if let Op::Write(chat) = op
            && done.is_some() != self.model.permits_chat(&chat, chat.purpose)
        {
            let fault = if done.is_some() {
                "accepted against a right"
            } else {
                "refused without a cause"
            };
            return Err(format!("a write was {fault}: {chat:?}"));
        }
        if let Some(id) = done {
            self.model.apply(op, &id);
        }
        self.follow_deferrals(matches!(op, Op::Release(_))).await
    }

    /// Learns which erasures have started or were lifted. That depends on what holds cover, which the model does not
    /// describe.
    async fn follow_deferrals(&mut self, must_start: bool) -> Result<(), Violation> {
        if self.model.erasures.iter().all(|it| it.has_started) {
            return Ok(());
        }
        for attempt in 1.. {
            let listed = self.call(|calls| async move { calls.deferred().await }).await?;
            if listed
                .iter()
                .all(|it| it.needs_decision || !it.hold_ids.is_empty())
                || (attempt == POLL.1 && !must_start)
            {
                break;
            }
            if attempt == POLL.1 {
                return Err("a deferred erasure does not start".to_owned());
            }
            tokio::time::sleep(POLL.0).await;
        }
        for at in 0..self.model.erasures.len() {
            let erasure = &self.model.erasures[at];
            let (id, who) = (erasure.id.clone(), erasure.who);
            if erasure.has_started {
                continue;
            }
            let newer = &self.model.messages[erasure.messages..];
            let has_newer = newer.iter().any(|it| it.chat.who == who && !it.has_ended);
            let state = move |calls: Calls| async move {
                Ok((
                    calls.has_started(&id).await?,
                    unless_refused(calls.is_lifted(who).await)?,
                ))
            };
            let (has_started, is_lifted) = self.call(state).await?;
            if has_started && has_newer {
                return Err(format!(
                    "a deferred erasure destroyed newer messages of person {who}"
                ));
            }
            let erasure = &mut self.model.erasures[at];
            (erasure.has_started, erasure.is_lifted) = (has_started, is_lifted.unwrap_or(erasure.is_lifted));
        }
        Ok(())
    }

    /// Reads every message for every purpose that its conversation lists.
    async fn compare(&mut self) -> Result<(), Violation> {
        let mut reads = Vec::new();
        for (at, message) in self.model.messages.iter().enumerate() {
            let listed = Purpose::ALL
                .into_iter()
                .filter(|it| message.chat.lists_all || *it == message.chat.purpose);
            reads.extend(listed.map(|purpose| (at, message.name.clone(), purpose)));
        }
        let requests = reads.clone();
        let read_all = move |calls: Calls| async move {
            let served = join_all(
                requests
                    .iter()
                    .map(|(_, name, purpose)| Box::pin(calls.read(name, *purpose))),
            )
            .await;
            served
                .into_iter()
                .map(unless_refused)
                .collect::<ApiResult<Vec<_>>>()
        };
        for ((at, _, purpose), served) in reads.into_iter().zip(self.call(read_all).await?) {
            let (message, actual) = (&self.model.messages[at], served.unwrap_or_default());
            let expected = self.model.serves(message, purpose, actual);
            if actual != expected {
                return Err(format!(
                    "a read for {purpose:?} returned {actual:?}, and not {expected:?}: {:?}",
                    message.chat
                ));
            }
        }
        Ok(())
    }

    async fn check_evidence(&mut self) -> Result<(), Violation> {
        for who in 0..PEOPLE {
            if self.model.has_own_consent(who)
                && !self
                    .call(move |calls| async move { calls.has_evidence(who).await })
                    .await?
            {
                return Err(format!(
                    "the consent of person {who} is in force without evidence"
                ));
            }
        }
        Ok(())
    }

    /// Does what a DPO can, after which everyone whose erasure is not final must be served again.
    async fn end_every_block(&mut self) -> Result<(), Violation> {
        // A visitor's erasure can be cancelled only after their person's.
        for _ in 0..2 {
            for at in (0..self.model.erasures.len()).rev() {
                self.step(Op::Cancel(at)).await?;
            }
        }
        let releases = self.model.holds.iter().map(|_| Op::Release(0));
        let mut ops: Vec<Op> = releases
            .chain(self.model.cases.iter().map(|_| Op::Close(0, Outcome::Withdrawn)))
            .collect();
        for who in 0..PEOPLE {
            ops.extend([Op::Consent(who), Op::Lift(who)]);
            ops.extend([Purpose::Support, Purpose::Scoring].map(|purpose| Op::Resume {
                who,
                purpose,
                by_dpo: true,
            }));
        }
        for op in ops {
            self.step(op).await?;
        }
        for who in 0..PEOPLE {
            if self.model.erasures_of(who).any(|it| it.is_final) {
                continue;
            }
            for purpose in Purpose::ALL {
                if !self.model.permits_owner(who, purpose) {
                    return Err(format!("person {who} is still blocked for {purpose:?}"));
                }
                self.step(Op::Write(Chat {
                    who,
                    purpose,
                    about: None,
                    opener: None,
                    lists_all: false,
                }))
                .await?;
            }
            self.call(move |calls| async move { calls.decide(who).await })
                .await?;
        }
        self.compare().await
    }
}
