//! Splits a group's keys into ranges, so that its files can be rewritten in steps.

use crate::{ShardRange, table};

/// The keys from the first, up to but excluding the second.
pub type KeyRange = (Vec<u8>, Vec<u8>);

/// Splits the whole key space into consecutive ranges. The messages and the attachments of `shards` are each
/// cut into `steps` parts of similar size.
pub fn key_ranges(shards: ShardRange, steps: u64) -> Vec<KeyRange> {
    // A conversation's id starts with its shard, and the rest is random. Cuts use two bytes of it, because a
    // group may have only a few shards.
    let start = u64::from(shards.first().0) << 8;
    let width = (shards.count() as u64) << 8;
    let steps = steps.min(width).max(1);
    let cut = |table: u8| {
        let inside = (1..steps).map(move |number| {
            let [.., shard, next] = (start + number * width / steps).to_be_bytes();
            vec![table, shard, next]
        });
        inside.chain([vec![table + 1]])
    };
    // Messages and attachments hold nearly all the bytes, in an unknown proportion.
    let cuts = [table::MESSAGE, table::ATTACHMENT].into_iter().flat_map(cut);
    let cuts = cuts.chain([vec![u8::MAX]]);
    let mut from = vec![0];
    cuts.map(|to| (std::mem::replace(&mut from, to.clone()), to))
        .collect()
}

#[cfg(test)]
mod tests {
    use eunoe_types::{GroupId, VirtualShard};

    use super::*;
    use crate::ShardMap;

    fn shards(group: u32, data_groups: u32) -> ShardRange {
        ShardMap::initial(data_groups).shards(GroupId(group)).unwrap()
    }

    #[test]
    fn ranges_cover_every_key_once() {
        for (group, data_groups) in [(1, 1), (2, 3), (4, 4), (64, 64)] {
            for steps in [0, 1, 7, 300, u64::MAX] {
                let ranges = key_ranges(shards(group, data_groups), steps);
                assert_eq!(ranges[0].0, [0]);
                assert_eq!(ranges[ranges.len() - 1].1, [u8::MAX]);
                assert!(ranges.iter().all(|(from, to)| from < to));
                assert!(ranges.array_windows().all(|[first, second]| first.1 == second.0));
            }
        }
    }

    #[test]
    fn steps_hold_equal_parts_of_the_groups_own_shards() {
        for (group, data_groups, steps) in [(1, 1, 5), (2, 3, 7), (4, 4, 8), (64, 64, 300)] {
            let ranges = key_ranges(shards(group, data_groups), steps);
            for table in [table::MESSAGE, table::ATTACHMENT] {
                let mut counts = vec![0u64; ranges.len()];
                for [shard, next] in (0..=u16::MAX).map(u16::to_be_bytes) {
                    if VirtualShard(shard).group(data_groups) == GroupId(group) {
                        let key = [table, shard, next, 7];
                        counts[ranges.partition_point(|(_, to)| to[..] <= key[..])] += 1;
                    }
                }
                counts.retain(|count| *count > 0);
                counts.sort_unstable();
                assert_eq!(counts.len() as u64, steps, "no step is empty");
                assert!(counts[counts.len() - 1] - counts[0] <= 1, "{counts:?}");
            }
        }
    }

    #[test]
    fn one_step_does_not_cut_the_messages() {
        assert_eq!(key_ranges(ShardRange::ALL, 1).len(), 3);
    }
}
