//! Verifies a whole log against a checkpoint, bundle by bundle, keeping only one hash per entry in memory.

use eunoe_merkle::{Hash, leaf_hash, root_at};

use crate::checkpoint::Checkpoint;
use crate::json::{JsonError, Object};
use crate::leaf::Leaf;
use crate::log_keys::{LogKeyError, LogKeys};
use crate::tile::{TileContentError, TileId, TileKind, decode_entries, decode_hashes, tile_hashes};

/// Why a log does not match its checkpoint.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LogError {
    /// The content of a bundle or tile does not match its path.
    #[error("{tile}: {error}")]
    Content {
        /// The bundle or tile.
        tile: TileId,
        /// The cause.
        error: TileContentError,
    },
    /// An entry is not a canonical JSON object with a type.
    #[error("entry {index}: {error}")]
    Entry {
        /// The entry's zero-based index.
        index: u64,
        /// The cause.
        error: JsonError,
    },
    /// An entry introduces a log key that is not acceptable.
    #[error("entry {index}: {error}")]
    LogKey {
        /// The entry's zero-based index.
        index: u64,
        /// The cause.
        error: LogKeyError,
    },
    /// The entries hash to a different tree from the signed one.
    #[error("the entries do not match the checkpoint's root hash")]
    Root,
    /// A tile's hashes do not match its entries.
    #[error("{0}: the hashes do not match the entries")]
    Tile(TileId),
    /// Bundles are missing.
    #[error("not all entries were read")]
    Unfinished,
}

/// The entry types that introduce a log signing key.
const LOG_KEY_TYPES: [&str; 2] = ["eunoe/genesis@v1", "eunoe/log-key@v1"];

/// An audit in progress, which reads a log from its first entry.
pub struct LogAudit<'a> {
    checkpoint: &'a Checkpoint,
    leaves: Vec<Hash>,
    keys: LogKeys,
}

impl<'a> LogAudit<'a> {
    /// Starts auditing the log of a checkpoint. A policy must verify the checkpoint's signatures, using the
    /// [keys](AuditedLog::keys) that the entries list.
    pub fn new(checkpoint: &'a Checkpoint) -> Self {
        Self {
            checkpoint,
            leaves: Vec::new(),
            keys: LogKeys::default(),
        }
    }

    fn read(&self) -> u64 {
        self.leaves.len() as u64
    }

    /// Returns the next bundle to read, or `None` when all have been read.
    pub fn wanted(&self) -> Option<TileId> {
        TileId::holding(TileKind::Entries, self.read(), self.checkpoint.size())
    }

    /// Adds the bundle that [`wanted`](Self::wanted) returned, and returns the types of its entries in order.
    /// The entries are not yet verified against the checkpoint.
    pub fn add(&mut self, bundle: &[u8]) -> Result<Vec<String>, LogError> {
        let tile = self.wanted().ok_or(LogError::Unfinished)?;
        let entries = decode_entries(&tile, bundle).map_err(|error| LogError::Content { tile, error })?;
        let mut types = Vec::with_capacity(entries.len());
        for entry in entries {
            let index = self.read();
            let entry_error = |error| LogError::Entry { index, error };
            let entry_type = Object::parse(entry).and_then(|object| Ok(object.text("t")?.to_owned()));
            let entry_type = entry_type.map_err(entry_error)?;
            if LOG_KEY_TYPES.contains(&&*entry_type) {
                let leaf = Leaf::parse(entry).map_err(entry_error)?;
                let result = self.keys.apply(index, &leaf);
                result.map_err(|error| LogError::LogKey { index, error })?;
            }
            types.push(entry_type);
            self.leaves.push(leaf_hash(entry));
        }
        Ok(types)
    }

    /// Checks that the entries match the checkpoint.
    pub fn finish(self) -> Result<AuditedLog, LogError> {
        if self.read() != self.checkpoint.size() {
            return Err(LogError::Unfinished);
        }
        match root_at(&self.leaves[..], self.read()) {
            Ok(root) if root == *self.checkpoint.root() => Ok(AuditedLog {
                leaves: self.leaves,
                keys: self.keys,
            }),
            Ok(_) | Err(_) => Err(LogError::Root),
        }
    }
}

