//! openraft's state machine, implemented on a [`Machine`] and a state engine.
//!
//! Entries are applied in batches. Each batch is one transaction, committed together with its position.
//! Effects and replies are published only afterwards, so that nothing is reported that a crash could still
//! undo.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use eunoe_core::{Effect, Machine, Txn};
use eunoe_types::{Fault, GroupId, LogPosition};
use futures::{FutureExt, Stream, StreamExt};
use openraft::storage::{ApplyResponder, EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend, Raft};
use tokio::time::Instant;

use super::{Builder, GroupState, SnapshotDir, Snapshots, StateObserver};
use crate::codec::{decode_applied, encode_applied};
use crate::types::{Entry, LogId, Reply, SnapshotMeta, StoredMembership, TypeConfig, position};
use crate::usage::UsageToken;
use crate::{Blocking, MessageStage, watch};

/// Maximum entries in a batch.
const BATCH_ENTRIES_MAX: usize = 256;
/// Maximum bytes of commands in a batch. The last command may exceed it. They are about fifty short messages, so that
/// a follower that applies late does not hold up a round.
const BATCH_BYTES_MAX: usize = 16 * 1024;

type Snapshot = openraft::alias::SnapshotOf<TypeConfig, SnapshotDir>;
type Item = (Entry, Option<ApplyResponder<TypeConfig>>);

/// The state machine of one group.
pub(crate) struct StateMachine {
    group: GroupId,
    machine: Arc<dyn Machine>,
    state: Arc<dyn GroupState>,
    observer: Arc<dyn StateObserver>,
    snapshots: Arc<Snapshots>,
    applied: watch::Sender<Option<LogPosition>>,
    members: StoredMembership,
    usage: UsageToken,
}

/// The result of applying a batch.
#[derive(Default)]
struct Outcome {
    last: Option<LogId>,
    members: Option<StoredMembership>,
    effects: Vec<Effect>,
    replies: Vec<Bytes>,
}

impl StateMachine {
    /// Creates the state machine and a watch on its applied position.
    pub(crate) fn new(
        group: GroupId,
        machine: Arc<dyn Machine>,
        state: Arc<dyn GroupState>,
        snapshots: Arc<Snapshots>,
        observer: Arc<dyn StateObserver>,
        usage: UsageToken,
    ) -> Result<(Self, watch::Receiver<Option<LogPosition>>), Fault> {
        let (last, members) = stored_position(&*state)?;
        let (applied, receiver) = watch::channel(last.as_ref().map(position));
        Ok((
            Self {
                group,
                machine,
                state,
                observer,
                snapshots,
                applied,
                members,
                usage,
            },
            receiver,
        ))
    }

    /// The last entry applied to the state.
    pub(crate) fn last_applied(&self) -> Result<Option<LogId>, Fault> {
        Ok(stored_position(&*self.state)?.0)
    }

    fn apply_batch(&mut self, batch: Vec<Item>) -> Result<(), Fault> {
        let (entries, responders): (Vec<Entry>, Vec<_>) = batch.into_iter().unzip();
        let mut outcome = Outcome::default();
        let started = Instant::now();
        self.state.commit(&mut |view| {
            outcome = Outcome::default();
            let mut txn = Txn::new(view);
            for entry in &entries {
                self.apply_entry(&mut txn, entry, &mut outcome)?;
            }
            let members = outcome.members.as_ref().unwrap_or(&self.members);
            let applied = encode_applied(outcome.last.as_ref(), members);
            Ok((txn.into_changes(), applied))
        })?;
        self.announce(outcome, responders, started);
        if !self.group.is_control() {
            MessageStage::Apply.record(started.elapsed());
        }
        Ok(())
    }

    fn apply_entry(&self, txn: &mut Txn<'_>, entry: &Entry, outcome: &mut Outcome) -> Result<(), Fault> {
        let mut reply = Bytes::new();
        match &entry.payload {
            EntryPayload::Blank => {}
            EntryPayload::Normal(command) => {
                let applied = self.machine.apply(txn, position(&entry.log_id), &command.0)?;
                outcome.effects.extend(applied.effects);
                reply = applied.reply.into();
            }
            EntryPayload::Membership(members) => {
                outcome.members = Some(StoredMembership::new(Some(entry.log_id), members.clone()));
            }
        }
        outcome.replies.push(reply);
        outcome.last = Some(entry.log_id);
        Ok(())
    }

