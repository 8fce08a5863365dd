//! Erasure and epoch rows.

use eunoe_evidence::Grade;
use eunoe_types::{DecodeError, ErasureId, Kid, RequesterMac, TimeMs, limits};

use super::command::RequestErasure;
use crate::control::row::KeyStateRow;
use crate::encoding::{List, fields, row, variants};
use crate::table;

/// The state of an erasure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErasureState {
    /// Waiting for a second person.
    Requested,
    /// Recorded, but kept from starting. It has a [`Deferral`](super::deferral::Deferral), and no number yet.
    Deferred,
    /// The data is unreadable, but the keys still exist.
    Fenced,
    /// The current root cannot unwrap the keys.
    Rekeyed {
        /// The last epoch whose root could unwrap them.
        epoch: u64,
        /// Time on the clock of the switch's proposer.
        time: TimeMs,
    },
    /// No root that could unwrap the keys can be reconstructed: too few shares remain, and no process has one
    /// in memory.
    Destroyed {
        /// The last epoch whose root could unwrap one of the keys.
        epoch: u64,
        /// When the erasure became REKEYED.
        rekeyed: TimeMs,
        /// When the destruction was first known.
        time: TimeMs,
        /// When every node that ever held a share or a root had attested that it holds none from that time,
        /// or evidence had been recorded for it. `None` until then.
        full: Option<TimeMs>,
        /// The evidence that supports the destruction, as stated in receipts.
        grade: Grade,
    },
    /// Cancelled, but some keys are still fenced.
    Cancelling {
        /// Time on the proposer's clock.
        time: TimeMs,
    },
    /// Cancelled. Every key that it fenced is active again or belongs to a later erasure.
    Cancelled {
        /// Time on the proposer's clock.
        time: TimeMs,
    },
}

variants! {
    ErasureState {
        1 => Requested,
        2 => Fenced,
        3 => Rekeyed { epoch, time },
        4 => Destroyed { epoch, rekeyed, time, full, grade },
        5 => Cancelling { time },
        6 => Cancelled { time },
        7 => Deferred,
    }
}

variants! {
    Grade {
        1 => Evidence,
        2 => Threshold,
        3 => Full,
    }
}

/// What an erasure with fenced keys is waiting for. The discriminants are part of the on-disk format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Waiting for the next re-key.
    Due = 0,
    /// Waiting for its hold to end.
    Held = 1,
    /// Waiting for its keys to be reinstated.
    Reinstating = 2,
}

/// The most recently reinstated keys, and the reinstatement count.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReinstatedRow {
    /// Number of commands that have reinstated keys.
    pub number: u64,
    /// The keys reinstated by the last such command.
    pub kids: Vec<Kid>,
}

row! { ReinstatedRow { number, kids: List(limits::EXPAND_KEYS_MAX + 1) } }

/// An erasure. No field reveals the target's name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ErasureRow {
    /// Sequence number among the tenant's erasures.
    pub number: u64,
    /// Kind of the target's key, as numbered by the crypto crate.
    pub kind: u8,
    /// The current state.
    pub state: ErasureState,
    /// The reason, as numbered in the API.
    pub reason: u8,
    /// Whether to re-key without waiting for the regular period.
    pub urgent: bool,
    /// The hold: seconds after the fence during which no re-key erases the keys.
    pub hold_s: u32,
    /// The target's key.
    pub target: Kid,
    /// The tenant's key.
    pub tenant: Kid,
    /// MAC of the first requester. Its key is erased with the target, after which guessed names cannot be
    /// tested against it.
    pub requester: RequesterMac,
    /// Public commitment to the target.
    pub commit: [u8; 32],
    /// Time of the request, on the proposer's clock.
    pub requested: TimeMs,
    /// Time and Raft log index of the fence. The index is 0 until the erasure is fenced.
    pub fenced: (TimeMs, u64),
    /// Number of keys that it fenced.
    pub keys: u64,
    /// Number of those keys that the current root can still unwrap.
    pub left: u64,
    /// Number of fenced keys whose children are not fenced yet.
    pub expanding: u64,
    /// Sequence number of the last erased key that may belong to this erasure; 0 until it is REKEYED.
    pub last_erased: u64,
    /// When all admitted nodes had attested that their files are purged of its data. `None` until then.
    pub purged: Option<TimeMs>,
}

