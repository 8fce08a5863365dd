//! Keeps a table of conversations current with a data group, and finds candidates in it.
//!
//! A conversation has an entry if its last activity is not below its shard's floor. The entry reflects the group's
//! changes up to the shard's number.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use eunoe_core::data::{self, Activity, ActivityBefore, ChangesAfter, IndexStatus, Query as _, RouteOf};
use eunoe_core::{ShardRange, StateView};
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{ConversationId, Fault, Kid, Seq, TimeMs, VirtualShard, limits};

use crate::block::{Block, Probe};
use crate::table::{BOTTOM, Coverage, Entry, TOP, Table};

/// The messages that share a block.
pub const BLOCK_MESSAGES: u64 = 64;
/// The conversations that one step reads.
const STEP: usize = 256;
const MINUTE_MS: u64 = 60_000;

/// A place in the order of the conversations' last activity.
pub type Position = (TimeMs, ConversationId);

/// Returns the number of the block that has a stored message.
pub fn block_of(seq: Seq) -> usize {
    (seq.0.saturating_sub(1) / BLOCK_MESSAGES) as usize
}

/// A conversation that may have a match.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Candidate {
    /// Its place. The time of its creation may be rounded down.
    pub activity: Activity,
    /// Whether each of its first blocks may have a match. All later ones may.
    pub blocks: Vec<bool>,
}

impl Candidate {
    /// A conversation of which no block is excluded.
    pub fn whole(activity: Activity) -> Self {
        let blocks = Vec::new();
        Self { activity, blocks }
    }

    fn of(entry: &Entry, probe: &Probe) -> Self {
        let blocks = entry.blocks.iter().map(|it| it.may_match(&entry.owner, probe));
        let mut blocks = Vec::from_iter(blocks);
        blocks.truncate(blocks.iter().rposition(|it| !it).map_or(0, |last| last + 1));
        let activity = Activity {
            time: entry.time,
            id: ConversationId(entry.owner.0),
            created: TimeMs(u64::from(entry.created) * MINUTE_MS),
        };
        Self { activity, blocks }
    }

    fn position(&self) -> Position {
        (self.activity.time, self.activity.id)
    }
}

/// The newest candidates before a position, from several shards.
pub struct Candidates {
    before: Position,
    rows: usize,
    found: BinaryHeap<Reverse<Candidate>>,
    floor: Position,
}

impl Candidates {
    /// Starts without any. `None` is above every conversation.
    pub fn new(before: Option<Position>, rows: usize) -> Self {
        Self {
            before: before.unwrap_or(TOP),
            rows: rows.max(1),
            found: BinaryHeap::new(),
            floor: BOTTOM,
        }
    }

    /// Adds those of a shard.
    pub fn add(&mut self, table: &Table, shard: VirtualShard, probe: &Probe) {
        let shard = table.shard(shard);
        self.floor = self.floor.max(shard.coverage.map_or(TOP, |it| it.floor));
        for entry in shard.probed().take_while(|_| self.floor < self.before) {
            let position = (entry.time, ConversationId(entry.owner.0));
            let oldest = self.found.peek().filter(|_| self.found.len() == self.rows);
            if position < self.before
                && oldest.is_none_or(|oldest| position > oldest.0.position())
                && entry.may_match(probe)
            {
                self.found.push(Reverse(Candidate::of(entry, probe)));
                if self.found.len() > self.rows {
                    self.found.pop();
                }
            }
        }
    }

    /// Returns them, newest first, and the position before which there may be more. `None` if the table covers nothing
    /// before the start.
    pub fn finish(self) -> Option<(Vec<Candidate>, Option<Position>)> {
        let mut found = Vec::from_iter(self.found.into_sorted_vec().into_iter().map(|it| it.0));
        found.retain(|it| it.position() >= self.floor);
        let last = found.get(self.rows - 1).map(Candidate::position);
        let rest = last.or(Some(self.floor).filter(|floor| *floor != BOTTOM));
        (self.floor < self.before).then_some((found, rest))
    }
}

/// The outcome of reading a group's changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Followed {
    /// The table reflects the view.
    All,
    /// More changes remain.
    Some,
    /// The group has no complete activity index, or the view is older than the table.
    Nothing,
}

impl Table {
    /// Returns what all of these shards cover. They can differ during a split.
    fn coverage(&self, shards: ShardRange) -> Option<Coverage> {
        let all = Coverage {
            change: u64::MAX,
            floor: BOTTOM,
        };
        self.range(shards).iter().try_fold(all, |all, shard| {
            shard.coverage.map(|own| Coverage {
                change: all.change.min(own.change),
                floor: all.floor.max(own.floor),
            })
        })
    }

    fn coverages(&mut self, shards: ShardRange) -> impl Iterator<Item = &mut Coverage> {
        self.range_mut(shards)
            .iter_mut()
            .filter_map(|it| it.coverage.as_mut())
    }