    /// Publishes a committed batch to the observer, then to the position watchers, then to the proposers. The
    /// observer goes first, so that a reader that passes a barrier sees the observer's derived state up to
    /// date.
    fn announce(
        &mut self,
        outcome: Outcome,
        responders: Vec<Option<ApplyResponder<TypeConfig>>>,
        applied_from: Instant,
    ) {
        if let Some(members) = outcome.members {
            self.members = members;
        }
        if !outcome.effects.is_empty() {
            self.observer.applied(self.group, &outcome.effects);
        }
        self.applied.send_replace(outcome.last.as_ref().map(position));
        for (responder, bytes) in responders.into_iter().zip(outcome.replies) {
            if let Some(responder) = responder {
                responder.send(Reply { bytes, applied_from });
            }
        }
    }

    async fn replace(&mut self, meta: &SnapshotMeta, snapshot: SnapshotDir) -> Result<(), Fault> {
        let snapshots = Arc::clone(&self.snapshots);
        let mode = snapshots.blocking();
        let prepared = blocking(mode, move || snapshots.prepare_install(&snapshot)).await?;
        self.observer.replacing(self.group);
        let state = Arc::clone(&self.state);
        let (last, members) = blocking(mode, move || {
            state.replace(&prepared)?;
            stored_position(&*state)
        })
        .await?;
        if (&last, &members) != (&meta.last_log_id, &meta.last_membership) {
            return Err(Fault::broken("the snapshot's position differs from its metadata"));
        }
        self.members = members;
        self.observer.replaced(self.group);
        self.applied.send_replace(last.as_ref().map(position));
        Ok(())
    }

    fn builder(&self) -> Builder {
        Builder::new(
            Arc::clone(&self.state),
            Arc::clone(&self.snapshots),
            self.usage.clone(),
        )
    }
}

/// Returns the applied position and membership stored in a state.
pub(crate) fn stored_position(state: &dyn GroupState) -> Result<(Option<LogId>, StoredMembership), Fault> {
    match state.applied()? {
        Some(applied) => Ok(decode_applied(&applied)?),
        None => Ok((None, StoredMembership::default())),
    }
}

/// Runs a long blocking call and converts a panic into a fault.
pub(crate) async fn blocking<T: Send + 'static>(
    mode: Blocking,
    run: impl FnOnce() -> Result<T, Fault> + Send + 'static,
) -> Result<T, Fault> {
    match mode.run(run).await {
        Ok(result) => result,
        Err(panicked) => Err(Fault::broken(panicked.to_string())),
    }
}

/// Builds a batch from `first` and the entries that are ready, up to the batch limits.
async fn collect_batch<S>(first: Item, entries: &mut S) -> Result<Vec<Item>, io::Error>
where
    S: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin,
{
    let load = |(entry, responder): Item| entry.loaded().map(|entry| (entry, responder));
    let first = load(first)?;
    let mut bytes = first.0.command_bytes();
    let mut batch = vec![first];
    while batch.len() < BATCH_ENTRIES_MAX && bytes < BATCH_BYTES_MAX {
        let Some(Some(next)) = entries.next().now_or_never() else {
            break;
        };
        let next = load(next?)?;
        bytes += next.0.command_bytes();
        batch.push(next);
    }
    Ok(batch)
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = SnapshotDir;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        Ok(stored_position(&*self.state)?)
    }

    async fn apply<S>(&mut self, entries: S) -> Result<(), io::Error>
    where
        S: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        let mut entries = entries.fuse();
        while let Some(first) = entries.next().await {
            let batch = collect_batch(first?, &mut entries).await?;
            self.apply_batch(batch)?;
            // Yield, so that a long backlog does not starve other tasks.
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        self.builder()
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: SnapshotDir,
    ) -> Result<(), io::Error> {
        Ok(self.replace(meta, snapshot).await?)
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, io::Error> {
        Ok(self.snapshots.current().map(SnapshotDir::into_snapshot))
    }
}

pub(crate) type GroupRaft = Raft<TypeConfig, StateMachine>;
