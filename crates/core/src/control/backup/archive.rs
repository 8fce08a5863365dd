//! Which decisions the backup destination has (docs/design/erasure.md#the-archive).

use eunoe_types::{Fault, TimeMs};

use super::sets::last_export;
use crate::encoding::{fields, row};
use crate::state_view::decoded;
use crate::{Capability, StateView, table};

/// Records that a restore would return the control group's log up to an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordArchive {
    /// The entry's index.
    pub index: u64,
    /// The number of decisions up to it.
    pub decisions: u64,
    /// When the proposer read the log.
    pub time: TimeMs,
}

fields! { RecordArchive { index, decisions, time } }

/// The decisions of this incarnation, and how many of them are saved.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ArchiveRow {
    /// The number of all decisions.
    pub decisions: u64,
    /// The number of those that are saved.
    pub saved_decisions: u64,
    /// The index of the last saved entry, or 0.
    pub saved_index: u64,
    /// No unsaved decision is older than this.
    pub unsaved_since: TimeMs,
}

row! { ArchiveRow { decisions, saved_decisions, saved_index, unsaved_since } }

impl ArchiveRow {
    pub(crate) fn key() -> Vec<u8> {
        table::key(table::ARCHIVE, &[])
    }

    /// Reads it.
    pub fn read(view: &dyn StateView) -> Result<Self, Fault> {
        Ok(decoded(view, &Self::key(), Self::decode)?.unwrap_or_default())
    }

    /// Returns the number of decisions that a restore might lose.
    pub fn unsaved(&self) -> u64 {
        self.decisions - self.saved_decisions
    }
}

/// Returns the index of the last entry that a restore is known to return. `None` before the first export.
pub fn saved_index(view: &dyn StateView) -> Result<Option<u64>, Fault> {
    let archived = ArchiveRow::read(view)?.saved_index;
    Ok(last_export(view)?.map(|export| export.index.max(archived)))
}

/// Returns whether every node counts decisions, and knows all kinds of them.
pub fn has_archive(view: &dyn StateView) -> Result<bool, Fault> {
    Capability::Archive.is_enabled(view)
}