/// A log whose entries match a checkpoint.
pub struct AuditedLog {
    leaves: Vec<Hash>,
    keys: LogKeys,
}

impl AuditedLog {
    /// The log keys that the entries list, for [`Policy::verify_log`](crate::Policy::verify_log).
    pub fn keys(&self) -> &LogKeys {
        &self.keys
    }

    /// Checks a tile of hashes against the entries.
    pub fn check(&self, tile: &TileId, content: &[u8]) -> Result<(), LogError> {
        let found = decode_hashes(tile, content).map_err(|error| LogError::Content { tile: *tile, error })?;
        match tile_hashes(&self.leaves[..], tile) {
            Ok(hashes) if hashes == found => Ok(()),
            Ok(_) | Err(_) => Err(LogError::Tile(*tile)),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use eunoe_merkle::Frontier;

    use super::*;
    use crate::tile::{encode_entries, encode_hashes, tiles_between};

    const SIZE: u64 = 600;

    fn entry(index: u64) -> Vec<u8> {
        format!(r#"{{"n":{index},"t":"eunoe/test@v1"}}"#).into_bytes()
    }

    fn bundle(tile: &TileId) -> Vec<u8> {
        let entries: Vec<_> = (tile.first()..tile.first() + u64::from(tile.width()))
            .map(entry)
            .collect();
        encode_entries(&entries).unwrap()
    }

    fn checkpoint() -> Checkpoint {
        let mut frontier = Frontier::new();
        (0..SIZE).for_each(|index| frontier.append(leaf_hash(&entry(index))));
        Checkpoint::new("eunoe/test", SIZE, frontier.root(), Vec::new()).unwrap()
    }

    fn audited(change: impl Fn(&TileId, &mut Vec<u8>)) -> Result<AuditedLog, LogError> {
        let checkpoint = checkpoint();
        let mut audit = LogAudit::new(&checkpoint);
        while let Some(tile) = audit.wanted() {
            let mut bytes = bundle(&tile);
            change(&tile, &mut bytes);
            assert_eq!(audit.add(&bytes)?.len(), usize::from(tile.width()));
        }
        audit.finish()
    }

    #[test]
    fn valid_log_matches_its_checkpoint_and_tiles() {
        let log = audited(|_, _| {}).unwrap();
        let hashes: Vec<Hash> = (0..SIZE).map(|index| leaf_hash(&entry(index))).collect();
        let mut tiles = 0;
        for tile in tiles_between(0, SIZE).filter(|tile| tile.kind() != TileKind::Entries) {
            let mut content = encode_hashes(&tile_hashes(&hashes[..], &tile).unwrap());
            assert_eq!(log.check(&tile, &content), Ok(()));
            content[31] ^= 1;
            assert_eq!(log.check(&tile, &content), Err(LogError::Tile(tile)));
            content.pop();
            assert_matches!(log.check(&tile, &content), Err(LogError::Content { .. }));
            tiles += 1;
        }
        assert_eq!(tiles, 4);
    }

    #[test]
    fn changed_missing_or_malformed_entries_are_detected() {
        let digit = |tile: &TileId, bytes: &mut Vec<u8>| {
            if tile.first() == 256 {
                // A digit of the first entry's number.
                bytes[7] ^= 1;
            }
        };
        assert_eq!(audited(digit).err(), Some(LogError::Root));
        let brace = |tile: &TileId, bytes: &mut Vec<u8>| {
            if tile.first() == 256 {
                bytes[2] ^= 1;
            }
        };
        assert_matches!(audited(brace).err(), Some(LogError::Entry { index: 256, .. }));
        let cut = |_: &TileId, bytes: &mut Vec<u8>| {
            bytes.pop();
        };
        assert_matches!(audited(cut).err(), Some(LogError::Content { .. }));
        let checkpoint = checkpoint();
        let mut audit = LogAudit::new(&checkpoint);
        audit.add(&bundle(&audit.wanted().unwrap())).unwrap();
        assert_eq!(audit.finish().err(), Some(LogError::Unfinished));
    }
}
