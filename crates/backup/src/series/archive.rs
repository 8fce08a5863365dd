//! Segments of the control group's log, which continue the newest key trees (docs/design/erasure.md#the-archive). They
//! have only committed entries, so it does not matter which leader writes one, or whether two overlap.

use std::fmt;

use bytes::Bytes;
use eunoe_core::control::{BackupSetKind, GenesisRow};
use eunoe_types::{DecodeError, Decoder, Encoder, TimeMs};
use object_store::ObjectStoreExt as _;
use object_store::path::Path;

use crate::{BackupError, Destination};

const LOG: &str = "log";
const VERSION: u8 = 1;

/// Identifies a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SegmentName {
    /// When the cluster was bootstrapped, in milliseconds. A former cluster may have had the same realm.
    cluster: u64,
    /// The incarnation whose log it is.
    incarnation: u64,
    /// The index of its first entry.
    pub first: u64,
    /// The index of its last entry.
    pub last: u64,
}

impl SegmentName {
    /// Names a part of a cluster's current log.
    pub fn new(genesis: &GenesisRow, first: u64, last: u64) -> Self {
        Self {
            cluster: genesis.created.0,
            incarnation: genesis.incarnation.0.into(),
            first,
            last,
        }
    }

    /// In a directory, an unfinished file has `#` and a number after its name.
    fn parse(text: &str) -> Option<Self> {
        let mut numbers = text
            .split('#')
            .next()?
            .split('-')
            .map(|number| number.parse().ok());
        Some(Self {
            cluster: numbers.next()??,
            incarnation: numbers.next()??,
            first: numbers.next()??,
            last: numbers.next()??,
        })
    }
}

impl fmt::Display for SegmentName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}-{}-{}-{}",
            self.cluster, self.incarnation, self.first, self.last
        )
    }
}

/// Consecutive entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Segment {
    /// It has every decision that was acknowledged before this time.
    pub saved: TimeMs,
    /// The entries, as the log encodes them.
    pub entries: Vec<Bytes>,
}

impl Segment {
    /// The hash at the end also covers the name, so that a renamed file counts as damaged.
    fn hash(name: SegmentName, body: &[u8]) -> [u8; blake3::OUT_LEN] {
        let mut hasher = blake3::Hasher::new();
        hasher.update(name.to_string().as_bytes()).update(body);
        hasher.finalize().into()
    }

    fn encode(&self, name: SegmentName) -> Vec<u8> {
        let mut e = Encoder::new();
        e.u8(VERSION).varint(self.saved.0);
        for entry in &self.entries {
            e.bytes(entry);
        }
        let hash = Self::hash(name, e.as_slice());
        e.fixed(&hash);
        e.finish()
    }

    fn decode(name: SegmentName, bytes: &Bytes) -> Result<Self, DecodeError> {
        let hashed = bytes.split_last_chunk::<{ blake3::OUT_LEN }>();
        let (body, _) = hashed
            .filter(|(body, hash)| **hash == Self::hash(name, body))
            .ok_or(DecodeError::Range)?;
        let mut d = Decoder::new(body);
        match d.u8()? {
            VERSION => {}
            unknown => return Err(DecodeError::UnknownTag(unknown)),
        }
        let saved = TimeMs(d.varint()?);
        let mut entries = Vec::new();
        while !d.is_empty() {
            entries.push(bytes.slice_ref(d.bytes()?));
        }
        Ok(Self { saved, entries })
    }
}

impl Destination {
    fn segment_path(&self, name: SegmentName) -> Path {
        self.series_dir(BackupSetKind::Keys, LOG).join(name.to_string())
    }

    /// Stores a segment durably.
    pub async fn put_segment(&self, name: SegmentName, segment: &Segment) -> Result<(), BackupError> {
        let bytes = segment.encode(name);
        self.store.put(&self.segment_path(name), bytes.into()).await?;
        Ok(())
    }

    /// Returns a segment, or `None` if it is missing or damaged.
    pub async fn segment(&self, name: SegmentName) -> Result<Option<Segment>, BackupError> {
        let bytes = self.read(&self.segment_path(name)).await?;
        Ok(bytes.and_then(|bytes| Segment::decode(name, &bytes).ok()))
    }

    /// Returns the segments of a cluster's current incarnation that have entries after an index, in their order.
    pub async fn segments_after(
        &self,
        genesis: &GenesisRow,
        index: u64,
    ) -> Result<Vec<SegmentName>, BackupError> {
        let own = SegmentName::new(genesis, 0, 0);
        let objects = self.objects(BackupSetKind::Keys, LOG).await?;
        let finished = objects.keys().filter(|name| !name.contains('#'));
        let mut names = Vec::from_iter(finished.filter_map(|name| SegmentName::parse(name)));
        names.retain(|it| (it.cluster, it.incarnation) == (own.cluster, own.incarnation) && it.last > index);
        names.sort_unstable();
        Ok(names)
    }

    /// Deletes a cluster's segments up to an index of its current incarnation, and those of the earlier ones.
    pub async fn remove_segments(&self, genesis: &GenesisRow, index: u64) -> Result<(), BackupError> {
        let own = SegmentName::new(genesis, 0, 0);
        let is_removed = |it: SegmentName| {
            it.cluster == own.cluster && (it.incarnation, it.last) <= (own.incarnation, index)
        };
        let names = self.objects(BackupSetKind::Keys, LOG).await?.into_keys();
        let removed = names.filter(|name| SegmentName::parse(name).is_some_and(is_removed));
        self.delete_objects(BackupSetKind::Keys, LOG, removed.collect())
            .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_segment_keeps_its_bytes_and_decodes_only_whole_and_under_its_name() {
        let name = SegmentName::parse("1-0-7-8").unwrap();
        let segment = Segment {
            saved: TimeMs(5),
            entries: vec![Bytes::from("ab"), Bytes::from("c")],
        };
        let bytes = Bytes::from(segment.encode(name));
        assert_eq!(bytes[..7], *b"\x01\x05\x02ab\x01c");
        assert_eq!(Segment::decode(name, &bytes), Ok(segment));
        assert!(Segment::decode(SegmentName { last: 9, ..name }, &bytes).is_err());
        for at in 0..bytes.len() {
            let mut flipped = bytes.to_vec();
            flipped[at] ^= 1;
            assert!(Segment::decode(name, &flipped.into()).is_err());
            assert!(Segment::decode(name, &bytes.slice(..at)).is_err());
        }
    }
}
