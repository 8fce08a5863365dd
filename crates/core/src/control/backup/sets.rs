//! Backups as the control group knows them (erasure.md §4.10): which epoch's key trees are safe outside of the cluster, and
//! the beginning of a new life of the data from what was kept there.

use eunoe_types::{DecodeError, Decoder, Encoder, Fault, TimeMs};

use crate::control::epoch;
use crate::control::row::NodeRow;
use crate::state_view::decoded;
use crate::{FORMAT, StateView, known_format, table};

/// Bytes of a site.
const SITE_BYTES_MAX: usize = 256;

/// What a set of files holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SetKind {
    /// The states of the data groups: ciphertext, of use at any age.
    Data,
    /// The state of the control group with the key trees: of use as long as its epoch is the current one.
    Keys,
}

/// That a set is complete and durable outside of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordBackup {
    /// What it holds.
    pub kind: SetKind,
    /// SHA-256 of its manifest, which has the hash of every file.
    pub manifest: [u8; 32],
    /// Where it lies: a [`Site`](crate::placement::Site) in its one spelling.
    pub site: String,
    /// The epoch of its key trees; for data, the one in which it was made.
    pub epoch: u64,
    /// The last entry of the control group that it knows of.
    pub index: u64,
    /// When, as the proposer saw it.
    pub time: TimeMs,
}

/// The newest export of the key trees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExportRow {
    /// Their epoch.
    pub epoch: u64,
    /// The last entry of the control group that is in it.
    pub index: u64,
    /// When.
    pub time: TimeMs,
}

/// The beginning of a new life of the data, of a state that was restored. It is applied before any log exists, and never
/// proposed to a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BeginIncarnation {
    /// The first node, under an id that was never used.
    pub node: NodeRow,
    /// SHA-256 of the manifest of the key trees.
    pub keys: [u8; 32],
    /// SHA-256 of the manifest of the data.
    pub data: [u8; 32],
    /// When, as whoever restores saw it.
    pub time: TimeMs,
    /// Whether former nodes have shares of roots that came after these key trees.
    pub is_behind: bool,
}

impl SetKind {
    /// Both.
    pub const ALL: [Self; 2] = [Self::Data, Self::Keys];

    /// As the log and destinations write it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Data => "data",
            Self::Keys => "keys",
        }
    }

    /// Its number in what is stored.
    pub fn tag(self) -> u8 {
        match self {
            Self::Data => 1,
            Self::Keys => 2,
        }
    }

    /// The kind of this number.
    pub fn from_tag(tag: u8) -> Result<Self, DecodeError> {
        let found = Self::ALL.into_iter().find(|kind| kind.tag() == tag);
        found.ok_or(DecodeError::UnknownTag(tag))
    }
}

impl RecordBackup {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        e.u8(self.kind.tag()).fixed(&self.manifest).text(&self.site);
        e.varint(self.epoch).varint(self.index).varint(self.time.0);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            kind: SetKind::from_tag(d.u8()?)?,
            manifest: d.array()?,
            site: match d.text()? {
                site if site.len() <= SITE_BYTES_MAX => site.to_owned(),
                _ => return Err(DecodeError::Range),
            },
            epoch: d.varint()?,
            index: d.varint()?,
            time: TimeMs(d.varint()?),
        })
    }
}

impl BeginIncarnation {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        self.node.encode_into(e);
        e.fixed(&self.keys).fixed(&self.data).varint(self.time.0);
        e.u8(u8::from(self.is_behind));
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            node: NodeRow::decode_from(d)?,
            keys: d.array()?,
            data: d.array()?,
            time: TimeMs(d.varint()?),
            is_behind: d.flag()?,
        })
    }
}

impl ExportRow {
    pub(crate) fn key() -> Vec<u8> {
        table::key(table::EXPORT, &[])
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::with_capacity(24);
        e.u8(FORMAT)
            .varint(self.epoch)
            .varint(self.index)
            .varint(self.time.0);
        e.finish()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let row = Self {
            epoch: d.varint()?,
            index: d.varint()?,
            time: TimeMs(d.varint()?),
        };
        d.finish()?;
        Ok(row)
    }
}

/// The newest export of the key trees that was recorded in this life of the data.
pub fn last_export(view: &dyn StateView) -> Result<Option<ExportRow>, Fault> {
    decoded(view, &ExportRow::key(), ExportRow::decode)
}

/// Whether a restore needs a former root: the key trees of the current epoch are not outside of the cluster yet, and somebody takes
/// them there. Who is not told of a destination knows that there is one from what was exported.
pub fn awaits_export(view: &dyn StateView, has_destination: bool) -> Result<bool, Fault> {
    let (epoch, last) = (epoch(view)?, last_export(view)?);
    let is_behind = |now: u64| last.map_or(has_destination, |last| last.epoch < now);
    Ok(epoch.is_some_and(|epoch| is_behind(epoch.epoch)))
}
