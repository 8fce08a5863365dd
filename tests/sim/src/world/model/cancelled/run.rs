//! Runs one variant of a plan, and observes the result.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::time::Duration;

use eunoe_chat::messaging::ConversationName;
use eunoe_cluster::api_error::ApiResult;
use eunoe_rights::erasure::request::{ErasureRequest, ErasureTarget};
use eunoe_types::ConversationId;
use tokio::time::sleep;

use super::super::calls::{Calls, PLATFORM, reference};
use super::super::ops::{By, Chat, Op, PEOPLE, Purpose, Step, Who};
use super::super::sequence::{Sequence, Violation, verdict_of};
use super::plan::{CallNo, Plan, Refusals, Target};

/// How long the leader's jobs take to see a change.
const JOBS: Duration = Duration::from_secs(3);
/// The same for expiry, which has a round every ten seconds.
const EXPIRY: Duration = Duration::from_secs(25);
const RETENTION_DAYS: u32 = 7;

/// Whether a run has the erasure.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Variant {
    With,
    Without,
}

/// What a run observed.
#[derive(Default)]
pub(super) struct Outcome {
    pub(super) refused: Refusals,
    /// By what was observed.
    facts: BTreeMap<String, String>,
}

impl Outcome {
    /// Describes the first difference between the runs with and without the erasure.
    pub(super) fn difference(with: &Self, without: &Self) -> Option<String> {
        let mut refused = with.refused.keys().chain(without.refused.keys());
        if let Some(number) =
            refused.find(|it| with.refused.contains_key(it) != without.refused.contains_key(it))
        {
            let before = without.refused.get(number);
            let after = with.refused.get(number);
            return Some(format!(
                "the refusal of call {number} from {before:?} to {after:?}"
            ));
        }
        let (what, before) = without
            .facts
            .iter()
            .find(|(what, it)| with.facts.get(*what) != Some(it))?;
        Some(format!("{what} from {before} to {}", with.facts.get(what)?))
    }
}

/// One variant of a plan in progress.
pub(super) struct Run {
    sequence: Sequence,
    plan: Plan,
    variant: Variant,
    chats: BTreeMap<CallNo, ConversationId>,
    /// The case or hold that each call returned.
    ids: BTreeMap<CallNo, String>,
    /// The ids that the erasure has had. A hold gives it a new one.
    erasures: BTreeSet<String>,
    outcome: Outcome,
}

impl Run {
    pub(super) fn new(sequence: Sequence, plan: Plan, variant: Variant) -> Self {
        Self {
            sequence,
            plan,
            variant,
            chats: BTreeMap::new(),
            ids: BTreeMap::new(),
            erasures: BTreeSet::new(),
            outcome: Outcome::default(),
        }
    }

    pub(super) async fn finish(mut self) -> Result<Outcome, Violation> {
        let days = self.plan.has_retention.then_some(RETENTION_DAYS);
        self.sequence
            .call(move |calls| async move {
                calls.put_policy("A purpose").await?;
                calls.put_retention(days).await
            })
            .await?;
        let waits = self.plan.waits_during.clone();
        let calls = self.plan.calls.clone();
        for (number, step) in calls.range(..waits.start) {
            Box::pin(self.perform(*number, *step)).await?;
        }
        Box::pin(self.erase()).await?;
        for (number, step) in calls.range(waits.clone()) {
            Box::pin(self.perform(*number, *step)).await?;
        }
        Box::pin(self.cancel()).await?;
        for (number, step) in calls.range(waits.end..) {
            Box::pin(self.perform(*number, *step)).await?;
        }
        self.sequence.days.0 = None;
        self.sequence.days.1.cancelled().await;
        sleep(EXPIRY).await;
        Box::pin(self.observe_chats()).await?;
        for who in 0..PEOPLE {
            Box::pin(self.observe_person(who)).await?;
        }
        Ok(self.outcome)
    }

