//! What a restore could use, from the manifests that are in the destination.

use eunoe_backup::{Damage, Header, ListedBackupSet, SetManifest, newest_if_damaged};
use eunoe_core::control::GenesisRow;
use eunoe_types::TimeMs;

/// The backup sets that a restore would use.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Inventory {
    /// The epoch of the newest key trees whose root the vaults still have.
    pub keys_epoch: Option<u64>,
    /// When the oldest part of the newest data that those key trees can decrypt was saved.
    pub data_saved: Option<TimeMs>,
    /// The newest backup set of either kind, if its manifest is damaged or a drill has put its files in doubt.
    pub damaged: Option<String>,
    /// Whether a drill has put those key trees in doubt.
    pub has_damaged_keys: bool,
}

/// The newest backup sets of one kind.
pub(crate) struct Listed {
    pub(crate) sets: Vec<ListedBackupSet>,
    pub(crate) damage: Damage,
}

impl Inventory {
    /// `epochs` are those whose roots the vaults have: the current one, and that of the last recorded export.
    pub(crate) fn of(data: &Listed, keys: &Listed, genesis: &GenesisRow, epochs: &[u64]) -> Self {
        let trees = newest(&keys.sets, |set| {
            set.incarnation == genesis.incarnation && epochs.contains(&set.epoch)
        });
        let restorable =
            trees.and_then(|trees| newest(&data.sets, |set| can_decrypt(&trees.header, set, genesis)));
        let doubted_keys = trees.filter(|set| keys.damage.covers(set));
        let doubted = doubted_keys.or(restorable.filter(|set| data.damage.covers(set)));
        Self {
            has_damaged_keys: doubted_keys.is_some(),
            keys_epoch: trees.map(|set| set.header.epoch),
            data_saved: restorable.map(SetManifest::saved),
            damaged: newest_if_damaged(&data.sets)
                .or(newest_if_damaged(&keys.sets))
                .map(str::to_owned)
                .or(doubted.map(|set| set.header.name())),
        }
    }
}

fn newest(sets: &[ListedBackupSet], is_usable: impl Fn(&Header) -> bool) -> Option<&SetManifest> {
    let complete = sets.iter().filter_map(|set| Some(&set.manifest.as_ref()?.0));
    let usable = complete.filter(|set| is_usable(&set.header));
    usable.max_by_key(|set| set.recency())
}

/// Whether these key trees contain every key that the data is encrypted under. An incarnation restored from
/// older key trees has no record of what its predecessor did after them.
pub fn can_decrypt(keys: &Header, data: &Header, genesis: &GenesisRow) -> bool {
    let position = |set: &Header| (set.incarnation, set.control_index);
    position(data) <= position(keys) && genesis.includes_entry(data.incarnation, data.control_index)
}
