//! Builds a table of the people who have identifying attributes, and finds candidates in it. It is built shard by
//! shard, and only a complete shard answers.

use eunoe_core::data::{Query as _, RecordsIn};
use eunoe_core::record::{Collection, RecordName};
use eunoe_core::{ShardRange, StateView};
use eunoe_types::{ConversationId, Fault, Kid, VirtualShard};

use crate::block::{Block, Probe};
use crate::table::{BOTTOM, Coverage, TOP, Table};

/// The records that one step reads.
const STEP: usize = 256;
/// Follows the id of every attribute, because those are text.
const AFTER_ALL_IDS: [u8; 1] = [u8::MAX];

/// The people who may have a value, in the order of their keys.
pub struct Owners {
    /// The candidates.
    pub found: Vec<Kid>,
    /// The first key that was not examined. `None` after the last shard.
    pub rest: Option<Kid>,
    rows: usize,
}

impl Owners {
    /// Starts without any, at a key.
    pub fn new(from: Kid, rows: usize) -> Self {
        Self {
            found: Vec::new(),
            rest: Some(from),
            rows,
        }
    }

    /// Returns the lowest key of a shard.
    pub fn start_of(shard: VirtualShard) -> Kid {
        let mut first = Kid([0; 16]);
        first.0[0] = shard.0;
        first
    }

    /// Adds those of the next shard, and returns whether another of `shards` can follow.
    pub fn add(&mut self, table: &Table, shards: ShardRange, probe: &Probe) -> bool {
        let is_covered = |kid: &Kid| shards.contains(kid.shard()) && table.shard(kid.shard()).is_complete();
        let Some(from) = self.rest.filter(is_covered) else {
            return false;
        };
        let entries = table.shard(from.shard()).probed();
        for entry in entries.filter(|it| it.owner >= from && it.may_match(probe)) {
            if self.found.len() >= self.rows {
                self.rest = Some(entry.owner);
                return false;
            }
            self.found.push(entry.owner);
        }
        self.rest = from
            .shard()
            .0
            .checked_add(1)
            .map(VirtualShard)
            .map(Self::start_of);
        true
    }
}

impl Table {
    /// The ids of the attributes whose values it has.
    pub fn attributes(&self) -> &[Vec<u8>] {
        &self.attributes
    }

    /// Starts again if the policy has made other attributes identifying.
    pub fn select_attributes(&mut self, ids: Vec<Vec<u8>>) {
        if self.attributes != ids {
            self.clear(ShardRange::ALL);
            self.attributes = ids;
        }
    }

    /// Wipes a person's block, and has it built again.
    pub(crate) fn mark_person(&mut self, owner: Kid) {
        let shard = self.shard_mut(owner.shard());
        if shard.coverage.is_some() {
            shard.update(owner, |entry| entry.blocks = [Block::default()].into());
        }
    }

    /// Reads the next attributes in the first of these shards that is not complete.
    pub fn extend_people(
        &mut self,
        view: &dyn StateView,
        tenant: Kid,
        shards: ShardRange,
    ) -> Result<(), Fault> {
        let mut all = (shards.first().0..=shards.last().0).map(VirtualShard);
        let Some(shard) = all.find(|shard| !self.shard(*shard).is_complete()) else {
            return Ok(());
        };
        // The floor has the last person who was read.
        let after = match self.shard(shard).coverage {
            Some(it) => RecordName::new(Collection::Attribute, it.floor.1.kid(), AFTER_ALL_IDS),
            None => RecordName::new(Collection::Attribute, Owners::start_of(shard), []),
        };
        let query = RecordsIn {
            collection: Collection::Attribute,
            after: Some(after),
            rows: STEP,
        };
        let rows = query.run(view)?;
        let last = rows
            .last()
            .map(|(name, _)| name.owner)
            .filter(|it| it.shard() == shard);
        let floor = last.map_or(BOTTOM, |kid| (TOP.0, ConversationId(kid.0)));
        self.shard_mut(shard).coverage = Some(Coverage { change: 0, floor });
        for (name, row) in rows.iter().take_while(|(name, _)| name.owner.shard() == shard) {
            // The last person's rows may continue.
            let is_wanted = self.attributes.contains(&name.id) || Some(name.owner) == last;
            if is_wanted && row.sealed.refs.contains(tenant) {
                self.mark_person(name.owner);
            }
        }
        Ok(())
    }
}
