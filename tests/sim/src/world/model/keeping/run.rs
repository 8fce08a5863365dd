//! Runs one plan in its own tenant, and checks both invariants after each call.

use std::collections::BTreeSet;
use std::time::Duration;

use eunoe_chat::messaging::{Annotation, ConversationName, MessageInput, MessageRef};
use eunoe_chat::retention_rules::NewRetention;
use eunoe_chat::storage::naming::details_name;
use eunoe_chat::storage::scan::SealedMessages;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control::DEFAULT_CLASS;
use eunoe_core::data::{ChildKind, Parent, ParticipantKind, RedactionReason};
use eunoe_desk::changes::Target;
use eunoe_proto::desk;
use eunoe_types::{ConversationId, KeyRefs, Seq, limits};
use tokio::time::sleep;

use super::super::calls::{Calls, PLATFORM, message, name, request};
use super::super::moved::renamed;
use super::super::ops::{By, Chat, Op, PEOPLE, Who};
use super::super::sequence::{Sequence, Violation, ensure, verdict_of};
use super::expected::{Conversation, Fate, Model, Value};
use super::plan::{Call, Plan};

/// How often, and how many times, to look for a value that must go. The rounds of expiry are 10 s apart.
const POLL: (Duration, u32) = (Duration::from_millis(500), 70);
/// How long expiry gets to remove what it must not.
const EXPIRY: Duration = Duration::from_secs(21);

/// A message by its number, or the labels of a conversation.
type Place = (ConversationId, Option<Seq>);

struct Run {
    sequence: Sequence,
    model: Model,
}

/// Returns the first violation with the number of calls that lead to it.
pub(super) async fn run(sequence: Sequence, plan: &Plan) -> Result<(), (usize, Violation)> {
    let mut run = Run {
        sequence,
        model: Model::default(),
    };
    Box::pin(run.prepare(plan)).await.map_err(|it| (0, it))?;
    for (at, call) in plan.calls.iter().enumerate() {
        Box::pin(run.perform(*call, plan))
            .await
            .map_err(|it| (at + 1, it))?;
        run.check().await.map_err(|it| (at + 1, it))?;
    }
    let freed = Box::pin(run.end_every_protection()).await;
    freed.map_err(|it| (plan.calls.len(), format!("at the end, {it}")))
}

impl Run {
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

    async fn prepare(&mut self, plan: &Plan) -> Result<(), Violation> {
        let rule = NewRetention {
            name: DEFAULT_CLASS.into(),
            periods: plan.retention,
            after: None,
        };
        let prepared = self.sequence.call(|calls| async move {
            calls.put_policy("A purpose").await?;
            calls
                .services
                .retention
                .put_retention(&calls.tenant, rule)
                .await?;
            for who in 0..PEOPLE {
                calls.register(who, who).await?;
            }
            Ok(())
        });
        prepared.await
    }

    async fn perform(&mut self, call: Call, plan: &Plan) -> Result<(), Violation> {
        match call {
            Call::Write(chat, annotator) => Box::pin(self.write(chat, annotator)).await,
            Call::Rights(op) => self.decide(op).await,
            Call::Redact(number) => self.redact(number).await,
            Call::CloseChat(number) => self.close(number).await,
            Call::Move => Box::pin(self.move_tenant()).await,
            Call::Days => {
                self.sequence.days.0 = None;
                self.sequence.days.1.cancelled().await;
                self.model.let_days_pass(plan.retention);
                sleep(EXPIRY).await;
                Ok(())
            }
        }
    }

    async fn move_tenant(&mut self) -> Result<(), Violation> {
        let moved = self.sequence.copy_by_move().await?;
        let (target, mask) = moved.map_err(|reason| format!("a move was refused with {reason}"))?;
        self.sequence.tenant = target;
        for conversation in &mut self.model.conversations {
            conversation.id = ConversationId(mask.apply(conversation.id.0));
        }
        for (id, _) in &mut self.model.holds {
            *id = renamed(mask, id);
        }
        Ok(())
    }