    /// Makes a call, and returns its result unless it is refused.
    async fn attempt<T, F>(
        &mut self,
        call: impl FnOnce(Calls) -> F + Send + 'static,
    ) -> Result<Option<T>, Violation>
    where
        T: Send + 'static,
        F: Future<Output = ApiResult<T>> + Send + 'static,
    {
        let verdict = self
            .sequence
            .call(|calls| async move { verdict_of(Box::pin(call(calls)).await) });
        Ok(verdict.await?.ok())
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "the other calls name nothing that an earlier one created"
    )]
    async fn perform(&mut self, number: CallNo, (by, op): Step) -> Result<(), Violation> {
        let named = match op {
            Op::Days => return Box::pin(self.let_days_pass()).await,
            Op::Write(chat) => return Box::pin(self.write(number, chat)).await,
            Op::Close(choice, _) => {
                self.chosen(number, choice, |op| matches!(op, Op::Object(..) | Op::Review(_)))
            }
            Op::Release(choice) => self.chosen(number, choice, |op| matches!(op, Op::Hold(_))),
            _ => Some(text_of(number)),
        };
        let Some(id) = named else { return Ok(()) };
        let verdict = self
            .sequence
            .call(move |calls| async move { verdict_of(Box::pin(calls.perform((by, op), id)).await) });
        match verdict.await? {
            Ok(id) => drop(self.ids.insert(number, id)),
            Err(reason) => drop(self.outcome.refused.insert(number, reason)),
        }
        if matches!(op, Op::Hold(_) | Op::Release(_)) {
            self.note_deferred().await?;
            sleep(JOBS).await;
        }
        Ok(())
    }

    /// Returns the id from one of the earlier calls of a kind.
    fn chosen(&self, number: CallNo, choice: usize, is_of_kind: fn(Op) -> bool) -> Option<String> {
        let earlier = self
            .plan
            .calls
            .range(..number)
            .filter(|(_, (_, op))| is_of_kind(*op));
        let earlier = Vec::from_iter(earlier.map(|(number, _)| *number));
        let chosen = earlier.get(choice.checked_rem(earlier.len())?)?;
        self.ids.get(chosen).filter(|id| !id.is_empty()).cloned()
    }

    async fn let_days_pass(&mut self) -> Result<(), Violation> {
        sleep(JOBS).await;
        self.sequence.days.0 = None;
        self.sequence.days.1.cancelled().await;
        sleep(EXPIRY).await;
        Ok(())
    }

    /// The reference of a call's conversation in this run.
    fn reference_of(&self, number: CallNo) -> String {
        let is_reused = self.plan.takes_reference == Some(number) && !self.erasures.is_empty();
        match self.plan.target {
            Target::Chat(erased) if is_reused => text_of(erased),
            Target::Chat(_) | Target::Person(_) | Target::Tenant => text_of(number),
        }
    }

    async fn write(&mut self, number: CallNo, chat: Chat) -> Result<(), Violation> {
        if self.plan.takes_reference == Some(number) {
            let deferred = self.sequence.call(|calls| async move { calls.deferred().await });
            if !deferred.await?.is_empty() {
                // The former conversation is not fenced, and still has the reference.
                self.plan.takes_reference = None;
            }
        }
        let reference = self.reference_of(number);
        let written = self.sequence.call(move |calls| async move {
            verdict_of(Box::pin(calls.write(chat, &reference, &text_of(number))).await)
        });
        match written.await? {
            Ok(id) => drop(self.chats.insert(number, id)),
            Err(reason) => drop(self.outcome.refused.insert(number, reason)),
        }
        Ok(())
    }

    async fn erase(&mut self) -> Result<(), Violation> {
        let target = self.plan.target;
        let chat = match target {
            Target::Chat(number) => self.chats.get(&number).copied(),
            Target::Person(_) | Target::Tenant => None,
        };
        let named = move || match target {
            Target::Person(who) => Some(ErasureTarget::Subject(reference(who))),
            Target::Chat(_) => chat.map(|id| ErasureTarget::Conversation(ConversationName::Id(id))),
            Target::Tenant => Some(ErasureTarget::Tenant),
        };
        // A tenant's erasure needs two people.
        let requesters = [By::Dpo, By::Platform];
        for by in &requesters[..1 + usize::from(target == Target::Tenant)] {
            let Some(named) = named().filter(|_| self.variant == Variant::With) else {
                return Ok(());
            };
            let by = *by;
            let requested = self.attempt(move |calls| async move {
                let request = ErasureRequest {
                    request_id: "cancelled".to_owned(),
                    ..Calls::waiting_erasure(named, by)
                };
                calls.request_own_erasure(request).await
            });
            let id = requested.await?;
            self.erasures.extend(id.flatten());
        }
        self.note_deferred().await
    }

    async fn note_deferred(&mut self) -> Result<(), Violation> {
        let deferred = self
            .attempt(|calls| async move { calls.deferred().await })
            .await?;
        self.erasures
            .extend(deferred.into_iter().flatten().map(|it| it.id));
        Ok(())
    }

    async fn cancel(&mut self) -> Result<(), Violation> {
        for id in self.erasures.clone() {
            let cancelled = self
                .sequence
                .call(|calls| async move { Box::pin(calls.cancel(&id)).await });
            cancelled.await?;
        }
        // What was due meanwhile is removed in the background.
        sleep(EXPIRY).await;
        Ok(())
    }

    fn note(&mut self, what: String, value: impl Debug) {
        self.outcome.facts.insert(what, format!("{value:?}"));
    }

    async fn observe_chats(&mut self) -> Result<(), Violation> {
        for (number, id) in self.chats.clone() {
            // A reused reference stays with the newer conversation, even if its first message was refused.
            let has_lost_reference = self.plan.target == Target::Chat(number)
                && self
                    .plan
                    .takes_reference
                    .is_some_and(|newer| self.plan.calls.contains_key(&newer));
            let name = match has_lost_reference {
                true => ConversationName::Id(id),
                false => ConversationName::ExternalRef(self.reference_of(number)),
            };
            for purpose in Purpose::ALL {
                let name = name.clone();
                let served = self.sequence.call(move |calls| async move {
                    let read = Box::pin(calls.read_named(name, &text_of(number), purpose, PLATFORM)).await;
                    // A purpose that the conversation does not list is an invalid argument.
                    Ok(read.is_ok_and(|served| served.message))
                });
                let served = served.await?;
                self.note(format!("whether chat {number} is served for {purpose:?}"), served);
            }
        }
        let open = self
            .sequence
            .call(|calls| async move { calls.open_cases().await })
            .await?;
        let opened = self.ids.iter().filter(|(_, id)| open.contains(id));
        let opened = Vec::from_iter(opened.map(|(number, _)| *number));
        self.note("the calls whose cases are open".to_owned(), opened);
        Ok(())
    }

    async fn observe_person(&mut self, who: Who) -> Result<(), Violation> {
        let mut export = self
            .attempt(move |calls| async move { calls.export(who).await })
            .await?;
        export.iter_mut().for_each(|texts| texts.sort());
        self.note(format!("the export of person {who}"), export);
        let may_decide = self
            .attempt(move |calls| async move { calls.decide(who).await })
            .await?;
        self.note(
            format!("whether a decision about person {who} is allowed"),
            may_decide.is_some(),
        );
        for purpose in Purpose::ALL {
            let chat = Chat::of(who, purpose, false);
            let name = format!("last-{who}-{purpose:?}");
            let created = self
                .attempt(move |calls| async move { calls.create(chat, &name).await })
                .await?;
            self.note(
                format!("whether person {who} can chat for {purpose:?}"),
                created.is_some(),
            );
        }
        Ok(())
    }
}

fn text_of(number: CallNo) -> String {
    format!("chat-{number}")
}
