//! A copy that is kept only from the feed of changes must equal a fresh read, whenever its keeper has caught up.
//!
//! Each tenant runs a sequence of the model of rights, with further messages, edits and redactions. One keeper makes
//! the default call, and catches up after every step. The other starts with the history, is stopped at random, and
//! sleeps while two weeks pass, all nodes restart and the data groups split. At one step, the tenant moves, and both
//! continue in the target too.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use eunoe_chat::messaging::{
    Change, ConversationName, EditInput, MaybeErased, MessageRef, MessageView, PageRequest, PageStart,
    PartContent, Since,
};
use eunoe_chat::wire;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::{ParticipantKind, RedactionReason};
use eunoe_node::replicas::operator;
use eunoe_proto::desk::{InboxFilter, ListInboxRequest, WatchChangesRequest};
use eunoe_types::{ConversationId, Seq, limits};
use futures::TryStreamExt as _;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use super::calls::{Calls, PLATFORM, erasure_id, message, name};
use super::ops::{self, Chat, Op, PEOPLE, Purpose, Step};
use super::sequence::{Sequence, Violation, verdict_of};
use super::{BATCH_MAX, LENGTH};
use crate::world::World;
use crate::world::disk::Crash;
use crate::world::faults::nemesis::MS;
use crate::world::run::{BOOTSTRAP_MAX, Options, on_own_thread};
use crate::world::settings::GROUPS_MAX;

const SEQUENCES: usize = 8;
/// Background work may change a conversation between the feed and the read. A lost change never appears.
const ATTEMPTS: (Duration, u32) = (Duration::from_millis(500), 8);
/// Less than the two weeks that pass.
const RETENTION_DAYS: u32 = 7;

/// Describes the readable messages.
type Messages = BTreeMap<(ConversationId, Seq), String>;

/// Runs the sequences of a seed.
///
/// # Errors
///
/// The first difference between a copy and a fresh read.
pub fn check(seed: u64, options: Options) -> Result<(), String> {
    let options = Options {
        wide: false,
        ..options
    };
    on_own_thread(seed, move || World::new(seed, options).check_mirrors())
}

impl World {
    fn check_mirrors(mut self) -> Result<(), String> {
        self.bootstrap();
        if !self.run_until(BOOTSTRAP_MAX, World::all_serve) {
            return Err("the realm did not bootstrap".to_owned());
        }
        self.create_table(true, 900)?;
        let inputs = (0..SEQUENCES).map(|_| (ops::sequence(&mut self.random, LENGTH), self.random.random()));
        let inputs = inputs.collect();
        let run = |sequence, (steps, seed): (Vec<Step>, u64)| async move {
            let mut run = Run::new(sequence, SmallRng::seed_from_u64(seed));
            let result = Box::pin(run.run(&steps)).await;
            result.map_err(|violation| format!("{violation}; after {:?}", &steps[..run.done]))
        };
        let results = self.run_with_pause(inputs, run, World::restart_and_split)?;
        results.into_iter().collect()
    }

    fn restart_and_split(&mut self) -> Result<(), String> {
        self.operate(0, "split the groups", |shared| async move {
            operator::split_groups(&shared, GROUPS_MAX).await.is_ok()
        })?;
        self.run_for(10_000 * MS);
        for node in 0..self.nodes.len() {
            self.crash(node, Crash::Killed);
            self.start(node);
        }
        self.await_step("all nodes serve again", BATCH_MAX, World::all_serve)?;
        self.run_for(10_000 * MS);
        Ok(())
    }
}

fn describe(message: &MessageView) -> String {
    let parts = message.parts.iter().map(|part| match &part.content {
        MaybeErased::Ok(PartContent::Text(text)) => text.as_str(),
        MaybeErased::Ok(_) => "data",
        MaybeErased::Erased => "erased",
    });
    format!(
        "{:?} by {:?}",
        Vec::from_iter(parts),
        message.author.subject.clone().ok()
    )
}

/// A back end that keeps a copy, as the SDKs' `changes()` does.
#[derive(Clone, Default)]
struct Keeper {
    /// Whether it makes the default call, instead of starting with the history.
    starts_now: bool,
    since: Option<Since>,
    position: String,
    positions: BTreeMap<ConversationId, String>,
    copy: Messages,
    /// The messages that were reported as new.
    announced: BTreeSet<(ConversationId, Seq)>,
    repeats: usize,
}

