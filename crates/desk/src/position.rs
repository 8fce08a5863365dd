//! How far a watcher has come in the changes of a tenant. The numbers are the same on every node.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use eunoe_chat::call::cluster_tag::ClusterTag;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::groups::Groups;
use eunoe_core::control::{self, VisibilityChange};
use eunoe_types::{ConversationId, DecodeError, Decoder, Encoder, Fault, Incarnation, Kid, limits};

use super::{DeskService, index};

const FORMAT: u8 = 1;
const FORMAT_WITH_JOURNAL: u8 = 2;

/// What a watcher has seen.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Position {
    pub(crate) cluster: ClusterTag,
    pub(crate) incarnation: Incarnation,
    /// The number of the tenant's erasures.
    pub(crate) erasures: u64,
    /// The last change of any policy or status.
    pub(crate) rule_change: u64,
    /// The last change in each data group, in the order of their ids.
    pub(crate) changes: Vec<u64>,
    /// `None` in a position that a caller has kept from a release without that journal.
    pub(crate) journal: Option<JournalPlace>,
}

/// A place in the control group's journal of visibility.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct JournalPlace {
    /// The last entry that was started.
    pub(crate) entry: VisibilityChange,
    /// The last of its conversations that was reported, if more follow.
    pub(crate) unfinished: Option<ConversationId>,
}

impl JournalPlace {
    /// Later places have greater values.
    fn order(self) -> impl Ord {
        (self.entry, self.unfinished.is_none(), self.unfinished)
    }
}

pub(crate) fn invalid() -> ApiError {
    ApiError::invalid("position", "must be a position of this inbox")
}

/// Decodes a token with a function that reads all of its bytes.
pub(crate) fn decode_token<T>(
    token: &str,
    read: impl FnOnce(&mut Decoder<'_>) -> Result<T, DecodeError>,
) -> ApiResult<T> {
    let bytes = URL_SAFE_NO_PAD.decode(token).map_err(|_| invalid())?;
    let mut d = Decoder::new(&bytes);
    let value = read(&mut d).map_err(|_| invalid())?;
    d.finish().map(|()| value).map_err(|_| invalid())
}

pub(crate) fn encode_token(write: impl FnOnce(&mut Encoder)) -> String {
    let mut e = Encoder::new();
    write(&mut e);
    URL_SAFE_NO_PAD.encode(e.finish())
}

pub(crate) fn write_numbers(e: &mut Encoder, numbers: &[u64]) {
    e.varint(numbers.len() as u64);
    for number in numbers {
        e.varint(*number);
    }
}

pub(crate) fn read_numbers(d: &mut Decoder<'_>) -> Result<Vec<u64>, DecodeError> {
    d.list(limits::DATA_GROUPS_MAX as usize, Decoder::varint)
}

impl Position {
    pub(crate) fn encode(&self) -> String {
        encode_token(|e| self.write(e))
    }

    pub(crate) fn write(&self, e: &mut Encoder) {
        self.cluster.write(e);
        e.u8(self.journal.map_or(FORMAT, |_| FORMAT_WITH_JOURNAL))
            .varint(self.incarnation.0.into())
            .varint(self.erasures)
            .varint(self.rule_change);
        write_numbers(e, &self.changes);
        if let Some(JournalPlace { entry, unfinished }) = self.journal {
            e.varint(entry.index).fixed(entry.kid.as_bytes());
            e.u8(unfinished.is_some().into());
            if let Some(id) = unfinished {
                e.fixed(id.as_bytes());
            }
        }
    }

    pub(crate) fn decode(token: &str) -> ApiResult<Self> {
        decode_token(token, Self::read)
    }

    pub(crate) fn read(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Self::read_after(d.u8()?, d)
    }

    pub(crate) fn read_after(first_byte: u8, d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let (cluster, format) = ClusterTag::read(first_byte, d)?;
        Ok(Self {
            cluster,
            incarnation: Incarnation(d.varint_u32()?),
            erasures: d.varint()?,
            rule_change: d.varint()?,
            changes: read_numbers(d)?,
            journal: match format {
                FORMAT => None,
                FORMAT_WITH_JOURNAL => Some(JournalPlace {
                    entry: VisibilityChange {
                        index: d.varint()?,
                        kid: Kid(d.array()?),
                    },
                    unfinished: d.flag()?.then(|| d.array().map(ConversationId)).transpose()?,
                }),
                unknown => return Err(DecodeError::UnknownTag(unknown)),
            },
        })
    }

    /// Whether it has seen everything that another one has. Positions from before and after a split do not compare.
    pub(crate) fn covers(&self, other: &Self) -> bool {
        self.incarnation == other.incarnation
            && self.erasures >= other.erasures
            && self.rule_change >= other.rule_change
            && self.journal.map(JournalPlace::order) >= other.journal.map(JournalPlace::order)
            && self.changes.len() == other.changes.len()
            && self
                .changes
                .iter()
                .zip(&other.changes)
                .all(|(own, other)| own >= other)
    }

    /// Adds what another position of the same incarnation has seen. That one may know of more groups.
    pub(crate) fn advance_to(&mut self, other: &Self) {
        self.erasures = self.erasures.max(other.erasures);
        self.rule_change = self.rule_change.max(other.rule_change);
        self.advance_in_journal(other.journal);
        for (own, other) in self.changes.iter_mut().zip(&other.changes) {
            *own = *other.max(own);
        }
        self.changes.extend(other.changes.iter().skip(self.changes.len()));
    }

    pub(crate) fn advance_in_journal(&mut self, place: Option<JournalPlace>) {
        self.journal = self.journal.into_iter().chain(place).max_by_key(|it| it.order());
    }

    /// Extends a caller's position to the groups that were split off since, and checks that it is no later than `now`.
    pub(crate) fn resumed(mut self, mut now: Self, groups: &Groups) -> ApiResult<Self> {
        if self.changes.is_empty() {
            return Err(invalid());
        }
        self.cluster = now.cluster;
        let map = groups.shards();
        index::extend(&map, &mut self.changes);
        index::extend(&map, &mut now.changes);
        let precedes = self.changes.len() == now.changes.len()
            && self.erasures <= now.erasures
            && self.rule_change <= now.rule_change
            && self.changes.iter().zip(&now.changes).all(|(own, now)| own <= now);
        precedes.then_some(self).ok_or_else(invalid)
    }
}

impl DeskService {
    /// Returns the present position, with these changes of the data groups.
    pub(crate) fn watch_position(&self, tenant: Kid, changes: Vec<u64>) -> ApiResult<Position> {
        let control = self.context.groups.control();
        // Read this first, so that the view has everything up to it.
        let entry = VisibilityChange {
            index: control.applied().map_or(0, |at| at.index),
            kid: Kid([u8::MAX; 16]),
        };
        let incarnation = self.context.incarnation(self.context.groups.last_recovery())?;
        let cluster = self.context.cluster_tag()?;
        Ok(control.with_view(|view| {
            let newest = control::erasures_of(view, &tenant, None, 1)?;
            Ok::<_, Fault>(Position {
                cluster,
                incarnation,
                erasures: newest.first().map_or(0, |(_, row)| row.number + 1),
                rule_change: control::last_rule_change(view)?,
                changes,
                journal: Some(JournalPlace {
                    entry,
                    unfinished: None,
                }),
            })
        })??)
    }
}
