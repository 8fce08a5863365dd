//! Counts the events that occurred, because a run that hit no fault proves nothing about faults.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

macro_rules! events {
    ($($(#[$doc:meta])* $name:ident $word:literal;)*) => {
        /// An event in a simulation.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Event {
            $($(#[$doc])* $name,)*
        }

        impl Event {
            /// All events.
            pub const ALL: &[Event] = &[$(Event::$name),*];

            fn word(self) -> &'static str {
                match self {
                    $(Event::$name => $word,)*
                }
            }
        }
    };
}

events! {
    /// A node's links were cut in both directions.
    NodeCutOff "a node cut off";
    /// A link was cut in one direction.
    OneWayCut "a link cut one way";
    /// The other nodes served while a leader could call them but could not be called.
    Uncallable "a majority that served while a leader could not be called";
    /// The same, after all nodes were restarted.
    UncallableAfterRestart "a majority that served after a restart with one node that could not be called";
    /// The cluster was partitioned in two.
    Partition "a partition";
    /// Links were clogged one by one and reopened in a different order.
    Swizzle "links clogged and reopened in a different order";
    /// A packet was lost.
    PacketLost "packets lost";
    /// A packet was delayed and overtaken.
    PacketDelayed "packets delayed and overtaken";
    /// A process was killed, and its writes survived.
    ProcessKilled "a process killed";
    /// A machine lost power, and with it any unsynced writes.
    PowerLost "a power loss on one machine";
    /// A power loss dropped writes.
    WritesLost "unsynced writes lost";
    /// All machines lost power simultaneously.
    AllPowerLost "a power loss on all machines";
    /// A process was paused.
    ProcessPaused "a process paused";
    /// A process was paused for longer than its lease.
    PausedBeyondLease "a process paused for longer than its lease";
    /// The wall clock jumped.
    TimeJumped "a wall-clock jump";
    /// The wall clock jumped by up to a day.
    DayJumped "a wall-clock jump of up to a day";
    /// A disk was slow.
    DiskSlow "a slow disk";
    /// A sync failed.
    SyncFailed "a failed sync";
    /// State commits failed.
    CommitFailed "failed commits";
    /// Disk reads failed.
    ReadFailed "failed reads";
    /// A state flush failed.
    FlushFailed "failed flushes";
    /// A vault did not respond.
    VaultFailed "a failed vault";
    /// A vault lost its share of the current root.
    ShareLost "a lost share of the current root";
    /// A new root took effect without an erasure, because its holders changed or one lost its share.
    Reshared "the root reshared without an erasure";
    /// A root took effect with a deferred share for a holder that was away.
    ShareDeferred "a share deferred for an absent holder";
    /// The same holder was away for two successive roots.
    AwayForSeveralRoots "a holder away for several re-keys";
    /// Different holders were away for two successive roots.
    AwayInTurn "holders away in turn";
    /// A holder responded to the leader of a re-key, and crashed before it stored its share.
    CrashedBeforeStoring "a holder that crashed before it stored its share";
    /// A holder returned as a second node was lost and the third restarted, and the two survivors served.
    SecondNodeLost "a returning holder that served without a second node";
    /// The same for a holder that was suspended and readmitted.
    SuspendedHolderNeeded "a readmitted holder that served without a second node";
    /// An erasure was destroyed while a holder was unresponsive.
    DestroyedByThreshold "an erasure destroyed by a threshold of holders";
    /// A node faulted and shut down.
    NodeFaulted "a node that faulted and shut down";
    /// A node was added.
    NodeAdded "a node added";
    /// A node was removed.
    NodeRemoved "a node removed";
    /// A leader was asked to transfer leadership.
    LeaderMoved "a leadership transfer requested";
    /// A group's leader changed.
    LeaderChanged "a leader change";
    /// A snapshot was installed on another node.
    SnapshotSent "a snapshot sent and installed";
    /// An erasure was fenced.
    Fenced "an erasure fenced";
    /// An erasure was re-keyed.
    Rekeyed "an erasure re-keyed";
    /// An erasure was destroyed on all nodes.
    Destroyed "an erasure destroyed in full";
    /// An erasure was cancelled.
    Cancelled "an erasure cancelled";
    /// A client tried to cancel an erasure while the epoch switch that destroys it was in progress.
    LateCancellation "a cancellation racing an epoch switch";
    /// An erasure could not be cancelled, because it was already destroyed or its parent was being erased.
    TooLate "a cancellation that came too late";
    /// A message was edited.
    Edited "a message edited";
    /// A message was redacted.
    Redacted "a message redacted";
    /// A message was sent with a file.
    Attached "a message with a file";
    /// A file was read.
    FileRead "a file read";
    /// A file was unreadable because its message was erased, redacted or edited.
    FileGone "a file removed with its message";
    /// An operator set a retention rule.
    RuleSet "a retention rule set";
    /// One node's clock jumped ahead by more than the retention period.
    OneClockAhead "one clock ahead by many days";
    /// All clocks jumped by more than the retention period, unconfirmed, and later jumped back.
    AllClocksWrong "all clocks wrong by many days";
    /// Expired data became unreadable after all clocks had passed its retention period.
    Expired "a day and a closed conversation expired by retention rules";
    /// During fault injection, a node attested that it had purged the ciphertext of erased keys from its
    /// files.
    FilesPurged "files purged during fault injection";
    /// The nodes were searched for ciphertext of erased keys after all had attested their purge.
    Purged "all engines searched for erased ciphertext";
    /// A person consented.
    Consented "a consent recorded";
    /// A consent was withdrawn.
    Withdrawn "a consent withdrawn";
    /// A read was refused because its purpose had ended.
    RefusedAfterWithdrawal "a read refused after a withdrawal";
    /// The key of a withdrawn consent was erased.
    PurposeKeyErased "a withdrawn purpose key erased";
    /// A person was restricted.
    Restricted "a person restricted";
    /// A read was refused because the person was restricted.
    RefusedWhileRestricted "a read refused under a restriction";
    /// A restriction was lifted.
    Lifted "a restriction lifted";
    /// A legal hold was placed.
    HoldPlaced "a legal hold placed";
    /// A legal hold deferred an erasure.
    ErasureDeferred "an erasure deferred by a hold";
    /// Held content was read after its erasure was requested.
    HeldRead "held content read after a request to erase it";
    /// A legal hold was released.
    HoldReleased "a legal hold released";
    /// A deferred erasure erased its keys after the release.
    ErasedAfterRelease "a deferred erasure completed after the release";
    /// A message was appended with its original time.
    Backdated "a message with its original time";
    /// An acknowledged conversation was in an inbox.
    InInbox "a conversation listed in an inbox";
    /// A search found an acknowledged message.
    Found "a message found by a search";
    /// A visitor read a conversation that has a private note, without seeing it.
    NoteHidden "a note hidden from a visitor";
    /// An agent who had handed a conversation over could not read it.
    HandedOver "a read refused after a handover";
    /// A participant who was removed could not read.
    RemovedRefused "a read refused after a removal";
    /// A conversation was listed under its label.
    Labelled "a conversation listed under its label";
    /// A reopened conversation accepted a message.
    Reopened "a message in a reopened conversation";
    /// A page of roots had the count of replies and the annotation that its reader may see.
    ThreadRead "a root read with its replies and annotation";
    /// An annotation was taken back in a closed conversation.
    TakenBack "an annotation taken back after closing";
    /// An erased conversation was missing from an inbox or a search.
    ErasedFromDesk "an erased conversation left out of an inbox or a search";
    /// A served read has no entry in the access ledger.
    ReadInGap "a read without an entry";
    /// A search with the index returned what a scan does.
    SearchCompared "a search that equals a scan";
    /// A node's search index had hashes of a person's words.
    SearchIndexed "a person's words in a search index";
    /// A node's search index had none after that person's erasure was DESTROYED.
    SearchForgot "a search index without an erased person's words";
    /// The search workload cancelled an erasure.
    SearchReinstated "a search after a cancelled erasure";
    /// A tail reported an edit or a redaction.
    ChangeReported "a tail that reported an edit or a redaction";
    /// A tail was reset by an erasure.
    TailReset "a tail reset by an erasure";
    /// A node refused a call because it had no keys or no lease.
    WithoutKeys "a call refused for lack of keys or a lease";
    /// A call was retried after an unknown outcome.
    Retried "a call retried with its request id";
    /// A retry was answered with the original result.
    Replay "a retry answered with the original result";
    /// A read returned an erased message at its position.
    ErasedShown "an erased message returned at its position";
    /// An operator started to move a replica. This and the following events need moves.
    MoveRequested "a move requested";
    /// An operator drained a node, or cancelled that.
    DrainChanged "a drain started or cancelled";
    /// A replica arrived on a node that had not had its group.
    ReplicaMoved "a replica moved";
    /// A replica arrived on a node that had deleted its group.
    ReplicaReturned "a replica moved back";
    /// All disks were searched for ciphertext that had just become PURGED.
    PurgedWithMoves "a purge checked while groups move";
    /// An operator asked for a split. It needs splits.
    SplitRequested "a split requested";
}

/// Counts events. Clones share the counts.
#[derive(Clone, Default)]
pub struct Coverage(Arc<Mutex<BTreeMap<Event, u64>>>);

impl Coverage {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<Event, u64>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts one occurrence.
    pub fn count(&self, event: Event) {
        *self.lock().entry(event).or_default() += 1;
    }

    /// How often the event occurred.
    pub fn times(&self, event: Event) -> u64 {
        self.lock().get(&event).copied().unwrap_or_default()
    }

    /// Adds the counts of `other`.
    pub fn add(&self, other: &Coverage) {
        let other = other.lock().clone();
        let mut own = self.lock();
        for (event, times) in other {
            *own.entry(event).or_default() += times;
        }
    }

    /// The events that never occurred: with moves those that need moves, and otherwise the others.
    pub fn missing(&self, moves: bool, splits: bool) -> Vec<Event> {
        Event::ALL
            .iter()
            .copied()
            .filter(|event| self.times(*event) == 0 && (*event >= Event::MoveRequested) == moves)
            // Only runs with the access workload have it.
            .filter(|event| *event != Event::ReadInGap)
            .filter(|event| splits || *event != Event::SplitRequested)
            .collect()
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.word())
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for event in Event::ALL {
            writeln!(f, "{:>10}  {event}", self.times(*event))?;
        }
        Ok(())
    }
}
