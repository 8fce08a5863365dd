//! The blocks of one tenant's conversations or people, by virtual shard, so that a split changes nothing.

use std::collections::BTreeSet;

use eunoe_core::ShardRange;
use eunoe_types::{ConversationId, Kid, TimeMs, VirtualShard};
use smallvec::SmallVec;

use crate::block::{Block, Probe, short};
use crate::messages::Position;

const SHARDS: usize = 256;
/// The memory of an element of [`Shard::pending`], with its share of the tree.
const PENDING_BYTES: usize = 48;
/// The entries whose filters are loaded together.
const PROBE_BATCH: usize = 32;
/// A trim removes one part in this many.
const TRIM_PARTS: usize = 8;
/// The number of entries from whose times a trim chooses.
const TRIM_SAMPLE: usize = 4_096;
/// Above every conversation.
pub(crate) const TOP: Position = (TimeMs(u64::MAX), ConversationId([u8::MAX; 16]));
/// Below every conversation.
pub(crate) const BOTTOM: Position = (TimeMs(0), ConversationId([0; 16]));

/// A conversation or a person.
pub(crate) struct Entry {
    pub(crate) owner: Kid,
    /// The conversation's last activity.
    pub(crate) time: TimeMs,
    /// The minute of its creation, since 1970.
    pub(crate) created: u32,
    /// Its last message revision.
    pub(crate) revisions: u32,
    pub(crate) blocks: SmallVec<Block, 1>,
}

impl Entry {
    fn bytes(&self) -> usize {
        let list = usize::from(self.blocks.spilled()) * self.blocks.capacity() * size_of::<Block>();
        list + self.blocks.iter().map(Block::bytes).sum::<usize>()
    }

    pub(crate) fn may_match(&self, probe: &Probe) -> bool {
        self.blocks
            .iter()
            .any(|block| block.may_match(&self.owner, probe))
    }
}

/// Which rows of a shard have an entry.
#[derive(Clone, Copy)]
pub(crate) struct Coverage {
    /// The number of the group's last change that the entries reflect.
    pub(crate) change: u64,
    /// How far the build has come. It is [`BOTTOM`] at the end.
    pub(crate) floor: Position,
}

#[derive(Default)]
pub(crate) struct Shard {
    /// Ordered by owner.
    pub(crate) entries: Vec<Entry>,
    /// The entries that have a block to build.
    pending: BTreeSet<(TimeMs, Kid)>,
    /// The memory of the blocks.
    block_bytes: usize,
    /// `None` until the build starts.
    pub(crate) coverage: Option<Coverage>,
}

impl Shard {
    fn find(&self, owner: &Kid) -> Result<usize, usize> {
        self.entries.binary_search_by_key(owner, |entry| entry.owner)
    }

    pub(crate) fn get(&self, owner: &Kid) -> Option<&Entry> {
        self.entries.get(self.find(owner).ok()?)
    }

    /// Returns the entries for probing. Their filters are loaded in batches, because the branches of a probe would make
    /// each cache miss wait for the previous one.
    pub(crate) fn probed(&self) -> impl Iterator<Item = &Entry> {
        let load = |batch: &&[Entry]| {
            let blocks = batch.iter().filter_map(|entry| entry.blocks.first());
            std::hint::black_box(blocks.fold(0, |all, block| all ^ block.touch()));
        };
        self.entries.chunks(PROBE_BATCH).inspect(load).flatten()
    }

    /// Changes an entry, which is created without blocks if it is missing.
    pub(crate) fn update(&mut self, owner: Kid, change: impl FnOnce(&mut Entry)) {
        let at = self.find(&owner).unwrap_or_else(|at| {
            if self.entries.len() == self.entries.capacity() {
                // Doubling would waste a third of the memory.
                self.entries.reserve_exact(4 + self.entries.len() / 16);
            }
            let entry = Entry {
                owner,
                time: TimeMs(0),
                created: 0,
                revisions: 0,
                blocks: SmallVec::new(),
            };
            self.entries.insert(at, entry);
            at
        });
        let entry = &mut self.entries[at];
        self.pending.remove(&(entry.time, owner));
        self.block_bytes -= entry.bytes();
        change(entry);
        self.block_bytes += entry.bytes();
        if entry.blocks.iter().any(Block::is_pending) {
            self.pending.insert((entry.time, owner));
        }
    }

