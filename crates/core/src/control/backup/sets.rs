//! Backups as recorded by the control group (docs/design/erasure.md#backup-and-restore): which epoch's key
//! trees are stored outside the cluster, and the start of a new incarnation from a backup.

use eunoe_types::{DecodeError, Fault, TimeMs};

use crate::control::row::NodeRow;
use crate::encoding::{AtMost, fields, row, value};
use crate::state_view::decoded;
use crate::{StateView, table};

/// Maximum length of a site, in bytes.
const SITE_BYTES_MAX: usize = 256;

/// The contents of a backup set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BackupSetKind {
    /// The data groups' state: ciphertext, usable at any age.
    Data,
    /// The control group's state, including the key trees. Usable only while its epoch is the current one.
    Keys,
}

value! { BackupSetKind: |it, e| e.u8(it.tag()), |d| Self::from_tag(d.u8()?) }

/// Records that a backup set is complete and durable outside the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordBackup {
    /// The contents of the backup set.
    pub kind: BackupSetKind,
    /// SHA-256 of the manifest, which contains the hash of every file.
    pub manifest: [u8; 32],
    /// Where it is stored: a [`Site`](crate::placement::Site) in canonical form.
    pub site: String,
    /// The epoch of its key trees or, for data, the epoch in which it was created.
    pub epoch: u64,
    /// Index of the last control log entry that it reflects.
    pub index: u64,
    /// Time on the proposer's clock.
    pub time: TimeMs,
}

fields! { RecordBackup { kind, manifest, site: AtMost(SITE_BYTES_MAX), epoch, index, time } }

/// The latest export of the key trees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExportRow {
    /// The epoch of the exported key trees.
    pub epoch: u64,
    /// Index of the last control log entry that the export includes.
    pub index: u64,
    /// Time of the export.
    pub time: TimeMs,
}

row! { ExportRow { epoch, index, time } }

/// Starts a new incarnation from restored state. Applied before any Raft log exists; never proposed to a
/// cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartIncarnation {
    /// The first node, with a previously unused id.
    pub node: NodeRow,
    /// SHA-256 of the key backup set's manifest.
    pub keys: [u8; 32],
    /// SHA-256 of the data backup set's manifest.
    pub data: [u8; 32],
    /// Time on the restoring machine's clock.
    pub time: TimeMs,
    /// Whether old-cluster nodes hold shares of roots newer than these key trees.
    pub is_behind: bool,
}

fields! { StartIncarnation { node, keys, data, time, is_behind } }

impl BackupSetKind {
    /// All kinds.
    pub const ALL: [Self; 2] = [Self::Data, Self::Keys];

    /// The name used in the transparency log and at backup destinations.
    pub fn name(self) -> &'static str {
        match self {
            Self::Data => "data",
            Self::Keys => "keys",
        }
    }

    /// The tag in the on-disk format.
    pub fn tag(self) -> u8 {
        match self {
            Self::Data => 1,
            Self::Keys => 2,
        }
    }

    /// Returns the kind with this tag.
    pub fn from_tag(tag: u8) -> Result<Self, DecodeError> {
        let found = Self::ALL.into_iter().find(|kind| kind.tag() == tag);
        found.ok_or(DecodeError::UnknownTag(tag))
    }
}

impl ExportRow {
    pub(crate) fn key() -> Vec<u8> {
        table::key(table::EXPORT, &[])
    }
}

/// Returns the latest export of the key trees recorded in this incarnation.
pub fn last_export(view: &dyn StateView) -> Result<Option<ExportRow>, Fault> {
    decoded(view, &ExportRow::key(), ExportRow::decode)
}

/// Returns whether the backup set with this hash of its manifest is recorded.
pub fn has_backup(view: &dyn StateView, manifest: &[u8; 32]) -> Result<bool, Fault> {
    Ok(view.get(&table::key(table::BACKUP, &[manifest]))?.is_some())
}