    /// Reads the next changes of the group with these shards, and wipes the blocks that they outdate.
    pub fn follow(
        &mut self,
        view: &dyn StateView,
        tenant: Kid,
        shards: ShardRange,
    ) -> Result<Followed, Fault> {
        let Some(last) = IndexStatus
            .run(view)?
            .filter(|it| it.is_complete)
            .map(|it| it.changes)
        else {
            return Ok(Followed::Nothing);
        };
        let Some(Coverage { change: after, .. }) = self.coverage(shards) else {
            self.clear(shards);
            for shard in self.range_mut(shards) {
                shard.coverage = Some(Coverage {
                    change: last,
                    floor: TOP,
                });
            }
            return Ok(Followed::All);
        };
        if after >= last {
            return Ok(if after == last {
                Followed::All
            } else {
                Followed::Nothing
            });
        }
        let changes = ChangesAfter {
            tenant,
            after,
            rows: STEP,
        }
        .run(view)?;
        for (_, id) in &changes {
            let has_only_grown = RouteOf(*id)
                .run(view)?
                .is_some_and(|route| route.revised <= after);
            self.mark(view, id, has_only_grown)?;
        }
        let reached = changes.get(STEP - 1).map_or(last, |(number, _)| *number);
        self.coverages(shards).for_each(|it| it.change = reached);
        Ok(if reached == last {
            Followed::All
        } else {
            Followed::Some
        })
    }

    /// Lowers the floor of these shards by one step. The view must be no older than that of [`Self::follow`].
    pub fn extend_conversations(
        &mut self,
        view: &dyn StateView,
        tenant: Kid,
        shards: ShardRange,
    ) -> Result<(), Fault> {
        let Some(Coverage { floor, .. }) = self.coverage(shards) else {
            return Ok(());
        };
        let query = ActivityBefore {
            owner: tenant,
            before: Some(floor),
            rows: STEP,
        };
        let older = query.run(view)?;
        let floor = older.get(STEP - 1).map_or(BOTTOM, |last| (last.time, last.id));
        self.coverages(shards)
            .for_each(|it| it.floor = it.floor.min(floor));
        let marked = older.iter().try_for_each(|it| self.mark(view, &it.id, false));
        marked.inspect_err(|_| self.clear(shards))
    }

    /// Makes a conversation's entry reflect the view, with the blocks that may have changed left to be built.
    /// `has_only_grown` says that it got nothing but messages since the entry was last marked.
    fn mark(&mut self, view: &dyn StateView, id: &ConversationId, has_only_grown: bool) -> Result<(), Fault> {
        let owner = id.kid();
        let shard = self.shard(id.shard());
        let floor = shard.coverage.map_or(TOP, |it| it.floor);
        let head = data::head(view, id)?.filter(|head| (head.activity(), *id) >= floor);
        let (Some(head), Some(row)) = (head, data::conversation(view, id)?) else {
            self.remove(&owner);
            return Ok(());
        };
        let known = shard.get(&owner).filter(|it| it.blocks.len() > 1);
        let revised = match known.map(|it| u64::from(it.revisions)) {
            Some(known) if known != head.revisions && !sabotage::is(Sabotage::StaleSearchIndex) => {
                data::revised(view, id, known, limits::PAGE_MAX)?
            }
            Some(_) | None => Vec::new(),
        };
        self.shard_mut(id.shard()).update(owner, |entry| {
            entry.time = head.activity();
            entry.created = u32::try_from(row.created.0 / MINUTE_MS).unwrap_or(u32::MAX);
            entry.revisions = u32::try_from(head.revisions).unwrap_or(u32::MAX);
            // The last block has the new messages and the details.
            let last = block_of(head.last_seq);
            let messages = head.last_seq.0 - last as u64 * BLOCK_MESSAGES;
            let is_kept =
                has_only_grown && entry.blocks.len() == last + 1 && entry.blocks[last].grow_to(messages);
            if !is_kept {
                entry.blocks.pop();
            }
            if revised.len() == limits::PAGE_MAX {
                entry.blocks.clear();
            }
            entry.blocks.resize_with(last + 1, Block::default);
            for (_, seq) in revised {
                entry.blocks.get_mut(block_of(seq)).map(std::mem::take);
            }
        });
        Ok(())
    }

    /// Returns a listed conversation as a candidate, unless its entry excludes it.
    pub fn candidate(&self, listed: Activity, probe: &Probe) -> Option<Candidate> {
        let entry = self.shard(listed.id.shard()).get(&listed.id.kid());
        match entry.filter(|entry| entry.time == listed.time) {
            Some(entry) => entry.may_match(probe).then(|| Candidate::of(entry, probe)),
            None => Some(Candidate::whole(listed)),
        }
    }
}
