//! The manifest of a backup set, format version 1: `version · kind · header · number of parts · (group ·
//! index · manifest of its snapshot)… · SHA-256 of all before`. Version 2 is only for data whose groups were split,
//! and has `number of splits · the group that was split…` after the parts. Version 3 is for scheduled sets. It always has the
//! splits, and then `upload · end time · for each part: node · time · the upload of each file`. Version 4 is for other sets
//! with a part from a group without a quorum. It has the splits, and then `number · (group · time)…`.
//! With 128 added to any version, the hash of the epoch's start follows the header.

use eunoe_core::ShardMap;
use eunoe_core::control::BackupSetKind;
use eunoe_store::snapshot::{FileEntry, Manifest};
use eunoe_types::limits::DATA_GROUPS_MAX;
use eunoe_types::{DecodeError, Decoder, Encoder, GroupId, Incarnation, NodeId, Realm, TimeMs};
use sha2::{Digest as _, Sha256};

use crate::{BackupError, UploadId};

const VERSION: u8 = 1;
const VERSION_WITH_SPLITS: u8 = 2;
const VERSION_SHARED: u8 = 3;
const VERSION_STALE: u8 = 4;
const HAS_EPOCH_START: u8 = 0x80;
const HASH_BYTES: usize = 32;
/// The maximum number of groups in one backup set.
const PARTS_MAX: usize = DATA_GROUPS_MAX as usize;

/// Returns the digest by which the cluster records a manifest, or another document of a restore.
pub fn sha256(bytes: &[u8]) -> [u8; HASH_BYTES] {
    Sha256::digest(bytes).into()
}

/// The metadata of a backup set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header {
    /// The kind of backup set.
    pub kind: BackupSetKind,
    /// The identity of the cluster's data.
    pub realm: Realm,
    /// The incarnation of the data.
    pub incarnation: Incarnation,
    /// The number of data groups with which the realm was created.
    pub data_groups: u32,
    /// The root's epoch at creation. If the backup set holds the key trees, that root decrypts them.
    pub epoch: u64,
    /// SHA-256 of the transparency log's leaf that started this epoch. It tells apart two histories that have reached
    /// the same number after a rollback. Only key trees have it, from cluster version 18.
    pub epoch_start: Option<[u8; HASH_BYTES]>,
    /// The last control group entry that it covers. None of its messages is encrypted under a key created
    /// later.
    pub control_index: u64,
    /// When it was started, by its node's clock.
    pub created: TimeMs,
    /// The node that created it.
    pub node: NodeId,
}

/// The state of one group in a backup set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    /// The group.
    pub group: GroupId,
    /// The index of the group's last included entry.
    pub index: u64,
    /// Its files, each with its hash.
    pub snapshot: Manifest,
}

/// The contents of a backup set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetManifest {
    /// Its metadata.
    pub header: Header,
    /// Its groups, in the order of their ids.
    pub parts: Vec<Part>,
    /// The data groups that had been split, in that order. Empty for key trees.
    pub splits: Vec<GroupId>,
    /// Where the files of a scheduled set are. `None` if the set has its own.
    pub shared: Option<Shared>,
    /// The groups that had no quorum, in a set with its own files. Each has the writes acknowledged before this time.
    pub stale: Vec<(GroupId, TimeMs)>,
}

/// What a scheduled set has in addition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shared {
    /// The attempt that wrote it.
    pub upload: UploadId,
    /// It has no write that was made after this time.
    pub finished: TimeMs,
    /// One for each part.
    pub parts: Vec<SharedPart>,
}

/// The origin of a part of a scheduled set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedPart {
    /// The node whose files it has.
    pub node: NodeId,
    /// It has every write that was acknowledged before this time. A part may be older than its set.
    pub saved: TimeMs,
    /// For each file, the attempt that uploaded it.
    pub origins: Vec<UploadId>,
}

impl Shared {
    fn encode(&self, e: &mut Encoder) {
        self.upload.encode(e);
        e.varint(self.finished.0);
        for part in &self.parts {
            e.varint(part.node.0).varint(part.saved.0);
            part.origins.iter().for_each(|origin| origin.encode(e));
        }
    }

