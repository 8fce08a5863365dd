//! Dead keys, and which nodes' files are free of what they sealed (erasure.md R13). That is about space and tidiness: an
//! erasure is complete without it.
//!
//! Keys that an epoch left out get numbers in their order. A data group removes by these numbers what the keys sealed, and a
//! node says of its files up to which number nothing is left in them. It says so twice. After the first word it may still be
//! sent a snapshot by another node whose files are not free yet. After all have said the first word nobody can, but for one who took
//! such a snapshot in between and sends its own on. So what a node says then is settled, and an erasure is purged when it is settled
//! on all admitted nodes.

use eunoe_evidence::Statement;
use eunoe_types::{DecodeError, Decoder, Encoder, ErasureId, Fault, Kid, NodeId, TimeMs};

use super::row::{ErasureRow, ErasureState, kid_of};
use crate::control::custody::attestation::{Word, signature};
use crate::control::query::admitted;
use crate::control::scan::range;
use crate::control::transparency::event::Event;
use crate::state_view::decoded;
use crate::{FORMAT, Row, ScanRange, StateView, known_format, table};

/// Of how many dead keys a node's files are free.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FilesRow {
    /// Of so many, but for what others may send.
    pub clean: u64,
    /// Of so many, for good.
    pub settled: u64,
}

/// A node's word about its files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CleanFiles {
    /// Which node.
    pub node: NodeId,
    /// What it says. Nothing is settled before all nodes' files are clean of it.
    pub files: FilesRow,
    /// When, as the node saw it.
    pub time: TimeMs,
    /// The node's.
    pub signature: [u8; 64],
}

impl FilesRow {
    pub(crate) fn key(node: NodeId) -> Vec<u8> {
        table::key(table::FILES, &[&node.0.to_be_bytes()])
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::with_capacity(12);
        e.u8(FORMAT).varint(self.clean).varint(self.settled);
        e.finish()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let row = Self {
            clean: d.varint()?,
            settled: d.varint()?,
        };
        d.finish()?;
        Ok(row)
    }
}

impl CleanFiles {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        e.varint(self.node.0)
            .varint(self.files.clean)
            .varint(self.files.settled)
            .varint(self.time.0);
        e.fixed(&self.signature);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            node: NodeId(d.varint()?),
            files: FilesRow {
                clean: d.varint()?,
                settled: d.varint()?,
            },
            time: TimeMs(d.varint()?),
            signature: d.array()?,
        })
    }
}

impl Word for CleanFiles {
    signature!();

    fn speaker(&self) -> NodeId {
        self.node
    }

    fn statement(&self) -> Statement {
        Statement::Clean
    }

    fn leaf(&self, signature: Option<&[u8; 64]>) -> Vec<u8> {
        let event = Event::new()
            .number("clean", self.files.clean)
            .number("node", self.node.0)
            .number("settled", self.files.settled);
        event.signed(signature).of(self.statement()).finish()
    }
}

pub(crate) fn dead_key(number: u64) -> Vec<u8> {
    table::key(table::DEAD, &[&number.to_be_bytes()])
}

pub(crate) fn unpurged_key(number: u64, erasure: &ErasureId) -> Vec<u8> {
    table::key(table::UNPURGED, &[&number.to_be_bytes(), erasure.as_bytes()])
}

/// The number in a key of those tables.
pub(super) fn number_of(key: &[u8]) -> Result<u64, Fault> {
    let number = key.get(1..9).and_then(|bytes| bytes.try_into().ok());
    let number = number.map(u64::from_be_bytes);
    number.ok_or_else(|| Fault::broken("the number of a dead key is short"))
}

/// How many keys are dead.
pub fn dead_count(view: &dyn StateView) -> Result<u64, Fault> {
    let last = view.scan(&ScanRange {
        from: &[table::DEAD],
        to: &table::after_prefix(&[table::DEAD]),
        backward: true,
        rows_max: 1,
        bytes_max: usize::MAX,
    })?;
    last.first().map_or(Ok(0), |(key, _)| number_of(key))
}

/// Dead keys in the order of their numbers, the first of them that of number `after` + 1.
pub fn dead_keys(view: &dyn StateView, after: u64, rows_max: usize) -> Result<Vec<Kid>, Fault> {
    let rows = view.scan(&ScanRange {
        from: &dead_key(after.saturating_add(1)),
        to: &table::after_prefix(&[table::DEAD]),
        backward: false,
        rows_max,
        bytes_max: usize::MAX,
    })?;
    rows.iter().map(|(_, kid)| Ok(kid_of(kid)?)).collect()
}

