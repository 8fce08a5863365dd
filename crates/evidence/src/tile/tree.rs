//! A Merkle tree backed by tiles: a server's files, or a verifier's downloads.

use std::cell::RefCell;
use std::rc::Rc;

use eunoe_merkle::{Hash, HashSource, root_of};

use super::id::{TILE_LEVEL_MAX, TILE_WIDTH, TileId, TileKind};

/// The number of tree levels that a tile spans. A subtree of this height or more is in the next tile level.
const HEIGHT: u32 = TILE_WIDTH.ilog2();

/// A source of hash tiles.
pub trait TileSource {
    /// The read error.
    type Error;

    /// Returns a tile's decoded hashes. It may return more than the width, because a log may drop a partial
    /// tile once the tile is full.
    fn hashes(&self, tile: &TileId) -> Result<Vec<Hash>, Self::Error>;
}

/// Why a hash could not be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TileTreeError<E> {
    /// The hash is not in the tree.
    #[error("the hash is outside the tree")]
    Range,
    /// The source's tile has fewer hashes than the tree size requires.
    #[error("the tile has too few hashes: {0}")]
    Width(TileId),
    /// The source failed.
    #[error(transparent)]
    Source(E),
}

/// A tree of `size` leaves backed by tiles. A proof reads at most two tiles per level.
///
/// The hashes are not verified. A proof built from them means nothing until it is checked against a signed
/// root hash.
pub struct TiledTree<'a, S: ?Sized> {
    source: &'a S,
    size: u64,
    /// The last tile read at each level, cached because a proof uses it repeatedly.
    last: RefCell<[Option<ReadTile>; TILE_LEVEL_MAX as usize + 1]>,
}

type ReadTile = (TileId, Rc<[Hash]>);

impl<'a, S: TileSource + ?Sized> TiledTree<'a, S> {
    /// Creates the tree of `size` leaves.
    pub fn new(source: &'a S, size: u64) -> Self {
        Self {
            source,
            size,
            last: RefCell::default(),
        }
    }

    /// Returns `count` hashes of a level, starting at `first`. They must all be in one tile.
    fn hashes(&self, level: u8, first: u64, count: usize) -> Result<Vec<Hash>, TileTreeError<S::Error>> {
        let last = first + (count as u64 - 1);
        let tile =
            TileId::holding(TileKind::Hashes { level }, last, self.size).ok_or(TileTreeError::Range)?;
        let hashes = self.tile(level, tile)?;
        // The tile does not start after the requested hashes.
        let offset = usize::try_from(first - tile.first()).map_err(|_| TileTreeError::Range)?;
        let found = hashes.get(offset..offset + count);
        found.map(<[Hash]>::to_vec).ok_or(TileTreeError::Width(tile))
    }

    fn tile(&self, level: u8, tile: TileId) -> Result<Rc<[Hash]>, TileTreeError<S::Error>> {
        let slot = usize::from(level);
        let cached = self.last.borrow()[slot].clone();
        if let Some((cached, hashes)) = cached
            && cached == tile
        {
            return Ok(hashes);
        }
        let hashes = self.source.hashes(&tile).map_err(TileTreeError::Source)?;
        if hashes.len() < usize::from(tile.width()) {
            return Err(TileTreeError::Width(tile));
        }
        let hashes: Rc<[Hash]> = hashes.into();
        self.last.borrow_mut()[slot] = Some((tile, hashes.clone()));
        Ok(hashes)
    }
}

impl<S: TileSource + ?Sized> HashSource for TiledTree<'_, S> {
    type Error = TileTreeError<S::Error>;

    fn leaf(&self, index: u64) -> Result<Hash, Self::Error> {
        Ok(self.hashes(0, index, 1)?[0])
    }

    fn subtree(&self, level: u32, index: u64) -> Result<Option<Hash>, Self::Error> {
        let tile_level = u8::try_from(level / HEIGHT).ok();
        let Some(tile_level) = tile_level.filter(|level| *level <= TILE_LEVEL_MAX) else {
            return Err(TileTreeError::Range);
        };
        let within = level % HEIGHT;
        let count = 1_u64 << within;
        let first = index.checked_mul(count).ok_or(TileTreeError::Range)?;
        let below = self.hashes(tile_level, first, 1 << within)?;
        Ok(Some(root_of(below)))
    }
}
