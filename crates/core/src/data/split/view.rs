//! Views that hide the rows of other shards. A lookup is not filtered, because its caller has chosen the group by
//! the shard of what it looks up. Only a listing is: the journal names the conversations of all shards.

use eunoe_types::{Fault, VirtualShard};

use super::owner::{Owner, is_by_conversation, successor};
use super::row::{SplitRow, SplitStage};
use crate::{Row, RowVisitor, ScanRange, ShardRange, StateView, table};

/// Runs `read` on the rows of `shards`, or of the whole group if the caller knows of no split of it. `None` if the
/// group has given up some of these shards.
pub fn read_shards<T>(
    view: &dyn StateView,
    shards: Option<ShardRange>,
    read: impl FnOnce(&dyn StateView) -> T,
) -> Result<Option<T>, Fault> {
    Ok(match (SplitRow::read(view)?, shards) {
        (None, None) => Some(read(view)),
        (Some(_), None) => None,
        (Some(own), Some(shards)) if !own.shards.covers(shards) => None,
        (Some(own), Some(shards)) if own.shards == shards && own.stage == SplitStage::Done => {
            Some(read(view))
        }
        (_, Some(shards)) => Some(read(&Within { view, shards })),
    })
}

/// Runs `read` on the rows of the group's own shards.
pub fn read_own<T>(
    view: &dyn StateView,
    read: impl FnOnce(&dyn StateView) -> Result<T, Fault>,
) -> Result<T, Fault> {
    match SplitRow::read(view)?.filter(|own| own.stage != SplitStage::Done) {
        Some(SplitRow { shards, .. }) => read(&Within { view, shards }),
        None => read(view),
    }
}

struct Within<'a> {
    view: &'a dyn StateView,
    shards: ShardRange,
}

impl Within<'_> {
    fn is_within_one_shard(&self, range: &ScanRange<'_>) -> bool {
        matches!(range.from.first_chunk(), Some(start @ [table, shard])
            if is_by_conversation(*table) && self.shards.contains(VirtualShard(*shard)) && range.to.starts_with(start))
    }

    fn foreign_owner(&self, key: &[u8], value: &[u8]) -> Option<Owner> {
        Owner::of(key, value).filter(|owner| !self.shards.contains(owner.shard))
    }
}

impl StateView for Within<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        if key.first() == Some(&table::LISTING) && self.foreign_owner(key, &[]).is_some() {
            return Ok(None);
        }
        self.view.get(key)
    }

    fn get_start(&self, key: &[u8], bytes: usize) -> Result<Option<Vec<u8>>, Fault> {
        self.view.get_start(key, bytes)
    }

    fn scan(&self, range: &ScanRange<'_>) -> Result<Vec<Row>, Fault> {
        let mut rows = Vec::new();
        self.visit(range, &mut |key, value| {
            rows.push((key.to_vec(), value.to_vec()));
            Ok(())
        })?;
        Ok(rows)
    }

    fn visit(&self, range: &ScanRange<'_>, take: RowVisitor<'_>) -> Result<(), Fault> {
        if self.is_within_one_shard(range) {
            return self.view.visit(range, take);
        }
        let mut from = range.from.to_vec();
        let mut to = range.to.to_vec();
        let mut rows_max = range.rows_max;
        let mut bytes_max = range.bytes_max;
        while from < to {
            let rest = ScanRange {
                from: &from,
                to: &to,
                rows_max,
                bytes_max,
                ..*range
            };
            let rows = self.view.scan(&rest)?;
            for (key, value) in rows
                .iter()
                .filter(|row| self.foreign_owner(&row.0, &row.1).is_none())
            {
                take(key, value)?;
                rows_max -= 1;
                bytes_max = bytes_max.saturating_sub(value.len());
                if rows_max == 0 || bytes_max == 0 {
                    return Ok(());
                }
            }
            let Some((key, value)) = rows.last() else { break };
            match (range.backward, self.foreign_owner(key, value)) {
                (true, _) => to.clone_from(key),
                (false, Some(owner)) => from = owner.next_across(key, self.shards),
                (false, None) => from = successor(key),
            }
        }
        Ok(())
    }
}