    async fn decide(&mut self, op: Op) -> Result<(), Violation> {
        let mut id = String::new();
        if let Op::Release(number) = op {
            let Some(at) = number.checked_rem(self.model.holds.len()) else {
                return Ok(());
            };
            id.clone_from(&self.model.holds[at].0);
        }
        let performed = self.attempt(move |calls| async move { calls.perform((By::Platform, op), id).await });
        if let Some(id) = performed.await? {
            self.model.apply(op, id);
        }
        Ok(())
    }

    async fn write(&mut self, chat: Chat, annotator: Option<Who>) -> Result<(), Violation> {
        let reference = format!("chat-{}", self.sequence.count);
        let created = self.attempt(move |calls| async move { calls.create(chat, &reference).await });
        let Some(id) = created.await? else { return Ok(()) };
        self.model.conversations.push(Conversation {
            id,
            purpose: chat.purpose,
            participants: vec![chat.who],
            is_closed: false,
        });
        let own = Chat { about: None, ..chat };
        let first = self
            .append(message(id, chat, ParticipantKind::Visitor, "first"), chat, None)
            .await?;
        self.append(message(id, own, ParticipantKind::Visitor, "second"), own, None)
            .await?;
        if let Some((parent, agent)) = first.zip(annotator) {
            let vote = Annotation {
                name: "vote".into(),
                value: "up".into(),
            };
            let annotation = MessageInput {
                parts: vec![vote.to_part()],
                parent: Some(parent),
                ..message(id, Chat { who: agent, ..own }, ParticipantKind::Agent, "")
            };
            self.append(annotation, chat, annotator).await?;
        }
        if self
            .attempt(move |calls| async move { calls.add_label(id, chat).await })
            .await?
            .is_some()
        {
            self.add_value(None, own, None);
        }
        Ok(())
    }

    /// Appends a message that belongs to the people of `chat`. Returns it as the parent of an annotation.
    async fn append(
        &mut self,
        input: MessageInput,
        chat: Chat,
        annotator: Option<Who>,
    ) -> Result<Option<Parent>, Violation> {
        let appended =
            self.attempt(|calls| async move { calls.services.chat.append(&calls.tenant, input).await });
        Ok(appended.await?.map(|ack| {
            self.add_value(Some(ack.seq), chat, annotator);
            Parent {
                id: ack.id,
                kind: ChildKind::Annotation,
            }
        }))
    }

    /// Notes a value of the newest conversation.
    fn add_value(&mut self, seq: Option<Seq>, chat: Chat, annotator: Option<Who>) {
        let conversation = self.model.conversations.len() - 1;
        self.model.conversations[conversation]
            .participants
            .extend(annotator);
        self.model.values.push(Value {
            conversation,
            seq,
            subjects: [chat.who].into_iter().chain(chat.about).collect(),
            annotator,
            ended_for: BTreeSet::new(),
            has_expired: false,
            may_be_gone: false,
            is_gone: false,
        });
    }

    async fn redact(&mut self, number: usize) -> Result<(), Violation> {
        let values = self.model.values.iter().enumerate();
        let stored =
            Vec::from_iter(values.filter_map(|(at, it)| Some((at, it.seq.filter(|_| !it.may_be_gone)?))));
        let Some(&(at, seq)) = number.checked_rem(stored.len()).map(|at| &stored[at]) else {
            return Ok(());
        };
        let value = &self.model.values[at];
        // Only a conversation's first message is annotated, and its annotation goes with it.
        let of_chat = |it: &Value| it.conversation == value.conversation;
        let is_first = self.model.values.iter().position(of_chat) == Some(at);
        let values = self.model.values.iter().enumerate();
        let reached = values.filter(|(index, it)| {
            *index == at || (is_first && of_chat(it) && it.annotator.is_some() && !it.is_gone)
        });
        let fates = Vec::from_iter(reached.map(|(index, it)| (index, self.model.fate_of_removal(it, None))));
        let Conversation { id, purpose, .. } = self.model.conversations[value.conversation];
        let redacted = self.attempt(move |calls| async move {
            let conversation = ConversationName::Id(id);
            let message = MessageRef::Seq(seq);
            let reason = RedactionReason::Other;
            let chat = &calls.services.chat;
            chat.redact(
                &calls.tenant,
                PLATFORM,
                &conversation,
                &message,
                &name(purpose),
                reason,
            )
            .await
        });
        let is_redacted = redacted.await?.is_some();
        let value = &self.model.values[at];
        ensure!(
            is_redacted || fates.iter().any(|(_, fate)| *fate != Fate::Goes),
            "the redaction of an unprotected value was refused: {value:?}"
        );
        for (index, fate) in fates {
            self.model.values[index].may_be_gone |= is_redacted && fate != Fate::Stays;
        }
        Ok(())
    }