/// What a node said of its files.
pub fn files(view: &dyn StateView, node: NodeId) -> Result<FilesRow, Fault> {
    Ok(decoded(view, &FilesRow::key(node), FilesRow::decode)?.unwrap_or_default())
}

/// What all admitted nodes say of their files at least.
pub fn files_of_all(view: &dyn StateView) -> Result<FilesRow, Fault> {
    let mut least = FilesRow {
        clean: u64::MAX,
        settled: u64::MAX,
    };
    for node in admitted(view)? {
        let said = files(view, node)?;
        least.clean = least.clean.min(said.clean);
        least.settled = least.settled.min(said.settled);
    }
    Ok(least)
}

/// Erasures that are said to be purged, in the order of their ids: those among the next `rows_max` behind `after`, and the last
/// one that was looked at; none if there are no more.
pub fn purged_erasures(
    view: &dyn StateView,
    after: Option<&ErasureId>,
    rows_max: usize,
) -> Result<(Vec<ErasureId>, Option<ErasureId>), Fault> {
    let from = match after {
        None => vec![table::ERASURE],
        Some(id) => [&ErasureRow::key(id)[..], &[0]].concat(),
    };
    let rows = view.scan(&ScanRange {
        from: &from,
        to: &table::after_prefix(&[table::ERASURE]),
        backward: false,
        rows_max,
        bytes_max: usize::MAX,
    })?;
    let (mut purged, mut last) = (Vec::new(), None);
    for (key, row) in &rows {
        let id = ErasureId(kid_of(key)?.0);
        if ErasureRow::decode(row)?.purged.is_some() {
            purged.push(id);
        }
        last = Some(id);
    }
    Ok((purged, last))
}

/// The first erasure that is not purged and ended keys after the first `dead` ones.
fn first_unpurged(view: &dyn StateView, dead: u64) -> Result<Option<Row>, Fault> {
    let from = table::key(table::UNPURGED, &[&dead.saturating_add(1).to_be_bytes()]);
    let to = table::after_prefix(&[table::UNPURGED]);
    Ok(range(view, (&from, &to), false, 1)?.pop())
}

/// Whether all erasures of the first `dead` keys are purged. A node that was admitted later may not have said so: it was sent
/// nothing of them.
pub fn is_purged(view: &dyn StateView, dead: u64) -> Result<bool, Fault> {
    match first_unpurged(view, 0)? {
        Some((key, _)) => Ok(number_of(&key)? > dead),
        None => Ok(true),
    }
}

/// Whether an erasure is not said to be purged although all nodes' files are free of it: one word moves only so many on, and
/// a node that was removed says none.
pub fn purge_is_due(view: &dyn StateView) -> Result<bool, Fault> {
    match first_unpurged(view, 0)? {
        Some((key, _)) => Ok(number_of(&key)? <= files_of_all(view)?.settled),
        None => Ok(false),
    }
}

/// Nodes whose files may still have something that an erasure made unreadable; none before it is REKEYED.
pub fn unpurged_nodes(view: &dyn StateView, row: &ErasureRow) -> Result<Vec<NodeId>, Fault> {
    let mut found = Vec::new();
    if row.purged.is_none() && row.dead > 0 {
        for node in admitted(view)? {
            if files(view, node)?.settled < row.dead {
                found.push(node);
            }
        }
    }
    Ok(found)
}

/// How long ago the oldest bytes died that may still be in a file of a node, in milliseconds; 0 without any. Whoever has his files free of
/// the first `dead` keys asks for those of later ones.
pub fn oldest_dead_ms(view: &dyn StateView, dead: u64, now: TimeMs) -> Result<u64, Fault> {
    let Some((key, _)) = first_unpurged(view, dead)? else {
        return Ok(0);
    };
    let erasure = decoded(
        view,
        &ErasureRow::key(&ErasureId(kid_of(&key)?.0)),
        ErasureRow::decode,
    )?;
    let since = erasure.and_then(|row| match row.state {
        ErasureState::Rekeyed { time, .. } => Some(time),
        ErasureState::Destroyed { rekeyed, .. } => Some(rekeyed),
        ErasureState::Requested
        | ErasureState::Fenced
        | ErasureState::Cancelling { .. }
        | ErasureState::Cancelled { .. } => None,
    });
    Ok(since.map_or(0, |since| now.0.saturating_sub(since.0)))
}