    fn retain(&mut self, keep: impl Fn(&Entry) -> bool) {
        for entry in self.entries.extract_if(.., |entry| !keep(entry)) {
            self.pending.remove(&(entry.time, entry.owner));
            self.block_bytes -= entry.bytes();
        }
        self.entries.shrink_to_fit();
    }

    /// Wipes the blocks that `is_stale` selects, and has them built again.
    fn wipe(&mut self, is_stale: impl Fn(&Kid, &Block) -> bool) {
        for entry in &mut self.entries {
            for block in entry
                .blocks
                .iter_mut()
                .filter(|block| is_stale(&entry.owner, block))
            {
                self.block_bytes -= std::mem::take(block).bytes();
                self.pending.insert((entry.time, entry.owner));
            }
        }
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.coverage.is_some_and(|it| it.floor == BOTTOM)
    }
}

/// A block that is to be built.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pending {
    /// The key of its conversation or person.
    pub owner: Kid,
    /// Its number among the owner's blocks.
    pub number: usize,
    /// Whether it is the owner's last block, which also covers a conversation's title, labels and fields.
    pub is_last: bool,
    /// If the block only lacks later messages, the number of its messages that it covers.
    pub behind_after: Option<u8>,
}

/// The entries of one tenant's conversations, or of its people.
pub struct Table {
    shards: Vec<Shard>,
    /// The ids of the attributes whose values a table of people has.
    pub(crate) attributes: Vec<Vec<u8>>,
    /// The number of reinstatements that the unreadable blocks were built after.
    reinstatements: u64,
    /// Whether it has given up entries for lack of memory, so that it must not be extended.
    is_trimmed: bool,
}

impl Default for Table {
    fn default() -> Self {
        Self {
            shards: Vec::from_iter(std::iter::repeat_with(Shard::default).take(SHARDS)),
            attributes: Vec::new(),
            reinstatements: 0,
            is_trimmed: false,
        }
    }
}

impl Table {
    pub(crate) fn shard(&self, shard: VirtualShard) -> &Shard {
        &self.shards[usize::from(shard.0)]
    }

    pub(crate) fn shard_mut(&mut self, shard: VirtualShard) -> &mut Shard {
        &mut self.shards[usize::from(shard.0)]
    }

    pub(crate) fn range(&self, shards: ShardRange) -> &[Shard] {
        &self.shards[usize::from(shards.first().0)..][..shards.count()]
    }

    pub(crate) fn range_mut(&mut self, shards: ShardRange) -> &mut [Shard] {
        &mut self.shards[usize::from(shards.first().0)..][..shards.count()]
    }

    /// The memory that it takes.
    pub fn bytes(&self) -> usize {
        let bytes = |shard: &Shard| {
            let entries = shard.entries.capacity() * size_of::<Entry>();
            size_of::<Shard>() + entries + shard.block_bytes + shard.pending.len() * PENDING_BYTES
        };
        self.shards.iter().map(bytes).sum()
    }

    /// Whether these shards lack entries that there is memory for.
    pub fn may_extend(&self, shards: ShardRange) -> bool {
        !self.is_trimmed && !self.range(shards).iter().all(Shard::is_complete)
    }