row! {
    ErasureRow {
        number,
        kind,
        state,
        reason,
        urgent,
        hold_s,
        target,
        tenant,
        requester,
        commit,
        requested,
        fenced,
        keys,
        left,
        expanding,
        last_erased,
        purged,
    }
}

/// The state of the current epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EpochRow {
    /// Number of the current epoch.
    pub epoch: u64,
    /// The attempt that generated its root.
    pub attempt: u64,
    /// Public commitment to its root.
    pub root_commit: [u8; 32],
    /// The last re-key attempt since genesis. Also the generation of the pages that this attempt creates.
    pub last_attempt: u32,
    /// The pending epoch, if a re-key is in progress.
    pub pending: Option<PendingEpoch>,
}

row! { EpochRow { epoch, attempt, root_commit, last_attempt, pending } }

/// The next epoch, which attempt `last_attempt` is preparing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PendingEpoch {
    /// Number of staged chunks.
    pub chunks: u32,
    /// Digest over the staged chunks.
    pub digest: [u8; 32],
}

fields! { PendingEpoch { chunks, digest } }

/// The keys that the pending epoch erases and the pages that it replaces.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingRow {
    /// Keys to erase.
    pub keys: Vec<Kid>,
    /// Leaf pages to replace, as tree and index.
    pub pages: Vec<(u8, u32)>,
}

row! {
    PendingRow {
        keys: List(limits::EPOCH_ERASURES_MAX),
        pages: List(2 * limits::EPOCH_ERASURES_MAX),
    }
}

impl ErasureState {
    /// Returns the time of cancellation, if the erasure was cancelled.
    pub fn cancelled(&self) -> Option<TimeMs> {
        match self {
            Self::Cancelling { time, .. } | Self::Cancelled { time, .. } => Some(*time),
            Self::Requested
            | Self::Deferred
            | Self::Fenced
            | Self::Rekeyed { .. }
            | Self::Destroyed { .. } => None,
        }
    }
}

impl ErasureRow {
    /// Returns the row of a request that has fenced nothing.
    pub(super) fn new(request: &RequestErasure, target: &KeyStateRow, state: ErasureState) -> Self {
        Self {
            number: 0,
            kind: target.kind,
            state,
            reason: request.reason,
            urgent: request.urgent,
            hold_s: request.hold_s,
            target: request.target,
            tenant: request.tenant,
            requester: request.requester,
            commit: target.commit,
            requested: request.time,
            fenced: (TimeMs(0), 0),
            keys: 0,
            left: 0,
            expanding: 0,
            last_erased: 0,
            purged: None,
        }
    }

    pub(crate) fn key(id: &ErasureId) -> Vec<u8> {
        table::key(table::ERASURE, &[id.as_bytes()])
    }

    /// Whether it has ever fenced its target.
    pub fn has_started(&self) -> bool {
        self.fenced.1 > 0
    }

    /// Returns the stage. Meaningful only while the erasure has fenced keys.
    pub(crate) fn stage(&self) -> Stage {
        if matches!(self.state, ErasureState::Cancelling { .. }) {
            return Stage::Reinstating;
        }
        if self.hold_s > 0 { Stage::Held } else { Stage::Due }
    }

    /// Row key under which the erasure is listed while it has fenced keys.
    pub(crate) fn in_progress_key(&self, id: &ErasureId) -> Vec<u8> {
        in_progress_key(self.stage(), self.fenced.1, id)
    }

    /// Whether the current root can unwrap none of its keys.
    pub(crate) fn is_rekeyed(&self) -> bool {
        self.left == 0 && self.expanding == 0
    }
}

