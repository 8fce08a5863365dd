//! The rows of open runs and of gaps.

use eunoe_types::{BootId, DecodeError, Decoder, Fault, NodeId, TimeMs};

use crate::control::query::index_of;
use crate::control::row::NODES_MAX;
use crate::control::scan::prefixed;
use crate::{StateView, table};

/// The most gaps. Beyond it, the two oldest become one.
pub const LEDGER_GAPS_MAX: usize = 256;

/// A process that counts accesses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Run {
    /// Its node.
    pub node: NodeId,
    /// Its boot id.
    pub boot: BootId,
}

/// A period in which the access ledger may lack entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gap {
    /// The process that did not store them. `None` if they were lost afterwards, or gaps were merged.
    pub run: Option<Run>,
    /// Its start.
    pub since: TimeMs,
    /// Its end.
    pub until: TimeMs,
}

impl Run {
    const BYTES: usize = 8 + size_of::<BootId>();

    fn bytes(self) -> Vec<u8> {
        [&self.node.0.to_be_bytes()[..], &self.boot.0].concat()
    }

    fn parse(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        let node = NodeId(u64::from_be_bytes(d.array()?));
        let boot = BootId(d.array()?);
        d.finish().map(|()| Self { node, boot })
    }

    pub(super) fn key(self) -> Vec<u8> {
        table::key(table::LEDGER_RUN, &[&self.bytes()])
    }

    /// Decodes an open run, with the time before which it has stored everything.
    pub(crate) fn of_row(key: &[u8], value: &[u8]) -> Result<(Self, TimeMs), DecodeError> {
        Ok((Self::parse(&key[1..])?, TimeMs(index_of(value)?)))
    }
}

impl Gap {
    pub(super) fn key(self) -> Vec<u8> {
        let run = self.run.map(Run::bytes).unwrap_or_default();
        table::key(table::LEDGER_GAP, &[&self.since.0.to_be_bytes(), &run])
    }

    pub(crate) fn of_row(key: &[u8], value: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(&key[1..]);
        let since = TimeMs(u64::from_be_bytes(d.array()?));
        let run = (!d.is_empty())
            .then(|| Run::parse(d.fixed(Run::BYTES)?))
            .transpose()?;
        let until = TimeMs(index_of(value)?);
        d.finish().map(|()| Self { run, since, until })
    }
}

/// Returns the processes that are neither closed nor ended, each with the time before which it has stored everything.
pub fn open_runs(view: &dyn StateView) -> Result<Vec<(Run, TimeMs)>, Fault> {
    let rows = prefixed(view, &[table::LEDGER_RUN], NODES_MAX)?;
    rows.iter()
        .map(|(key, value)| Ok(Run::of_row(key, value)?))
        .collect()
}

/// Returns the gaps by their start.
pub fn ledger_gaps(view: &dyn StateView) -> Result<Vec<Gap>, Fault> {
    let rows = prefixed(view, &[table::LEDGER_GAP], LEDGER_GAPS_MAX)?;
    rows.iter()
        .map(|(key, value)| Ok(Gap::of_row(key, value)?))
        .collect()
}
