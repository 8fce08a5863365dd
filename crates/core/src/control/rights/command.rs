//! Commands for records and legal holds.

use eunoe_types::{DecodeError, Decoder, Encoder, HoldId, Kid, TimeMs, limits};

use super::hold::HoldRow;
use crate::control::erasure::deferral::DeferralStep;
use crate::encoding::{Field, Form, List, fields};
use crate::record::{RecordWrite, Writes};

/// The tag of a step of a deferral, which a write follows.
const WITH_DEFERRAL: u8 = 8;

/// A command that concerns one tenant's records or legal holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RightsCommand {
    /// The tenant's key, which must be in use.
    pub tenant: Kid,
    /// Time on the proposer's clock.
    pub time: TimeMs,
    /// What to do.
    pub action: RightsAction,
}

impl Field<'_> for RightsCommand {
    fn put(&self, e: &mut Encoder) {
        e.fixed(self.tenant.as_bytes()).varint(self.time.0);
        match &self.action {
            RightsAction::Write(batch) => {
                if let Some(step) = &batch.deferral {
                    step.put(e.u8(WITH_DEFERRAL));
                }
                let tag = if batch.logged.is_empty() { 1 } else { 6 };
                Writes::OF_CONTROL_GROUP.put_as(&batch.writes, e.u8(tag).u8(u8::from(batch.is_binding)));
                e.varint(batch.adoptions.len() as u64);
                for (adopter, dependent) in &batch.adoptions {
                    e.fixed(adopter.as_bytes()).fixed(dependent.as_bytes());
                }
                if !batch.logged.is_empty() {
                    e.varint(batch.logged.len() as u64)
                        .fixed(batch.logged.as_flattened());
                }
            }
            RightsAction::PlaceHold { id, hold, writes } => {
                hold.put(e.u8(2).fixed(id.as_bytes()));
                Writes::OF_CONTROL_GROUP.put_as(writes, e);
            }
            RightsAction::Pin { id, are_people, keys } => {
                e.u8(3).fixed(id.as_bytes()).u8(u8::from(*are_people));
                e.varint(keys.len() as u64);
                for kid in keys {
                    e.fixed(kid.as_bytes());
                }
            }
            RightsAction::ReleaseHold(id) => drop(e.u8(4).fixed(id.as_bytes())),
            RightsAction::ConfirmRestore => drop(e.u8(5)),
            RightsAction::MarkErased(keys) => List(limits::PIN_KEYS_MAX).put_as(keys, e.u8(7)),
        }
    }

    fn take(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let tenant = Kid(d.array()?);
        let time = TimeMs(d.varint()?);
        let mut tag = d.u8()?;
        let mut deferral = None;
        if tag == WITH_DEFERRAL {
            deferral = Some(Box::new(DeferralStep::take(d)?));
            tag = Some(d.u8()?)
                .filter(|tag| [1, 6].contains(tag))
                .ok_or(DecodeError::Range)?;
        }
        let action = match tag {
            1 | 6 => RightsAction::Write(WriteRecords {
                deferral,
                is_binding: d.flag()?,
                writes: Writes::OF_CONTROL_GROUP.take_as(d)?,
                adoptions: d.list(limits::PIN_KEYS_MAX, |d| Ok((Kid(d.array()?), Kid(d.array()?))))?,
                logged: match tag {
                    1 => Vec::new(),
                    _ => Some(d.list(limits::RECORD_WRITES_MAX, Decoder::array)?)
                        .filter(|digests| !digests.is_empty())
                        .ok_or(DecodeError::Range)?,
                },
            }),
            2 => RightsAction::PlaceHold {
                id: HoldId(d.array()?),
                hold: HoldRow::take(d)?,
                writes: Writes::OF_CONTROL_GROUP.take_as(d)?,
            },
            3 => RightsAction::Pin {
                id: HoldId(d.array()?),
                are_people: d.flag()?,
                keys: d.list(limits::PIN_KEYS_MAX, |d| Ok(Kid(d.array()?)))?,
            },
            4 => RightsAction::ReleaseHold(HoldId(d.array()?)),
            5 => RightsAction::ConfirmRestore,
            7 => RightsAction::MarkErased(List(limits::PIN_KEYS_MAX).take_as(d)?),
            unknown => return Err(DecodeError::UnknownTag(unknown)),
        };
        Ok(Self { tenant, time, action })
    }
}

/// The action of a [`RightsCommand`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RightsAction {
    /// Writes records, all or none.
    Write(WriteRecords),
    /// Places a legal hold, which pins its target.
    PlaceHold {
        /// The hold's id.
        id: HoldId,
        /// The hold.
        hold: HoldRow,
        /// Records that are written with it.
        writes: Vec<RecordWrite>,
    },
    /// Pins more keys for a hold. Keys that are not in use are skipped.
    Pin {
        /// The hold's id.
        id: HoldId,
        /// Whether they are the keys of held people, whose later conversations are held too.
        are_people: bool,
        /// The keys.
        keys: Vec<Kid>,
    },
    /// Releases a hold and unpins a batch of its keys. The hold is deleted with its last pin.
    ReleaseHold(HoldId),
    /// Confirms the current incarnation for the tenant.
    ConfirmRestore,
    /// Gives ids the state of erased keys, unless they have one. Only for a tenant that is moving, whose data still
    /// refers to the keys that its source has erased.
    MarkErased(Vec<ErasedElsewhere>),
}

/// A key that another cluster has erased.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ErasedElsewhere {
    /// Its id here.
    pub kid: Kid,
    /// Whether it was a day's, so that its data has expired. Any other counts as a person's.
    pub is_day: bool,
}

fields! { ErasedElsewhere { kid, is_day } }

/// A batch of writes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WriteRecords {
    /// The records.
    pub writes: Vec<RecordWrite>,
    /// Pairs of an adopter and a dependent: erasing the first key also erases the second.
    pub adoptions: Vec<(Kid, Kid)>,
    /// Whether processing depends on this write, so that a restore must not lose it unnoticed.
    pub is_binding: bool,
    /// Salted digests of statements, to which the transparency log commits.
    pub logged: Vec<[u8; 32]>,
    /// What changes with them in a deferred erasure.
    pub deferral: Option<Box<DeferralStep>>,
}
