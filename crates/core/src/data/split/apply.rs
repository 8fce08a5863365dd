//! Applies the steps of a split, and refuses the operations that a split rules out.

use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{Fault, GroupId, VirtualShard};

use super::owner::{Owner, successor};
use super::row::{SplitRow, SplitStage, SplitStep};
use crate::data::command::Operation;
use crate::data::purge_row::PurgeRow;
use crate::data::reply::Rejection;
use crate::{Changes, ScanRange, ShardRange, StateView, Txn, table};

/// The rows that one step reads, and the bytes of their values after which it ends early. Replicas of all releases
/// must agree on these.
const TRIM_ROWS: usize = 4_096;
const TRIM_BYTES: usize = 8 << 20;
/// The rows of one scan. Each may be a chunk of an attachment.
const TRIM_BATCH: usize = 16;

impl SplitRow {
    /// Returns why the group does not accept an operation.
    pub(in crate::data) fn refuses(&self, operation: &Operation<'_>) -> Option<Rejection> {
        if self.foreign_shard(operation).is_some() && !sabotage::is(Sabotage::WriteToFormerGroup) {
            return Some(Rejection::OtherGroup);
        }
        match (&self.stage, operation) {
            (_, Operation::Split(_)) => None,
            // A purge would leave the key's ciphertext in the hidden rows.
            (SplitStage::Frozen { .. }, _)
            | (
                SplitStage::Trimming(_),
                Operation::Purge(_) | Operation::ListedPurge(_) | Operation::DeleteErased(_),
            ) => Some(Rejection::Splitting),
            (SplitStage::Trimming(_) | SplitStage::Done, _) => None,
        }
    }

    /// Returns a shard of another group that an operation changes.
    pub(in crate::data) fn foreign_shard(&self, operation: &Operation<'_>) -> Option<VirtualShard> {
        let is_foreign = |shard: &VirtualShard| !self.shards.contains(*shard);
        let conversation = if let Operation::WriteRecords(writes) = operation {
            return writes.iter().map(|write| write.name.shard()).find(is_foreign);
        } else if let Operation::StoreChunk(chunk) = operation {
            chunk.conversation
        } else if let Operation::DropUpload(upload) = operation {
            upload.conversation
        } else if let Operation::RaiseVersion(conversation) = operation {
            *conversation
        } else {
            operation.conversation()?
        };
        Some(conversation.shard()).filter(is_foreign)
    }
}

/// Applies a step at a log index, and updates `own`, which is the group's row.
pub(in crate::data) fn step(
    txn: &mut Txn<'_>,
    own: &mut Option<SplitRow>,
    step: SplitStep,
    index: u64,
) -> Result<(), Fault> {
    let changed = match (step, &*own) {
        (SplitStep::Freeze { child, shards }, own)
            if own
                .as_ref()
                .is_none_or(|own| own.shards == shards && own.frozen_for().is_none()) =>
        {
            shards.halves().map(|(shards, given)| SplitRow {
                shards,
                stage: SplitStage::Frozen { child, given, index },
            })
        }
        (SplitStep::Resume(child), Some(own)) if own.frozen_for() == Some(child) => {
            Some(start_trimming(txn, own.shards)?)
        }
        (
            SplitStep::Trim,
            Some(SplitRow {
                shards,
                stage: SplitStage::Trimming(next),
            }),
        ) => Some(SplitRow {
            shards: *shards,
            stage: trim(txn, *shards, next.clone())?,
        }),
        _ => None,
    };
    if let Some(row) = changed {
        txn.put(SplitRow::KEY.to_vec(), row.encode());
        *own = Some(row);
    }
    Ok(())
}

/// Returns the changes that turn a copy of a frozen state into the first state of `child`, and the log index of that
/// state. `None` for any other state.
pub fn inherit(view: &dyn StateView, child: GroupId) -> Result<Option<(Changes, u64)>, Fault> {
    let own = SplitRow::read(view)?.filter(|own| own.frozen_for() == Some(child));
    let Some(SplitStage::Frozen { given, index, .. }) = own.map(|own| own.stage) else {
        return Ok(None);
    };
    let mut txn = Txn::new(view);
    let row = start_trimming(&mut txn, given)?;
    txn.put(SplitRow::KEY.to_vec(), row.encode());
    Ok(Some((txn.into_changes(), index)))
}

/// Only the half that has the conversation of the purge's cursor keeps the cursor. That half needs it, because the
/// messages of a key set that is marked as erased are not collected again.
fn start_trimming(txn: &mut Txn<'_>, shards: ShardRange) -> Result<SplitRow, Fault> {
    if let Some(mut purge) = txn.decoded(&PurgeRow::key(), PurgeRow::decode)?
        && let Some(_foreign) = purge
            .cursor
            .take_if(|it| !shards.contains(it.conversation.shard()))
    {
        txn.put(PurgeRow::key(), purge.encode());
    }
    let stage = SplitStage::Trimming(vec![table::FIRST]);
    Ok(SplitRow { shards, stage })
}

fn trim(txn: &mut Txn<'_>, shards: ShardRange, mut next: Vec<u8>) -> Result<SplitStage, Fault> {
    let mut rows = 0;
    let mut bytes = 0;
    while rows < TRIM_ROWS && bytes < TRIM_BYTES {
        let batch = txn.scan(&ScanRange {
            from: &next,
            to: &[u8::MAX],
            backward: false,
            rows_max: TRIM_BATCH,
            bytes_max: usize::MAX,
        })?;
        if batch.is_empty() {
            return Ok(SplitStage::Done);
        }
        for (key, value) in batch {
            rows += 1;
            bytes += value.len();
            next = successor(&key);
            match Owner::of(&key, &value) {
                Some(owner) if shards.contains(owner.shard) => next = owner.next_across(&key, shards),
                Some(_) => txn.delete(key),
                None if key[0] == table::ERASED_KEY => next = table::after_prefix(&key[..1]),
                None => {}
            }
        }
    }
    Ok(SplitStage::Trimming(next))
}