impl Keeper {
    /// Handles the feed until it has caught up, or for this many responses.
    async fn follow(&mut self, calls: &Calls, purpose: Purpose, responses: usize) -> ApiResult<()> {
        let request = WatchChangesRequest {
            purpose: name(purpose),
            position: self.position.clone(),
            relist: true,
            from_now: self.starts_now,
            ..Default::default()
        };
        let mut watch = calls
            .services
            .desk
            .watch_changes(&calls.tenant, PLATFORM, request)
            .await?;
        for _ in 0..responses {
            let Some(response) = watch.try_next().await? else {
                break;
            };
            if response.reset {
                self.positions.clear();
                self.copy.clear();
            }
            let handled = wire::optional_time("handled_time", response.handled_time)?;
            let wanted = wire::optional_time("since_time", response.since_time)?;
            self.since = wanted.map(|wanted| Since { wanted, handled });
            for changed in &response.conversations {
                let id = ConversationId(erasure_id(&changed.conversation_id).0);
                while Box::pin(self.read(calls, id, purpose)).await? {}
            }
            self.position = response.position;
            if response.caught_up {
                break;
            }
        }
        Ok(())
    }

    /// Applies one page of a conversation's changes, and returns whether more follow.
    async fn read(&mut self, calls: &Calls, id: ConversationId, purpose: Purpose) -> ApiResult<bool> {
        let position = self.positions.remove(&id).unwrap_or_default();
        let chat = &calls.services.chat;
        let page = chat
            .changes(&calls.tenant, PLATFORM, id, &name(purpose), &position, self.since)
            .await?;
        for change in page.changes {
            if let Change::Message(new) = &change {
                self.repeats += usize::from(!self.announced.insert((id, new.seq)));
            }
            match change {
                Change::Message(it) | Change::Edited(it) | Change::Restored(it) => {
                    self.copy.insert((id, it.seq), describe(&it));
                }
                Change::Removed(seq) => drop(self.copy.remove(&(id, seq))),
                Change::RemovedAll => self.copy.retain(|(of, _), _| *of != id),
            }
        }
        self.positions
            .extend(page.position.map(|position| (id, position)));
        Ok(page.has_more)
    }
}

impl Calls {
    /// Returns the conversations that may be read for a purpose, from the inbox, which does not depend on the feed.
    async fn conversation_ids(&self, purpose: Purpose) -> ApiResult<Vec<ConversationId>> {
        let request = ListInboxRequest {
            filter: Some(InboxFilter {
                purpose: name(purpose),
                ..Default::default()
            }),
            page_size: 100,
            ..Default::default()
        };
        let page = self
            .services
            .desk
            .list_inbox(&self.tenant, PLATFORM, request)
            .await?;
        Ok(page.entries.iter().map(|entry| entry.conversation.id).collect())
    }

    async fn fresh_read(&self, purpose: Purpose) -> ApiResult<Messages> {
        let mut messages = Messages::new();
        for id in self.conversation_ids(purpose).await? {
            let request = PageRequest {
                only: Vec::new(),
                view: None,
                backward: false,
                start: PageStart::End,
                size: limits::PAGE_MAX,
            };
            let chat = ConversationName::Id(id);
            let purpose = name(purpose);
            let page = verdict_of(
                self.services
                    .chat
                    .messages(&self.tenant, PLATFORM, &chat, &purpose, request)
                    .await,
            )?;
            let readable = page
                .into_iter()
                .flat_map(|page| page.messages)
                .filter(MessageView::is_readable);
            messages.extend(readable.map(|message| ((id, message.seq), describe(&message))));
        }
        Ok(messages)
    }

    /// Appends, edits or redacts a message that the model of rights does not know. Many of these calls are refused.
    async fn meddle(&self, mut random: SmallRng) -> ApiResult<()> {
        let ids = self.conversation_ids(Purpose::Support).await?;
        let Some(&id) = ids.get(random.random_range(0..ids.len().max(1))) else {
            return Ok(());
        };
        let person = random.random_range(0..PEOPLE);
        let chat = Chat {
            about: random.random::<bool>().then_some(person),
            ..Chat::of(
                random.random_range(0..PEOPLE),
                Purpose::ALL[random.random_range(0..3)],
                true,
            )
        };
        let kind = [ParticipantKind::Visitor, ParticipantKind::Agent][random.random_range(0..2)];
        let input = message(id, chat, kind, &format!("extra-{}", random.random::<u16>()));
        let service = &self.services.chat;
        let conversation = ConversationName::Id(id);
        let target = MessageRef::Seq(Seq(random.random_range(1..4)));
        let purpose = name(chat.purpose);
        match random.random_range(0..5) {
            0 => {
                let reason = RedactionReason::Other;
                drop(
                    Box::pin(service.redact(
                        &self.tenant,
                        PLATFORM,
                        &conversation,
                        &target,
                        &purpose,
                        reason,
                    ))
                    .await,
                );
            }
            1 | 2 => {
                let edit = EditInput {
                    request_id: None,
                    author: input.author,
                    parts: input.parts,
                    drops_about: random.random(),
                    expected_edits: None,
                };
                drop(
                    Box::pin(service.edit(&self.tenant, PLATFORM, &conversation, &target, &purpose, &edit))
                        .await,
                );
            }
            _ => drop(Box::pin(service.append(&self.tenant, input)).await),
        }
        Ok(())
    }
}

