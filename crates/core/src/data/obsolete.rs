//! Tracks where a data group's files may still hold ciphertext that was overwritten, or rows that were
//! deleted. A forced compaction rewrites only those key ranges (ADR 0012).
//!
//! This is one node's knowledge of its own files. It is not replicated and not stored.

use std::collections::BTreeSet;

use eunoe_types::{AttachmentId, ConversationId, Fault};

use super::key_range::{KeyRange, key_ranges};
use super::row::MessageRow;
use crate::{Changes, ShardRange, StateView, table};

/// The table and the next two bytes of a key.
type Prefix = [u8; 3];

/// Limit on tracked prefixes. With more, every key counts as obsolete.
const PREFIXES_MAX: usize = 1 << 16;
/// Length of the key of an attachment's own row. The keys of its chunks are longer.
const ATTACHMENT_KEY_BYTES: usize = 1 + size_of::<ConversationId>() + size_of::<AttachmentId>();

/// Tables whose values never contain ciphertext, so overwriting one leaves nothing to purge. A table that is
/// missing here costs a lookup for each write. One that is listed wrongly makes PURGED untrue.
const TABLES_WITHOUT_CIPHERTEXT: [u8; 22] = [
    table::HEAD,
    table::MESSAGE_ID,
    table::KEY_SET,
    table::SUBJECT,
    table::ERASED_KEY,
    table::PURGE,
    table::DELETION,
    table::CLOSED,
    table::OUT_OF_ORDER_USE,
    table::UPLOAD,
    table::REVISION,
    table::EDIT,
    table::RECORD_OF_KEY,
    table::DESK,
    table::INDEX,
    table::LISTING,
    table::ACTIVITY,
    table::CHANGE,
    table::MESSAGE_JOURNAL,
    table::JOURNAL_ORDER,
    table::SPLIT,
    table::CHILD,
];

/// A superset of the keys under which the files hold overwritten ciphertext or a deleted row.
#[derive(Clone)]
pub struct ObsoleteKeys {
    /// `None` stands for all keys.
    prefixes: Option<BTreeSet<Prefix>>,
}

impl ObsoleteKeys {
    /// All keys, for files whose history is unknown.
    pub fn all() -> Self {
        Self { prefixes: None }
    }

    /// No key.
    pub fn none() -> Self {
        Self {
            prefixes: Some(BTreeSet::new()),
        }
    }

    /// Whether this includes all keys.
    pub fn is_all(&self) -> bool {
        self.prefixes.is_none()
    }

    /// Whether one of these keys may have had ciphertext.
    pub fn may_have_ciphertext(&self) -> bool {
        // There are few tables and up to many thousand prefixes.
        let is_noted = |known: &BTreeSet<Prefix>, table| {
            known.range([table, 0, 0]..=[table, 0xff, 0xff]).next().is_some()
        };
        let mut tables = (0..=u8::MAX).filter(|table| !TABLES_WITHOUT_CIPHERTEXT.contains(table));
        self.prefixes
            .as_ref()
            .is_none_or(|known| tables.any(|table| is_noted(known, table)))
    }

    /// Whether this includes `key`.
    pub fn contains(&self, key: &[u8]) -> bool {
        let has_key =
            |known: &BTreeSet<Prefix>| key.first_chunk::<3>().is_some_and(|start| known.contains(start));
        self.prefixes.as_ref().is_none_or(has_key)
    }

    /// Adds the keys whose values `changes` make obsolete. `before` is the state without the changes.
    pub fn record(&mut self, before: &dyn StateView, changes: &Changes) -> Result<(), Fault> {
        if self.is_all() {
            return Ok(());
        }
        for (key, value) in changes {
            let is_obsolete = match value {
                None => true,
                Some(value) if is_harmless_put(key, value) => false,
                // Only a lookup is safe: one batch may delete a chunk and store another under its key.
                Some(_) => !self.contains(key) && before.get(key)?.is_some(),
            };
            if is_obsolete {
                self.insert(key);
            }
        }
        Ok(())
    }

    /// Adds all keys of `other`.
    pub fn merge(&mut self, other: Self) {
        match other.prefixes {
            Some(prefixes) => prefixes.iter().for_each(|prefix| self.insert(prefix)),
            None => *self = Self::all(),
        }
    }

    fn insert(&mut self, key: &[u8]) {
        let Some(prefixes) = &mut self.prefixes else {
            return;
        };
        match key.first_chunk::<3>() {
            Some(prefix) if prefixes.len() < PREFIXES_MAX => {
                prefixes.insert(*prefix);
            }
            Some(_) | None => *self = Self::all(),
        }
    }

    /// Returns ordered ranges that cover these keys: the steps of [`key_ranges`] that contain one, each
    /// narrowed to its first and last.
    pub fn ranges(&self, shards: ShardRange, steps: u64) -> Vec<KeyRange> {
        let all = key_ranges(shards, steps);
        let Some(prefixes) = &self.prefixes else {
            return all;
        };
        let mut ranges: Vec<KeyRange> = Vec::new();
        let mut last_part = None;
        for prefix in prefixes {
            let step = all.partition_point(|(_, to)| to[..] <= prefix[..]);
            // In a small state the tables share files, which a range for each table would rewrite repeatedly.
            let part = Some((step, (steps > 1).then_some(prefix[0])));
            let end = table::after_prefix(prefix);
            match ranges.last_mut() {
                Some((_, to)) if part == last_part => *to = end,
                Some(_) | None => ranges.push((prefix.to_vec(), end)),
            }
            last_part = part;
        }
        ranges
    }
}

