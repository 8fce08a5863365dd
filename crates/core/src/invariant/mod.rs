//! Invariants of a group's state, defined once for tests, the offline check and running nodes.
//!
//! Each invariant is checked row by row with a few related lookups, so a check can stop after any row and
//! resume later on a newer state. Results name an invariant and never a row, so they are safe to log and
//! count.

pub(crate) mod checks;
mod digest;
pub(crate) mod pass;

use std::fmt;

pub use checks::Pass;
pub use digest::digest;
pub use pass::Progress;

/// An invariant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Invariant {
    /// Every row belongs to a table of its group and decodes.
    RowsDecode,
    /// Every conversation has a head, and every head a conversation.
    ConversationHasHead,
    /// Messages are numbered from 1 to the head's last one, without gaps.
    MessagesWithoutGap,
    /// Times never decrease from creation to the last message, whose time equals the head's.
    TimesRise,
    /// Every message is indexed by its id, and every indexed id points to its message.
    MessageIdsIndexed,
    /// The authors and key sets of messages exist in the conversation.
    NumbersInRange,
    /// Participants are numbered from 0 to the head's count, and each is indexed by kid.
    ParticipantsNumbered,
    /// Key sets are numbered from 0 to the head's count.
    KeySetsNumbered,
    /// A closed conversation is indexed by closing time until its key is erased.
    ClosedListed,
    /// The activity index lists each conversation where its listing states, and nowhere else.
    ActivityListed,
    /// Ciphertext of a purged key remains only in the conversation that is being purged, and no more is
    /// added.
    ErasedIsPurged,
    /// Every edit and attachment that still has ciphertext is indexed by its key set.
    OutOfOrderUsesListed,
    /// A changed message is listed once, under its latest revision number, and every edit row matches its
    /// message.
    RevisionsListed,
    /// An attachment has all its chunks, and is either linked by one message or listed as an upload.
    AttachmentsWhole,
    /// Genesis created the epoch, cluster version and placement policy, and only staged pages precede it.
    GenesisWhole,
    /// A node is stored under its id, and only an admitted node can be suspended.
    NodesStored,
    /// The epoch and attempt numbers are consistent.
    EpochNumbers,
    /// A pending epoch has a list of fenced keys, and exactly its pages are frozen or staged.
    EpochUnderPreparation,
    /// Rows of leaf pages belong to a generation that is current, pending, or waiting to be swept.
    PageGenerations,
    /// A key's parent exists and links to it. Under an inactive key, the only active keys are those still to
    /// be fenced.
    KeyParents,
    /// A fenced key is in the fence list and belongs to an unfinished erasure. An erased key has neither.
    KeyStates,
    /// Retention rules have versions without gaps, and a bucket's key is listed until it is erased.
    BucketsListed,
    /// Erased keys are numbered from 1, and erasures that wait to be purged are listed.
    ErasedListed,
    /// A tenant's erasures are numbered from 0, and each is listed once.
    ErasuresListed,
    /// An erasure's counts and times match its state.
    ErasureStates,
    /// Every root's sharing is valid, enough holders store the current root, and an attempt in progress has a
    /// root.
    RootsShared,
    /// For destroyed keys, too few shares remain and no process has a root in memory.
    DestroyedByAll,
    /// Every recipient of a root is a node and is recorded as a holder.
    HoldersKnown,
    /// The transparency log has no gaps, and its frontier matches its leaves.
    TransparencyLog,
    /// A record is encrypted under its owner's key, and is indexed by exactly the keys that delete it.
    RecordsIndexed,
    /// A pinned key is active and is listed under its legal hold, and a hold pins its target.
    PinsKept,
    /// Each reply and annotation is listed under its parent, which precedes it, and nothing else is listed.
    ChildrenListed,
}

impl Invariant {
    /// All invariants.
    pub const ALL: &[Invariant] = &[
        Self::RowsDecode,
        Self::ConversationHasHead,
        Self::MessagesWithoutGap,
        Self::TimesRise,
        Self::MessageIdsIndexed,
        Self::NumbersInRange,
        Self::ParticipantsNumbered,
        Self::KeySetsNumbered,
        Self::ClosedListed,
        Self::ActivityListed,
        Self::ErasedIsPurged,
        Self::OutOfOrderUsesListed,
        Self::RevisionsListed,
        Self::AttachmentsWhole,
        Self::GenesisWhole,
        Self::NodesStored,
        Self::EpochNumbers,
        Self::EpochUnderPreparation,
        Self::PageGenerations,
        Self::KeyParents,
        Self::KeyStates,
        Self::BucketsListed,
        Self::ErasedListed,
        Self::ErasuresListed,
        Self::ErasureStates,
        Self::RootsShared,
        Self::DestroyedByAll,
        Self::HoldersKnown,
        Self::TransparencyLog,
        Self::RecordsIndexed,
        Self::PinsKept,
        Self::ChildrenListed,
    ];

    /// Returns the stable name used in metrics, logs and reports.
    pub fn name(self) -> &'static str {
        match self {
            Self::RowsDecode => "rows_decode",
            Self::ConversationHasHead => "conversation_has_head",
            Self::MessagesWithoutGap => "messages_without_gap",
            Self::TimesRise => "times_rise",
            Self::MessageIdsIndexed => "message_ids_lead",
            Self::NumbersInRange => "numbers_in_range",
            Self::ParticipantsNumbered => "participants_numbered",
            Self::KeySetsNumbered => "key_sets_numbered",
            Self::ClosedListed => "closed_listed",
            Self::ChildrenListed => "children_listed",
            Self::ActivityListed => "activity_listed",
            Self::ErasedIsPurged => "dead_is_removed",
            Self::OutOfOrderUsesListed => "later_uses_listed",
            Self::RevisionsListed => "revisions_listed",
            Self::AttachmentsWhole => "attachments_whole",
            Self::GenesisWhole => "genesis_whole",
            Self::NodesStored => "nodes_filed",
            Self::EpochNumbers => "epoch_numbers",
            Self::EpochUnderPreparation => "epoch_under_preparation",
            Self::PageGenerations => "page_generations",
            Self::KeyParents => "key_parents",
            Self::KeyStates => "key_states",
            Self::BucketsListed => "buckets_listed",
            Self::ErasedListed => "dead_listed",
            Self::ErasuresListed => "erasures_listed",
            Self::ErasureStates => "erasure_ladder",
            Self::RootsShared => "roots_shared",
            Self::DestroyedByAll => "destroyed_by_all",
            Self::HoldersKnown => "holders_known",
            Self::TransparencyLog => "transparency_log",
            Self::RecordsIndexed => "records_indexed",
            Self::PinsKept => "pins_kept",
        }
    }
}

impl fmt::Display for Invariant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
