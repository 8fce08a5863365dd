//! Records the envelopes that were stored, and searches for those of erased keys. The search scans a node's
//! engines and snapshots byte by byte, so it does not depend on the format of any residue.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use eunoe_core::{ScanRange, StateView, data};
use eunoe_store::{LogEngine as _, StateEngine as _, StateFactory as _};
use eunoe_types::{ConversationId, Fault, GroupId, Kid, Seq};

use crate::world::node::Node;
use crate::world::settings::GROUPS_MAX;

/// The last bytes of an envelope, which are unique to it.
type Tag = [u8; 16];

/// Envelopes by their last bytes, each with the keys that are all needed to decrypt it.
#[derive(Default)]
pub(crate) struct Envelopes(BTreeMap<Tag, Vec<Kid>>);

/// The envelopes that no node may still hold.
pub(crate) struct ResidueSearch {
    tags: BTreeSet<Tag>,
    /// The set of two-byte tag prefixes, which rules out almost all offsets quickly.
    prefixes: Vec<bool>,
}

impl Envelopes {
    /// Adds the envelopes of a data group's messages and attachments.
    pub(crate) fn record(&mut self, view: &dyn StateView) -> Result<(), Fault> {
        for (id, last) in data::conversation_heads(view, None, usize::MAX)? {
            for (_, message) in data::messages(view, &id, Seq(1), last, false, usize::MAX, usize::MAX)? {
                for section in &message.sections {
                    self.add(view, &id, section.key_set, &section.envelope)?;
                }
                for file in &message.attachments {
                    let chunks = data::attachment(view, &id, file)?.map_or(0, |row| row.chunks);
                    for number in 0..chunks {
                        if let Some(chunk) = data::chunk(view, &id, file, number)? {
                            self.add(view, &id, chunk.key_set, &chunk.envelope)?;
                        }
                    }
                }
            }
        }
        Ok(())
    }

    fn add(
        &mut self,
        view: &dyn StateView,
        id: &ConversationId,
        key_set: u32,
        envelope: &[u8],
    ) -> Result<(), Fault> {
        // An empty envelope has already been purged.
        if let Some(tag) = envelope
            .last_chunk::<16>()
            .filter(|tag| !self.0.contains_key(*tag))
            && let Some(set) = data::key_set(view, id, key_set)?
        {
            let keys = set.refs.as_slice().iter().map(|key| key.kid);
            self.0.insert(*tag, keys.collect());
        }
        Ok(())
    }

    /// The envelopes that need one of these keys.
    pub(crate) fn of(&self, erased: &BTreeSet<Kid>) -> ResidueSearch {
        let all = self.0.iter();
        let affected = all.filter(|(_, keys)| keys.iter().any(|key| erased.contains(key)));
        ResidueSearch::new(affected.map(|(tag, _)| *tag).collect())
    }
}

fn prefix_index(bytes: [u8; 2]) -> usize {
    u16::from_be_bytes(bytes).into()
}

impl ResidueSearch {
    fn new(tags: BTreeSet<Tag>) -> Self {
        let mut prefixes = vec![false; 1 << 16];
        for [first, second, ..] in &tags {
            prefixes[prefix_index([*first, *second])] = true;
        }
        Self { tags, prefixes }
    }

    /// Whether there is nothing to search for.
    pub(crate) fn is_empty(&self) -> bool {
        self.tags.is_empty()
    }

    fn is_in(&self, bytes: &[u8]) -> bool {
        let mut windows = bytes.windows(size_of::<Tag>());
        windows
            .any(|window| self.prefixes[prefix_index([window[0], window[1]])] && self.tags.contains(window))
    }

    /// Returns where a node still holds any of the envelopes, whether or not it runs their group.
    pub(crate) fn find_on(&self, node: &Node) -> Result<Option<String>, Fault> {
        let found = |location: &str| {
            Ok(Some(format!(
                "node {} has ciphertext of an erased key in {location}",
                node.id
            )))
        };
        for group in (0..=GROUPS_MAX).map(GroupId) {
            let all = ScanRange {
                from: &[1],
                to: &[u8::MAX],
                backward: false,
                rows_max: usize::MAX,
                bytes_max: usize::MAX,
            };
            let rows = node.disk.states.open(group)?.view().scan(&all)?;
            if rows.iter().any(|(_, value)| self.is_in(value)) {
                return found("its state");
            }
            let records = node.disk.log.read(group, 0, u64::MAX, usize::MAX)?;
            if records.iter().any(|record| self.is_in(&record.data)) {
                return found("its log");
            }
            if self.is_in_tree(&node.disk.states.snapshot_dir(group)) {
                return found("a snapshot");
            }
        }
        Ok(None)
    }

    fn is_in_tree(&self, path: &Path) -> bool {
        if let Ok(entries) = std::fs::read_dir(path) {
            return entries.flatten().any(|entry| self.is_in_tree(&entry.path()));
        }
        // A file that has since been deleted holds nothing.
        std::fs::read(path).is_ok_and(|bytes| self.is_in(&bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_envelope_is_found_wherever_it_is() {
        let tag: Tag = std::array::from_fn(|at| at as u8);
        let search = ResidueSearch::new(BTreeSet::from([tag]));
        for before in 0..3 {
            let bytes = [&vec![0; before][..], &tag, &[7]].concat();
            assert!(search.is_in(&bytes), "after {before} bytes");
            assert!(
                !search.is_in(&bytes[..before + 15]),
                "a partial tag does not match"
            );
        }
        let directory = tempfile::tempdir().unwrap();
        std::fs::create_dir(directory.path().join("one")).unwrap();
        assert!(!search.is_in_tree(directory.path()));
        std::fs::write(directory.path().join("one").join("rows"), tag).unwrap();
        assert!(search.is_in_tree(directory.path()));
    }
}