/// Whether a put cannot replace ciphertext. This covers all writes of an append, which so needs no lookup.
fn is_harmless_put(key: &[u8], value: &[u8]) -> bool {
    match key.first() {
        // Message rows are never deleted, and sequence numbers are not reused.
        Some(&table::MESSAGE) => MessageRow::is_as_appended(value).unwrap_or(false),
        Some(&table::ATTACHMENT) => key.len() == ATTACHMENT_KEY_BYTES,
        Some(other) => TABLES_WITHOUT_CIPHERTEXT.contains(other),
        None => false,
    }
}

#[cfg(test)]
mod tests {
    use eunoe_types::{MessageId, Seq, TimeMs};

    use super::*;
    use crate::data::attachment::ChunkRow;
    use crate::data::revision_state::RevisionState;
    use crate::data::row::HeadRow;
    use crate::data::row::MessageFields;
    use crate::{Row, ScanRange};

    const ID: ConversationId = ConversationId([9; 16]);

    /// A state in which every key has this result.
    struct Uniform(fn() -> Result<Option<Vec<u8>>, Fault>);

    const EMPTY: Uniform = Uniform(|| Ok(None));
    const FULL: Uniform = Uniform(|| Ok(Some(vec![1])));
    const UNREADABLE: Uniform = Uniform(|| Err(Fault::broken("a lookup")));

    impl StateView for Uniform {
        fn get(&self, _: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
            (self.0)()
        }

        fn scan(&self, _: &ScanRange<'_>) -> Result<Vec<Row>, Fault> {
            Ok(Vec::new())
        }
    }

    fn quarter() -> ShardRange {
        ShardRange::new(0, 63).unwrap()
    }

    fn is_recorded(before: &Uniform, key: &[u8], value: Vec<u8>) -> bool {
        let mut keys = ObsoleteKeys::none();
        keys.record(before, &Changes::from([(key.to_vec(), Some(value))]))
            .unwrap();
        keys.contains(key)
    }

    fn deleted(keys: impl IntoIterator<Item = Vec<u8>>) -> ObsoleteKeys {
        let changes: Changes = keys.into_iter().map(|key| (key, None)).collect();
        let mut obsolete = ObsoleteKeys::none();
        obsolete.record(&UNREADABLE, &changes).unwrap();
        obsolete
    }

    fn message(envelope: &[u8], state: RevisionState) -> Vec<u8> {
        let sections = [(0, &b"first"[..]), (1, envelope)].into_iter();
        let attachments = [AttachmentId([3; 16])];
        MessageRow::encode(MessageFields {
            id: &MessageId([1; 16]),
            time: TimeMs(5),
            participant: 0,
            purpose: 0,
            sections,
            attachments: &attachments,
            revision_state: &state,
            parent: None,
        })
    }

    #[test]
    fn an_append_needs_no_lookup_and_no_rewrite() {
        let row = message(b"second", RevisionState::Original);
        assert!(!is_recorded(&UNREADABLE, &MessageRow::key(&ID, Seq(1)), row));
        assert!(!is_recorded(&UNREADABLE, &HeadRow::key(&ID), vec![1]));
    }

    #[test]
    fn a_purged_or_edited_message_is_recorded() {
        let edited = RevisionState::Edited {
            number: 1,
            time: TimeMs(6),
            revision: 1,
        };
        for row in [
            message(b"", RevisionState::Original),
            message(b"new", edited),
            vec![0xee],
        ] {
            assert!(is_recorded(&FULL, &MessageRow::key(&ID, Seq(1)), row));
        }
    }

    #[test]
    fn other_rows_are_recorded_if_they_replace_one() {
        let chunk = ChunkRow::key(&ID, &AttachmentId([3; 16]), 0);
        for key in [chunk, vec![table::RECORD, 39, 9, 9], vec![0xee, 1, 2]] {
            assert!(!is_recorded(&EMPTY, &key, vec![1]));
            assert!(is_recorded(&FULL, &key, vec![1]));
        }
    }

    #[test]
    fn ranges_are_narrowed_to_the_obsolete_keys_of_each_step() {
        let keys = [[0x10, 1, 1], [0x14, 2, 0], [0x14, 3, 0xff], [0x14, 0x3f, 7]];
        let obsolete = deleted(keys.map(|key| key.to_vec()));
        let expected: [KeyRange; 3] = [
            (vec![0x10, 1, 1], vec![0x10, 1, 2]),
            (vec![0x14, 2, 0], vec![0x14, 4]),
            (vec![0x14, 0x3f, 7], vec![0x14, 0x3f, 8]),
        ];
        assert_eq!(obsolete.ranges(quarter(), 8), expected);
        let single: [KeyRange; 1] = [(vec![0x10, 1, 1], vec![0x14, 0x3f, 8])];
        assert_eq!(obsolete.ranges(quarter(), 1), single);
        assert!(ObsoleteKeys::none().ranges(quarter(), 8).is_empty());
    }

    #[test]
    fn a_deleted_row_of_an_index_had_no_ciphertext() {
        let index = vec![table::ACTIVITY, 1, 2];
        assert!(!deleted([index.clone()]).may_have_ciphertext());
        assert!(deleted([index, MessageRow::key(&ID, Seq(1))]).may_have_ciphertext());
        assert!(ObsoleteKeys::all().may_have_ciphertext());
    }

    #[test]
    fn keys_that_cannot_be_tracked_require_a_full_rewrite() {
        let too_many = (0..=PREFIXES_MAX as u32).map(|number| number.to_be_bytes()[1..].to_vec());
        let mut merged = ObsoleteKeys::none();
        merged.merge(ObsoleteKeys::all());
        for obsolete in [deleted([vec![table::PURGE]]), deleted(too_many), merged] {
            assert_eq!(obsolete.ranges(quarter(), 8), key_ranges(quarter(), 8));
        }
    }
}
