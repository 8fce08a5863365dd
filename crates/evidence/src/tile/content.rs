//! The encoding of tiles: concatenated hashes, or length-prefixed entries (tlog-tiles).

use eunoe_merkle::{Hash, HashSource, ProveError, subtree_at};

use super::id::{TileId, TileKind, shift};

/// Maximum size of a log entry in bytes, as limited by its length prefix.
pub const ENTRY_BYTES_MAX: usize = u16::MAX as usize;

const HASH_BYTES: usize = 32;

/// Why a tile's content is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TileContentError {
    /// An entry bundle was decoded as hashes, or a hash tile as entries.
    #[error("wrong kind of tile")]
    Kind,
    /// The number of hashes or entries differs from the tile's width, or there are trailing bytes.
    #[error("the content does not match the tile's width")]
    Width,
    /// More than [`ENTRY_BYTES_MAX`] bytes.
    #[error("an entry is too long")]
    EntryTooLong,
}

/// Decodes a hash tile.
pub fn decode_hashes(tile: &TileId, bytes: &[u8]) -> Result<Vec<Hash>, TileContentError> {
    if tile.kind() == TileKind::Entries {
        return Err(TileContentError::Kind);
    }
    let (hashes, rest) = bytes.as_chunks::<HASH_BYTES>();
    if rest.is_empty() && hashes.len() == usize::from(tile.width()) {
        Ok(hashes.to_vec())
    } else {
        Err(TileContentError::Width)
    }
}

/// Encodes a hash tile.
pub fn encode_hashes(hashes: &[Hash]) -> Vec<u8> {
    hashes.concat()
}

/// Decodes an entry bundle, in which each entry is prefixed with its length as two big-endian bytes.
pub fn decode_entries<'a>(tile: &TileId, bytes: &'a [u8]) -> Result<Vec<&'a [u8]>, TileContentError> {
    if tile.kind() != TileKind::Entries {
        return Err(TileContentError::Kind);
    }
    let mut rest = bytes;
    let mut entries = Vec::with_capacity(tile.width().into());
    for _ in 0..tile.width() {
        let (length, tail) = rest.split_first_chunk().ok_or(TileContentError::Width)?;
        let length = usize::from(u16::from_be_bytes(*length));
        let (entry, tail) = tail.split_at_checked(length).ok_or(TileContentError::Width)?;
        entries.push(entry);
        rest = tail;
    }
    if rest.is_empty() {
        Ok(entries)
    } else {
        Err(TileContentError::Width)
    }
}

/// Encodes an entry bundle.
pub fn encode_entries<E: AsRef<[u8]>>(entries: &[E]) -> Result<Vec<u8>, TileContentError> {
    let mut bytes = Vec::new();
    for entry in entries.iter().map(AsRef::as_ref) {
        let length = u16::try_from(entry.len()).map_err(|_| TileContentError::EntryTooLong)?;
        bytes.extend(length.to_be_bytes());
        bytes.extend_from_slice(entry);
    }
    Ok(bytes)
}

/// Computes a tile's hashes from a source that has at least the leaves below them. For an entry bundle, these
/// are its leaf hashes.
pub fn tile_hashes<S: HashSource + ?Sized>(
    source: &S,
    tile: &TileId,
) -> Result<Vec<Hash>, ProveError<S::Error>> {
    let level = match tile.kind() {
        TileKind::Hashes { level } => level,
        TileKind::Entries => 0,
    };
    (0..u64::from(tile.width()))
        .map(|offset| subtree_at(source, shift(level), tile.first() + offset))
        .collect()
}
