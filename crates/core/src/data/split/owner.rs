//! Maps every row of a data group to its shard.

use eunoe_types::{Kid, VirtualShard};

use crate::record::Collection;
use crate::{ShardRange, table};

const KID: usize = size_of::<Kid>();
const TIME: usize = size_of::<u64>();

/// The shard that a row belongs to.
#[derive(Clone, Copy)]
pub(super) struct Owner {
    pub(super) shard: VirtualShard,
    /// Where the key has the shard, if all keys that start with the same bytes have it there.
    at: Option<usize>,
}

/// Whether a table's keys start with a conversation's id.
pub(super) fn is_by_conversation(table: u8) -> bool {
    matches!(
        table,
        table::CONVERSATION
            | table::HEAD
            | table::PARTICIPANT
            | table::KEY_SET
            | table::MESSAGE
            | table::MESSAGE_ID
            | table::OUT_OF_ORDER_USE
            | table::ATTACHMENT
            | table::UPLOAD
            | table::REVISION
            | table::EDIT
            | table::DESK
            | table::LISTING
            | table::CHILD
    )
}

impl Owner {
    /// `None` for a row that both halves of a split keep.
    pub(super) fn of(key: &[u8], value: &[u8]) -> Option<Self> {
        match *key.first()? {
            table if is_by_conversation(table) => Self::at(key, 1),
            table::SUBJECT => Self::at(key, 1 + KID),
            table::ACTIVITY => Self::at(key, 1 + KID + TIME),
            table::CLOSED => Self::at(key, 1 + KID + 1 + TIME),
            table::RECORD => Self::of_record(key, 0),
            table::RECORD_OF_KEY => Self::of_record(key, 1 + KID),
            table::CHANGE => Self::at(value, 0).map(Self::unordered),
            _ => None,
        }
    }

    fn at(key: &[u8], at: usize) -> Option<Self> {
        let shard = VirtualShard(*key.get(at)?);
        Some(Self { shard, at: Some(at) })
    }

    fn unordered(self) -> Self {
        Self { at: None, ..self }
    }

    /// The record's own key is at the offset `start`.
    fn of_record(key: &[u8], start: usize) -> Option<Self> {
        let owner = Self::at(key, start + 2)?;
        Some(match Collection::from_tag(key[start + 1]).ok()?.shard_in_id() {
            Some(at) => Self::at(key, start + 2 + KID + at).unwrap_or(owner.unordered()),
            None => owner,
        })
    }

    /// Returns the first key after this row's that may be on the other side: outside `shards` if the row is inside,
    /// and the reverse.
    pub(super) fn next_across(self, key: &[u8], shards: ShardRange) -> Vec<u8> {
        let Some(prefix) = self.at.map(|at| &key[..at]) else {
            return successor(key);
        };
        let next = match shards.contains(self.shard) {
            true => shards.last().0.checked_add(1),
            false => Some(shards.first().0).filter(|first| *first > self.shard.0),
        };
        next.map_or_else(
            || table::after_prefix(prefix),
            |shard| [prefix, &[shard]].concat(),
        )
    }
}

/// Returns the next possible key.
pub(super) fn successor(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}