    fn decode(d: &mut Decoder<'_>, parts: &[Part]) -> Result<Self, DecodeError> {
        let upload = UploadId::decode(d)?;
        let finished = TimeMs(d.varint()?);
        let parts = parts.iter().map(|part| {
            Ok(SharedPart {
                node: NodeId(d.varint()?),
                saved: TimeMs(d.varint()?),
                origins: part
                    .snapshot
                    .files
                    .iter()
                    .map(|_| UploadId::decode(d))
                    .collect::<Result<_, _>>()?,
            })
        });
        Ok(Self {
            upload,
            finished,
            parts: parts.collect::<Result<_, DecodeError>>()?,
        })
    }
}

impl SetManifest {
    /// The time before which it has every acknowledged write.
    pub fn saved(&self) -> TimeMs {
        let parts = self.parts.iter().map(|part| self.saved_of(part.group));
        parts.fold(self.header.created, TimeMs::min)
    }

    /// The time before which it has every acknowledged write of a group.
    pub fn saved_of(&self, group: GroupId) -> TimeMs {
        let shared = self.shared_parts().find(|(part, _)| part.group == group);
        let stale = self
            .stale
            .iter()
            .find(|(id, _)| *id == group)
            .map(|(_, saved)| *saved);
        shared
            .map(|(_, it)| it.saved)
            .or(stale)
            .unwrap_or(self.header.created)
    }

    /// The time at which a scheduled set was finished. Other sets record only their start.
    pub fn finished(&self) -> TimeMs {
        self.shared.as_ref().map_or(self.header.created, |it| it.finished)
    }

    /// The parts of a scheduled set.
    pub(crate) fn shared_parts(&self) -> impl Iterator<Item = (&Part, &SharedPart)> {
        self.parts.iter().zip(self.shared.iter().flat_map(|it| &it.parts))
    }

    /// The files of a scheduled set, each with the attempt that uploaded it.
    pub(crate) fn shared_files(&self) -> impl Iterator<Item = (&FileEntry, UploadId)> {
        self.shared_parts()
            .flat_map(|(part, it)| part.snapshot.files.iter().zip(it.origins.iter().copied()))
    }

    /// A key that orders backup sets by how many entries they include. The creating nodes' clocks only break
    /// ties.
    pub fn recency(&self) -> (Incarnation, u64, u64, TimeMs) {
        let Header {
            incarnation,
            control_index,
            created,
            ..
        } = self.header;
        let entries = self
            .parts
            .iter()
            .fold(0u64, |sum, part| sum.saturating_add(part.index));
        (incarnation, entries, control_index, created)
    }
}

impl Part {
    /// Decodes the part that another node has uploaded.
    pub fn from_wire(group: GroupId, index: u64, manifest: &[u8]) -> Result<Self, BackupError> {
        let snapshot = Manifest::decode(manifest)
            .map_err(|_| BackupError::Refused("a part's manifest cannot be decoded"))?;
        Ok(Self {
            group,
            index,
            snapshot,
        })
    }
}

impl Header {
    /// The name of the backup set that a node starts at this time.
    pub fn name_of(created: TimeMs, node: NodeId) -> String {
        format!("{:015}-{node}", created.0)
    }

    /// The backup set's unique name. The names of one node's backup sets sort chronologically.
    pub fn name(&self) -> String {
        Self::name_of(self.created, self.node)
    }

    /// Parses a backup set's name into its start time and node. `None` if the name is not valid.
    pub fn parse_name(name: &str) -> Option<(TimeMs, NodeId)> {
        let (created, node) = name.split_once('-')?;
        let created = TimeMs(created.parse().ok()?);
        let node = NodeId(node.parse().ok()?);
        // A person's directory such as `2026-12` must not pass.
        (Self::name_of(created, node) == name).then_some((created, node))
    }

    fn encode(&self, e: &mut Encoder) {
        e.u8(self.kind.tag()).fixed(&self.realm.0);
        e.varint(self.incarnation.0.into())
            .varint(self.data_groups.into());
        e.varint(self.epoch).varint(self.control_index);
        e.varint(self.created.0).varint(self.node.0);
        if let Some(hash) = &self.epoch_start {
            e.fixed(hash);
        }
    }

    fn decode(d: &mut Decoder<'_>, has_epoch_start: bool) -> Result<Self, DecodeError> {
        Ok(Self {
            kind: BackupSetKind::from_tag(d.u8()?)?,
            realm: Realm(d.array()?),
            incarnation: Incarnation(d.varint_u32()?),
            data_groups: d.varint_u32()?,
            epoch: d.varint()?,
            control_index: d.varint()?,
            created: TimeMs(d.varint()?),
            node: NodeId(d.varint()?),
            epoch_start: has_epoch_start.then(|| d.array()).transpose()?,
        })
    }
}

