//! Which scheduled backup sets are kept. The lists are oldest first.

use std::collections::BTreeSet;

use eunoe_backup::Header;
use eunoe_core::control::{ExportRow, GenesisRow};
use eunoe_types::{Incarnation, TimeMs};

use crate::backup::can_decrypt;

pub(super) const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;
/// All sets of this period are kept, but at most this many. A drill may be reading one.
const RECENT: (u64, usize) = (2 * HOUR_MS, 120);
/// The first data set of each hour and of each day is kept for this long.
const STEPS: [(u64, u64); 2] = [(HOUR_MS, 2 * DAY_MS), (DAY_MS, 14 * DAY_MS)];

fn is_within(set: &Header, period: u64, now: TimeMs) -> bool {
    set.created.0.saturating_add(period) > now.0
}

fn recent(sets: &[Header], now: TimeMs) -> impl Iterator<Item = &Header> {
    let newest = sets.iter().rev().take(RECENT.1);
    newest.filter(move |set| is_within(set, RECENT.0, now))
}

/// Returns the key trees to keep, or `None` if none is of the exported epoch. Vaults have no earlier root.
pub(super) fn kept_keys(
    keys: &[Header],
    incarnation: Incarnation,
    export: ExportRow,
    now: TimeMs,
) -> Option<Vec<Header>> {
    let epoch = |set: &Header| (set.incarnation, set.epoch);
    let exported = (incarnation, export.epoch);
    let usable = Vec::from_iter(keys.iter().copied().filter(|set| epoch(set) >= exported));
    let newest_exported = usable.iter().rfind(|set| epoch(set) == exported)?;
    let recorded = usable.iter().filter(|set| set.created == export.time);
    let kept = recent(&usable, now).chain(recorded).chain([newest_exported]);
    Some(kept.chain(usable.last()).copied().collect())
}

/// Returns the data to keep. That includes the newest that each of the kept key trees can decrypt, at any age.
pub(super) fn kept_data(data: &[Header], keys: &[Header], genesis: &GenesisRow, now: TimeMs) -> Vec<Header> {
    let mut kept = Vec::from_iter(recent(data, now).copied());
    for (step, period) in STEPS {
        let mut seen = BTreeSet::new();
        let firsts = data.iter().filter(|set| seen.insert(set.created.0 / step));
        kept.extend(firsts.filter(|set| is_within(set, period, now)));
    }
    for keys in keys {
        kept.extend(data.iter().rfind(|data| can_decrypt(keys, data, genesis)));
    }
    kept
}

#[cfg(test)]
mod tests {
    use eunoe_core::control::BackupSetKind;
    use eunoe_types::{NodeId, Realm};

    use super::*;
    use crate::backup::prune::tests::genesis;

    const MINUTE_MS: u64 = 60_000;

    fn set(minute: u64, epoch: u64) -> Header {
        Header {
            kind: BackupSetKind::Data,
            realm: Realm::default(),
            incarnation: Incarnation(2),
            data_groups: 4,
            epoch,
            control_index: minute,
            created: TimeMs(minute * MINUTE_MS),
            node: NodeId(1),
        }
    }

    fn minutes(sets: Vec<Header>) -> BTreeSet<u64> {
        sets.iter().map(|set| set.control_index).collect()
    }

    #[test]
    fn twenty_days_leave_two_hours_of_minutes_two_days_of_hours_and_fourteen_days() {
        let mut data = Vec::new();
        let last = 20 * 1_440 + 30;
        for minute in 0..=last {
            data.push(set(minute, 0));
            if minute % 10 == 0 {
                let now = TimeMs(minute * MINUTE_MS);
                let kept = minutes(kept_data(&data, &[set(minute, 0)], &genesis(), now));
                data.retain(|set| kept.contains(&set.control_index));
            }
        }
        let hours = (18 * 24 + 1..=20 * 24).map(|it| it * 60);
        let days = (7..=20).map(|it| it * 1_440);
        let expected = (last - 119..=last).chain(hours).chain(days);
        assert_eq!(minutes(data), expected.collect());
    }

    #[test]
    fn the_newest_pair_that_can_be_restored_is_kept_at_any_age() {
        let now = TimeMs(100 * DAY_MS);
        let incarnation = Incarnation(2);
        let keys = [set(1, 4), set(2, 5), set(3, 5), set(4, 5), set(7, 6), set(9, 6)];
        let export = |epoch| ExportRow {
            epoch,
            index: 2,
            time: keys[1].created,
        };
        let kept = kept_keys(&keys, incarnation, export(5), now).unwrap();
        let data = [1, 3, 6, 8, 10].map(|minute| set(minute, 0));
        assert_eq!(
            minutes(kept_data(&data, &kept, &genesis(), now)),
            [1, 3, 8].into()
        );
        assert_eq!(minutes(kept), [2, 4, 9].into());
        assert_eq!(kept_keys(&keys, incarnation, export(7), now), None);
    }
}