    async fn close(&mut self, number: usize) -> Result<(), Violation> {
        let Some(at) = number.checked_rem(self.model.conversations.len()) else {
            return Ok(());
        };
        let Conversation { id, purpose, .. } = self.model.conversations[at];
        let closed = self.attempt(move |calls| async move {
            let conversation = ConversationName::Id(id);
            let chat = &calls.services.chat;
            chat.close_conversation(&calls.tenant, PLATFORM, &conversation, &name(purpose), None)
                .await
        });
        let is_closed = closed.await?.is_some();
        self.model.conversations[at].is_closed |= is_closed;
        Ok(())
    }

    /// Waits until all that must go is gone. Nothing else may go meanwhile.
    async fn check(&mut self) -> Result<(), Violation> {
        for attempt in 1..=POLL.1 {
            let fates = Vec::from_iter(self.model.values.iter().map(|it| self.model.fate(it)));
            let left = self.model.values.iter().filter(|it| !it.is_gone);
            let ids = BTreeSet::from_iter(left.map(|it| self.model.conversations[it.conversation].id));
            let stored = self
                .sequence
                .call(|calls| async move { calls.decryptable(ids).await })
                .await?;
            let mut is_settled = true;
            for (value, fate) in self.model.values.iter_mut().zip(fates) {
                value.may_be_gone |= fate != Fate::Stays;
                value.is_gone =
                    !stored.contains(&(self.model.conversations[value.conversation].id, value.seq));
                ensure!(
                    value.may_be_gone || !value.is_gone,
                    "a protected or undue value is lost: {value:?}"
                );
                if fate == Fate::Goes && !value.is_gone {
                    ensure!(attempt < POLL.1, "a value outlives its end: {value:?}");
                    is_settled = false;
                }
            }
            if is_settled {
                break;
            }
            sleep(POLL.0).await;
        }
        Ok(())
    }

    /// Releases every hold and lifts every restriction, after which all that is due must go.
    async fn end_every_protection(&mut self) -> Result<(), Violation> {
        let releases = vec![Op::Release(0); self.model.holds.len()];
        for op in releases.into_iter().chain((0..PEOPLE).map(Op::Lift)) {
            self.decide(op).await?;
            self.check().await?;
        }
        Ok(())
    }
}

impl Calls {
    async fn add_label(&self, id: ConversationId, chat: Chat) -> ApiResult<()> {
        let target = Target {
            tenant: &self.tenant,
            name: &ConversationName::Id(id),
            purpose: &name(chat.purpose),
        };
        let change = request!(desk::UpdateConversationRequest {
            add_labels: vec!["label".to_owned()]
        });
        self.services
            .desk
            .update_conversation(target, PLATFORM, &change)
            .await
            .map(drop)
    }

    /// Returns the values of conversations that are stored under keys in use.
    async fn decryptable(&self, ids: BTreeSet<ConversationId>) -> ApiResult<BTreeSet<Place>> {
        let records = self.services.rights.records();
        let is_usable = |refs: &KeyRefs| {
            let mut keys = refs.as_slice().iter();
            keys.all(|key| records.groups.is_in_use(key.kid).unwrap_or(false))
        };
        let barriers = ids
            .iter()
            .map(|id| async move { records.barriers(&details_name(id)).await });
        futures::future::try_join_all(barriers).await?;
        let mut places = BTreeSet::new();
        for id in ids {
            let labels = records
                .fetch_rows(&details_name(&id), None, limits::PAGE_MAX)
                .await?;
            places.extend(
                labels
                    .iter()
                    .any(|(_, row)| is_usable(&row.sealed.refs))
                    .then_some((id, None)),
            );
            let mut messages = SealedMessages::of(records.groups, id);
            while let Some(batch) = messages.next_batch().await? {
                let whole = batch.into_iter().filter(|it| it.keys.iter().all(is_usable));
                places.extend(whole.map(|it| (id, Some(it.seq))));
            }
        }
        Ok(places)
    }
}
