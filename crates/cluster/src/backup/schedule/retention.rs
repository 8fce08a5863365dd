//! Which scheduled backup sets are kept. The lists are oldest first.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_backup::Header;
use eunoe_core::control::{ExportRow, GenesisRow};
use eunoe_types::{Incarnation, TimeMs};

use crate::backup::can_decrypt;

pub(in crate::backup) const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;
/// All sets of this period are kept, but at most this many. A drill may be reading one.
const RECENT: (u64, usize) = (2 * HOUR_MS, 120);
/// The longest that a data set is kept for its time.
const DAILY_MS: u64 = 14 * DAY_MS;
/// The first data set of each hour and of each day is kept for this long.
const STEPS: [(u64, u64); 2] = [(HOUR_MS, 2 * DAY_MS), (DAY_MS, DAILY_MS)];

fn is_within(set: &Header, period: u64, now: TimeMs) -> bool {
    set.created.0.saturating_add(period) > now.0
}

/// The circumstances of one pruning.
#[derive(Clone, Copy)]
pub(super) struct Rule {
    pub(super) now: TimeMs,
    pub(super) keeps_recent: bool,
}

fn recent(sets: &[Header], rule: Rule) -> impl Iterator<Item = &Header> {
    let newest = sets.iter().rev().take(RECENT.1);
    newest.filter(move |set| rule.keeps_recent && is_within(set, RECENT.0, rule.now))
}

/// Returns the key trees to keep, or `None` if none is of the exported epoch. Vaults have no earlier root.
pub(super) fn kept_keys(
    keys: &[Header],
    incarnation: Incarnation,
    export: ExportRow,
    rule: Rule,
) -> Option<Vec<Header>> {
    let epoch = |set: &Header| (set.incarnation, set.epoch);
    let exported = (incarnation, export.epoch);
    let usable = Vec::from_iter(keys.iter().copied().filter(|set| epoch(set) >= exported));
    let newest_exported = usable.iter().rfind(|set| epoch(set) == exported)?;
    let recorded = usable.iter().filter(|set| set.created == export.time);
    let kept = recent(&usable, rule).chain(recorded).chain([newest_exported]);
    Some(kept.chain(usable.last()).copied().collect())
}

/// Returns the data to keep. That includes the newest that each of the kept key trees can decrypt, at any age.
pub(super) fn kept_data(data: &[Header], keys: &[Header], genesis: &GenesisRow, rule: Rule) -> Vec<Header> {
    let now = rule.now;
    let mut kept = Vec::from_iter(recent(data, rule).copied());
    for (step, period) in STEPS {
        let mut seen = BTreeSet::new();
        let firsts = data.iter().filter(|set| seen.insert(set.created.0 / step));
        kept.extend(firsts.filter(|set| is_within(set, period, now)));
    }
    // After a restore to an earlier time, the former incarnation's last set is the only copy of the later messages.
    let last_of_each = BTreeMap::from_iter(data.iter().map(|set| (set.incarnation, set)));
    kept.extend(
        last_of_each
            .into_values()
            .filter(|set| is_within(set, DAILY_MS, now)),
    );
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
            epoch_start: None,
            control_index: minute,
            created: TimeMs(minute * MINUTE_MS),
            node: NodeId(1),
        }
    }

    fn at(now: TimeMs) -> Rule {
        Rule {
            now,
            keeps_recent: true,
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
                let kept = minutes(kept_data(&data, &[set(minute, 0)], &genesis(), at(now)));
                data.retain(|set| kept.contains(&set.control_index));
            }
        }
        let hours = (18 * 24 + 1..=20 * 24).map(|it| it * 60);
        let days = (7..=20).map(|it| it * 1_440);
        let expected = (last - 119..=last).chain(hours).chain(days);
        assert_eq!(minutes(data), expected.collect());
    }

    #[test]
    fn the_last_set_of_a_former_incarnation_lives_as_long_as_a_daily_one() {
        let former = |minute| Header {
            incarnation: Incarnation(1),
            ..set(minute, 0)
        };
        let data = [former(0), former(10), former(20), set(30, 0)];
        let kept = |now| minutes(kept_data(&data, &[set(30, 0)], &genesis(), at(TimeMs(now))));
        assert_eq!(kept(13 * DAY_MS), [0, 20, 30].into());
        assert_eq!(kept(15 * DAY_MS), [30].into());
    }

    #[test]
    fn a_full_destination_keeps_only_the_hourly_ones_of_the_recent_sets() {
        let data = [50, 59, 60, 61, 62].map(|minute| set(minute, 0));
        let rule = Rule {
            keeps_recent: false,
            ..at(TimeMs(63 * MINUTE_MS))
        };
        assert_eq!(
            minutes(kept_data(&data, &[set(62, 0)], &genesis(), rule)),
            [50, 60, 62].into()
        );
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
        let kept = kept_keys(&keys, incarnation, export(5), at(now)).unwrap();
        let data = [1, 3, 6, 8, 10].map(|minute| set(minute, 0));
        assert_eq!(
            minutes(kept_data(&data, &kept, &genesis(), at(now))),
            [1, 3, 8].into()
        );
        assert_eq!(minutes(kept), [2, 4, 9].into());
        assert_eq!(kept_keys(&keys, incarnation, export(7), at(now)), None);
    }
}