struct Run {
    sequence: Sequence,
    random: SmallRng,
    purpose: Purpose,
    eager: Keeper,
    sleepy: Keeper,
    /// The number of steps that have started.
    done: usize,
}

impl Run {
    fn new(sequence: Sequence, mut random: SmallRng) -> Self {
        Self {
            sequence,
            purpose: [Purpose::Support, Purpose::ALL[random.random_range(0..3)]][random.random_range(0..2)],
            random,
            eager: Keeper {
                starts_now: true,
                ..Keeper::default()
            },
            sleepy: Keeper::default(),
            done: 0,
        }
    }

    async fn run(&mut self, steps: &[Step]) -> Result<(), Violation> {
        let days = self.random.random::<bool>().then_some(RETENTION_DAYS);
        self.sequence
            .call(move |calls| async move {
                calls.put_policy("A purpose").await?;
                calls.put_retention(days).await
            })
            .await?;
        self.eager = self.followed(self.eager.clone(), usize::MAX).await?;
        let move_at = self.random.random_range(1..=steps.len());
        for step in steps {
            self.done += 1;
            if matches!(step.1, Op::Days) {
                self.sequence.days.0 = None;
                self.sequence.days.1.cancelled().await;
            }
            // The model of rights only chooses the arguments here. It does not know the further messages, so its verdict
            // may be wrong.
            let _verdict = Box::pin(self.sequence.step(*step)).await;
            if self.done > PEOPLE {
                let random = SmallRng::seed_from_u64(self.random.random());
                self.sequence
                    .call(move |calls| async move { calls.meddle(random).await })
                    .await?;
            }
            if self.done == move_at {
                Box::pin(self.follow_move()).await?;
            }
            self.eager = self.compared(self.eager.clone()).await?;
            if self.random.random_ratio(1, 8) {
                self.sleepy = self.followed(self.sleepy.clone(), 1).await?;
            }
        }
        self.compared(self.sleepy.clone()).await.map(drop)
    }

    /// Moves the tenant, and lets copies of both keepers continue in the target. The source then serves again.
    async fn follow_move(&mut self) -> Result<(), Violation> {
        let Ok((target, _)) = self.sequence.copy_by_move().await? else {
            return Ok(());
        };
        let source = std::mem::replace(&mut self.sequence.tenant, target);
        let after_move = |violation| format!("after a move, {violation}");
        self.compared(self.sleepy.clone()).await.map_err(after_move)?;
        self.compared(self.eager.clone()).await.map_err(after_move)?;
        self.sequence.tenant = source;
        Ok(())
    }

    async fn followed(&mut self, mut keeper: Keeper, responses: usize) -> Result<Keeper, Violation> {
        let purpose = self.purpose;
        let follow = move |calls| async move {
            Box::pin(keeper.follow(&calls, purpose, responses))
                .await
                .map(|()| keeper)
        };
        self.sequence.call(follow).await
    }

    /// Returns a keeper that has caught up, and whose copy equals a fresh read.
    async fn compared(&mut self, mut keeper: Keeper) -> Result<Keeper, Violation> {
        let purpose = self.purpose;
        let mut fresh = Messages::new();
        for _ in 0..ATTEMPTS.1 {
            keeper = self.followed(keeper, usize::MAX).await?;
            fresh = self
                .sequence
                .call(move |calls| async move { calls.fresh_read(purpose).await })
                .await?;
            if keeper.repeats > 0 {
                return Err("a message was reported as new twice".to_owned());
            }
            if keeper.copy == fresh {
                return Ok(keeper);
            }
            tokio::time::sleep(ATTEMPTS.0).await;
        }
        let only = |own: &Messages, other: &Messages| {
            let differing = own.iter().filter(|(key, text)| other.get(key) != Some(text));
            format!("{:?}", Vec::from_iter(differing))
        };
        Err(format!(
            "for {purpose:?}, the copy wrongly has {}, and lacks {}",
            only(&keeper.copy, &fresh),
            only(&fresh, &keeper.copy)
        ))
    }
}
