//! Erasure and epoch rows.

use eunoe_evidence::Grade;
use eunoe_types::{DecodeError, Decoder, Encoder, ErasureId, Kid, RequesterMac, TimeMs, limits};

use crate::{FORMAT, known_format, table};

/// The state of an erasure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErasureState {
    /// Waiting for a second person.
    Requested,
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

/// The next epoch, which attempt `last_attempt` is preparing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PendingEpoch {
    /// Number of staged chunks.
    pub chunks: u32,
    /// Digest over the staged chunks.
    pub digest: [u8; 32],
}

/// The keys that the pending epoch erases and the pages that it replaces.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingRow {
    /// Keys to erase.
    pub keys: Vec<Kid>,
    /// Leaf pages to replace, as tree and index.
    pub pages: Vec<(u8, u32)>,
}

impl ErasureState {
    /// Returns the time of cancellation, if the erasure was cancelled.
    pub fn cancelled(&self) -> Option<TimeMs> {
        match self {
            Self::Cancelling { time, .. } | Self::Cancelled { time, .. } => Some(*time),
            Self::Requested | Self::Fenced | Self::Rekeyed { .. } | Self::Destroyed { .. } => None,
        }
    }
}

impl ErasureRow {
    pub(crate) fn key(id: &ErasureId) -> Vec<u8> {
        table::key(table::ERASURE, &[id.as_bytes()])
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

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::with_capacity(160);
        e.u8(FORMAT).varint(self.number).u8(self.kind);
        match self.state {
            ErasureState::Requested => e.u8(1),
            ErasureState::Fenced => e.u8(2),
            ErasureState::Rekeyed { epoch, time } => e.u8(3).varint(epoch).varint(time.0),
            ErasureState::Destroyed {
                epoch,
                rekeyed,
                time,
                full,
                grade,
            } => {
                e.u8(4).varint(epoch).varint(rekeyed.0).varint(time.0);
                match full {
                    None => e.u8(0),
                    Some(full) => e.u8(1).varint(full.0),
                };
                e.u8(match grade {
                    Grade::Evidence => 1,
                    Grade::Threshold => 2,
                    Grade::Full => 3,
                })
            }
            ErasureState::Cancelling { time } => e.u8(5).varint(time.0),
            ErasureState::Cancelled { time } => e.u8(6).varint(time.0),
        };
        e.u8(self.reason).u8(u8::from(self.urgent));
        e.varint(u64::from(self.hold_s));
        e.fixed(self.target.as_bytes()).fixed(self.tenant.as_bytes());
        e.fixed(&self.requester.0).fixed(&self.commit);
        e.varint(self.requested.0)
            .varint(self.fenced.0.0)
            .varint(self.fenced.1);
        e.varint(self.keys).varint(self.left).varint(self.expanding);
        e.varint(self.last_erased);
        match self.purged {
            None => e.u8(0),
            Some(time) => e.u8(1).varint(time.0),
        };
        e.finish()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let row = Self {
            number: d.varint()?,
            kind: d.u8()?,
            state: match d.u8()? {
                1 => ErasureState::Requested,
                2 => ErasureState::Fenced,
                3 => ErasureState::Rekeyed {
                    epoch: d.varint()?,
                    time: TimeMs(d.varint()?),
                },
                4 => ErasureState::Destroyed {
                    epoch: d.varint()?,
                    rekeyed: TimeMs(d.varint()?),
                    time: TimeMs(d.varint()?),
                    full: match d.flag()? {
                        false => None,
                        true => Some(TimeMs(d.varint()?)),
                    },
                    grade: match d.u8()? {
                        1 => Grade::Evidence,
                        2 => Grade::Threshold,
                        3 => Grade::Full,
                        unknown => return Err(DecodeError::UnknownTag(unknown)),
                    },
                },
                5 => ErasureState::Cancelling {
                    time: TimeMs(d.varint()?),
                },
                6 => ErasureState::Cancelled {
                    time: TimeMs(d.varint()?),
                },
                unknown => return Err(DecodeError::UnknownTag(unknown)),
            },
            reason: d.u8()?,
            urgent: d.flag()?,
            hold_s: d.varint_u32()?,
            target: Kid(d.array()?),
            tenant: Kid(d.array()?),
            requester: RequesterMac(d.array()?),
            commit: d.array()?,
            requested: TimeMs(d.varint()?),
            fenced: (TimeMs(d.varint()?), d.varint()?),
            keys: d.varint()?,
            left: d.varint()?,
            expanding: d.varint()?,
            last_erased: d.varint()?,
            purged: match d.flag()? {
                false => None,
                true => Some(TimeMs(d.varint()?)),
            },
        };
        d.finish()?;
        Ok(row)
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

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::with_capacity(96);
        e.u8(FORMAT).varint(self.epoch).varint(self.attempt);
        e.fixed(&self.root_commit).varint(u64::from(self.last_attempt));
        match &self.pending {
            None => e.u8(0),
            Some(pending) => e.u8(1).varint(u64::from(pending.chunks)).fixed(&pending.digest),
        };
        e.finish()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let row = Self {
            epoch: d.varint()?,
            attempt: d.varint()?,
            root_commit: d.array()?,
            last_attempt: d.varint_u32()?,
            pending: match d.flag()? {
                false => None,
                true => Some(PendingEpoch {
                    chunks: d.varint_u32()?,
                    digest: d.array()?,
                }),
            },
        };
        d.finish()?;
        Ok(row)
    }
}

impl PendingRow {
    pub(crate) fn key() -> Vec<u8> {
        table::key(table::PENDING, &[])
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::with_capacity(16 + 16 * self.keys.len() + 6 * self.pages.len());
        encode_pending(e.u8(FORMAT), &self.keys, &self.pages);
        e.finish()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let (keys, pages) = decode_pending(&mut d)?;
        d.finish()?;
        Ok(Self { keys, pages })
    }
}

/// Encodes the keys and leaf pages of a re-key, for commands and rows.
pub(super) fn encode_pending(e: &mut Encoder, keys: &[Kid], pages: &[(u8, u32)]) {
    e.varint(keys.len() as u64);
    keys.iter().for_each(|kid| {
        e.fixed(kid.as_bytes());
    });
    e.varint(pages.len() as u64);
    pages.iter().for_each(|(tree, page)| {
        e.u8(*tree).varint(u64::from(*page));
    });
}

/// The keys and leaf pages of a re-key. Each key has a page in each of the two trees.
type Pending = (Vec<Kid>, Vec<(u8, u32)>);

pub(super) fn decode_pending(d: &mut Decoder<'_>) -> Result<Pending, DecodeError> {
    let keys = d.list(limits::EPOCH_ERASURES_MAX, |d| Ok(Kid(d.array()?)))?;
    let pages = d.list(2 * limits::EPOCH_ERASURES_MAX, |d| Ok((d.u8()?, d.varint_u32()?)))?;
    Ok((keys, pages))
}

impl ReinstatedRow {
    pub(crate) fn key() -> Vec<u8> {
        table::key(table::REINSTATED, &[])
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::with_capacity(16 + 16 * self.kids.len());
        e.u8(FORMAT).varint(self.number).varint(self.kids.len() as u64);
        self.kids.iter().for_each(|kid| {
            e.fixed(kid.as_bytes());
        });
        e.finish()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let row = Self {
            number: d.varint()?,
            kids: d.list(limits::EXPAND_KEYS_MAX + 1, |d| Ok(Kid(d.array()?)))?,
        };
        d.finish()?;
        Ok(row)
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