impl SetManifest {
    /// Encodes the manifest.
    pub fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::new();
        let version = match (&self.shared, self.splits.is_empty()) {
            (Some(_), _) => VERSION_SHARED,
            (None, _) if !self.stale.is_empty() => VERSION_STALE,
            (None, false) => VERSION_WITH_SPLITS,
            (None, true) => VERSION,
        };
        let flag = self.header.epoch_start.map_or(0, |_| HAS_EPOCH_START);
        self.header.encode(e.u8(version | flag));
        e.varint(self.parts.len() as u64);
        for part in &self.parts {
            e.varint(part.group.0.into()).varint(part.index);
            e.bytes(&part.snapshot.encode());
        }
        if version != VERSION {
            e.varint(self.splits.len() as u64);
            for group in &self.splits {
                e.varint(group.0.into());
            }
        }
        self.shared.iter().for_each(|shared| shared.encode(&mut e));
        if version == VERSION_STALE {
            e.varint(self.stale.len() as u64);
            for (group, saved) in &self.stale {
                e.varint(group.0.into()).varint(saved.0);
            }
        }
        let hash = sha256(e.as_slice());
        e.fixed(&hash);
        e.finish()
    }

    /// Decodes and validates a manifest. Its trailing hash detects flipped bits.
    pub fn decode(bytes: &[u8]) -> Result<Self, BackupError> {
        let refused = BackupError::Refused;
        let body = bytes.len().checked_sub(HASH_BYTES);
        let (body, hash) = bytes.split_at(body.ok_or(refused("its manifest is truncated"))?);
        if Sha256::digest(body)[..] != *hash {
            return Err(refused("its manifest is damaged"));
        }
        let version = body.first().map(|first| first & !HAS_EPOCH_START);
        if !matches!(version, Some(VERSION..=VERSION_STALE)) {
            return Err(refused("its manifest's version is unknown"));
        }
        let manifest = Self::decode_body(body).map_err(|_| refused("its manifest cannot be decoded"))?;
        if !manifest.has_all_groups() {
            return Err(refused("its groups do not match the realm's"));
        }
        Ok(manifest)
    }

    fn has_all_groups(&self) -> bool {
        let initial = self.header.data_groups;
        let groups = self.parts.iter().map(|part| part.group.0);
        initial <= DATA_GROUPS_MAX
            && match self.header.kind {
                BackupSetKind::Keys => self.splits.is_empty() && groups.eq([0]),
                BackupSetKind::Data => ShardMap::after(initial, self.splits.iter().copied())
                    .is_some_and(|shards| shards.initial_count() == initial && groups.eq(1..=shards.count())),
            }
    }

    fn decode_body(body: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(body);
        let first = d.u8()?;
        let version = first & !HAS_EPOCH_START;
        let header = Header::decode(&mut d, first != version)?;
        let parts = (0..d.count(PARTS_MAX)?).map(|_| {
            Ok(Part {
                group: GroupId(d.varint_u32()?),
                index: d.varint()?,
                snapshot: Manifest::decode(d.bytes()?).map_err(|_| DecodeError::Range)?,
            })
        });
        let parts = parts.collect::<Result<Vec<_>, DecodeError>>()?;
        let splits = match version {
            VERSION => Vec::new(),
            _ => d.list(PARTS_MAX, |d| d.varint_u32().map(GroupId))?,
        };
        let shared = (version == VERSION_SHARED)
            .then(|| Shared::decode(&mut d, &parts))
            .transpose()?;
        let stale = match version {
            VERSION_STALE => d.list(PARTS_MAX, |d| Ok((GroupId(d.varint_u32()?), TimeMs(d.varint()?))))?,
            _ => Vec::new(),
        };
        d.finish()?;
        match (version != VERSION_WITH_SPLITS || !splits.is_empty())
            && (version != VERSION_STALE || !stale.is_empty())
        {
            true => Ok(Self {
                header,
                parts,
                splits,
                shared,
                stale,
            }),
            false => Err(DecodeError::Range),
        }
    }

    /// The total size of all files.
    pub fn bytes(&self) -> u64 {
        let parts = self.parts.iter().map(|part| part.snapshot.bytes());
        parts.fold(0, u64::saturating_add)
    }
}

#[cfg(test)]
#[path = "manifest_test.rs"]
mod tests;