impl EpochRow {
    /// Returns the pending epoch and its attempt, if any.
    pub fn preparing(&self) -> Option<(u64, u32)> {
        self.pending.map(|_| (self.epoch + 1, self.last_attempt))
    }

    pub(crate) fn key() -> Vec<u8> {
        table::key(table::EPOCH, &[])
    }
}

impl PendingRow {
    pub(crate) fn key() -> Vec<u8> {
        table::key(table::PENDING, &[])
    }
}

impl ReinstatedRow {
    pub(crate) fn key() -> Vec<u8> {
        table::key(table::REINSTATED, &[])
    }
}

/// Row key that links `child` to `parent`, with which it is erased.
pub(crate) fn child_key(parent: &Kid, child: &Kid) -> Vec<u8> {
    [&children_prefix(parent), &child.as_bytes()[..]].concat()
}

/// Row key prefix of a key's children.
pub(crate) fn children_prefix(parent: &Kid) -> Vec<u8> {
    table::key(table::KEY_CHILD, &[parent.as_bytes()])
}

/// Extracts the kid at the end of a row key.
pub(crate) fn kid_of(key: &[u8]) -> Result<Kid, DecodeError> {
    key.last_chunk::<16>()
        .map(|tail| Kid(*tail))
        .ok_or(DecodeError::Truncated)
}

pub(crate) fn fenced_key(index: u64, kid: &Kid) -> Vec<u8> {
    table::key(table::FENCED, &[&index.to_be_bytes(), kid.as_bytes()])
}

pub(crate) fn erasure_of_key(tenant: &Kid, number: u64) -> Vec<u8> {
    table::key(table::ERASURE_OF, &[tenant.as_bytes(), &number.to_be_bytes()])
}

pub(crate) fn frozen_key(tree: u8, page: u32) -> Vec<u8> {
    table::key(table::FROZEN, &[&[tree], &page.to_be_bytes()])
}

pub(crate) fn sweep_key(tree: u8, page: u32, generation: u32) -> Vec<u8> {
    table::key(
        table::SWEEP,
        &[&[tree], &page.to_be_bytes(), &generation.to_be_bytes()],
    )
}

pub(crate) fn expand_key(erasure: &ErasureId, parent: &Kid) -> Vec<u8> {
    table::key(table::EXPAND, &[erasure.as_bytes(), parent.as_bytes()])
}

pub(crate) fn rekeyed_key(epoch: u64, erasure: &ErasureId) -> Vec<u8> {
    table::key(table::REKEYED, &[&epoch.to_be_bytes(), erasure.as_bytes()])
}

pub(crate) fn destroyed_key(epoch: u64, erasure: &ErasureId) -> Vec<u8> {
    table::key(table::DESTROYED, &[&epoch.to_be_bytes(), erasure.as_bytes()])
}

pub(crate) fn key_of_erasure(erasure: &ErasureId, kid: &Kid) -> Vec<u8> {
    [&keys_of_erasure_prefix(erasure), &kid.as_bytes()[..]].concat()
}

/// Row key prefix of the keys that an erasure fenced.
pub(super) fn keys_of_erasure_prefix(erasure: &ErasureId) -> Vec<u8> {
    table::key(table::KEY_OF_ERASURE, &[erasure.as_bytes()])
}

/// Row key under which an erasure refers to a later erasure of the same name.
pub(super) fn superseded_key(erasure: &ErasureId) -> Vec<u8> {
    table::key(table::SUPERSEDED, &[erasure.as_bytes()])
}

/// Row key of an erasure in progress. Sorts in fence order.
pub(super) fn in_progress_key(stage: Stage, fence: u64, erasure: &ErasureId) -> Vec<u8> {
    [
        &in_progress_prefix(stage),
        &fence.to_be_bytes()[..],
        &erasure.as_bytes()[..],
    ]
    .concat()
}

/// Row key prefix of the erasures in one stage.
pub(super) fn in_progress_prefix(stage: Stage) -> Vec<u8> {
    table::key(table::IN_PROGRESS, &[&[stage as u8]])
}