    /// Returns the newest block that is to be built in these shards.
    pub fn pending(&self, shards: ShardRange) -> Option<Pending> {
        let newest = self.range(shards).iter().filter_map(|shard| shard.pending.last());
        let owner = newest.max()?.1;
        let blocks = &self.shard(owner.shard()).get(&owner)?.blocks;
        let number = blocks.iter().rposition(Block::is_pending)?;
        Some(Pending {
            owner,
            number,
            is_last: number + 1 == blocks.len(),
            behind_after: blocks[number].behind_after(),
        })
    }

    /// Stores the block, or the addition, that [`Self::pending`] has just asked for.
    pub fn fill(&mut self, pending: Pending, block: Block) {
        let shard = self.shard_mut(pending.owner.shard());
        shard.update(pending.owner, |entry| {
            let own = &mut entry.blocks[pending.number];
            *own = match pending.behind_after {
                Some(_) => own.with_addition(&block),
                None => block,
            };
        });
    }

    /// Removes the entry of an owner who has no rows any more.
    pub fn remove(&mut self, owner: &Kid) {
        let shard = self.shard_mut(owner.shard());
        if let Ok(at) = shard.find(owner) {
            let entry = shard.entries.remove(at);
            shard.pending.remove(&(entry.time, entry.owner));
            shard.block_bytes -= entry.bytes();
        }
    }

    /// Wipes everything in these shards.
    pub fn clear(&mut self, shards: ShardRange) {
        self.range_mut(shards).fill_with(Shard::default);
    }

    /// Wipes the blocks of a shard that derive from one of these keys, which are sorted.
    pub(crate) fn forget(&mut self, shard: VirtualShard, erased: &[u32]) {
        let is_erased = |key: &u32| erased.binary_search(key).is_ok();
        self.shard_mut(shard)
            .wipe(|owner, block| is_erased(&short(owner)) || block.keys().iter().any(is_erased));
    }

    /// Has the unreadable blocks built again, if keys were reinstated since the last call.
    pub fn note_reinstatements(&mut self, reinstatements: u64) {
        if std::mem::replace(&mut self.reinstatements, reinstatements) != reinstatements {
            for shard in &mut self.shards {
                shard.wipe(|_, block| block.is_unreadable());
            }
        }
    }

    /// Lets a trimmed table be extended again.
    pub(crate) fn allow_growth(&mut self) {
        self.is_trimmed = false;
    }

    /// Removes the oldest conversations, and returns whether there were any.
    pub(crate) fn trim_oldest(&mut self) -> bool {
        let entries = || self.shards.iter().flat_map(|shard| &shard.entries);
        let sample = entries().step_by(1 + entries().count() / TRIM_SAMPLE);
        let mut times = Vec::from_iter(sample.map(|entry| entry.time));
        times.sort_unstable();
        let Some(&last) = times.get(times.len() / TRIM_PARTS) else {
            return false;
        };
        for shard in &mut self.shards {
            shard.retain(|entry| entry.time > last);
            if let Some(coverage) = &mut shard.coverage {
                coverage.floor = coverage.floor.max((TimeMs(last.0.saturating_add(1)), BOTTOM.1));
            }
        }
        self.is_trimmed = true;
        true
    }

    /// Removes the people of the last shards, and returns whether there were any.
    pub(crate) fn trim_last_shards(&mut self) -> bool {
        let used = self.shards.iter_mut().filter(|it| !it.entries.is_empty());
        let used = Vec::from_iter(used);
        let count = used.len().div_ceil(TRIM_PARTS);
        for shard in used.into_iter().rev().take(count) {
            *shard = Shard::default();
        }
        self.is_trimmed |= count > 0;
        count > 0
    }

    /// Returns the owners for whom a filter confirms the terms, so that a test can check what the index remembers.
    pub fn confirmed(&self, probe: &Probe) -> Vec<Kid> {
        let confirms = |it: &&Entry| {
            it.blocks
                .iter()
                .any(|block| block.has(&it.owner, probe) == Some(true))
        };
        let entries = self.shards.iter().flat_map(|shard| &shard.entries);
        entries.filter(confirms).map(|entry| entry.owner).collect()
    }
}
