//! Which data group holds which virtual shards (ADR 0040). A split gives the upper half of a group's shards to a new
//! group, whose id is the next one.

use eunoe_types::limits::DATA_GROUPS_MAX;
use eunoe_types::{DecodeError, GroupId, VirtualShard};

use crate::encoding::value;

/// Consecutive shards, at least one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ShardRange {
    first: u8,
    last: u8,
}

value! {
    ShardRange: |it, e| e.u8(it.first).u8(it.last),
    |d| Self::new(d.u8()?, d.u8()?).ok_or(DecodeError::Range),
}

impl ShardRange {
    /// All shards.
    pub const ALL: Self = Self {
        first: 0,
        last: u8::MAX,
    };

    /// The shards from `first` to `last`, if there are any.
    pub fn new(first: u8, last: u8) -> Option<Self> {
        (first <= last).then_some(Self { first, last })
    }

    /// One shard.
    pub fn of(VirtualShard(shard): VirtualShard) -> Self {
        Self {
            first: shard,
            last: shard,
        }
    }

    /// The lowest shard.
    pub fn first(self) -> VirtualShard {
        VirtualShard(self.first)
    }

    /// The highest shard.
    pub fn last(self) -> VirtualShard {
        VirtualShard(self.last)
    }

    /// The number of shards.
    pub fn count(self) -> usize {
        usize::from(self.last - self.first) + 1
    }

    /// Whether it has a shard.
    pub fn contains(self, shard: VirtualShard) -> bool {
        (self.first..=self.last).contains(&shard.0)
    }

    /// Whether it has all shards of `other`.
    pub fn covers(self, other: Self) -> bool {
        self.first <= other.first && other.last <= self.last
    }

    /// The lower and the upper half, unless it has only one shard.
    pub fn halves(self) -> Option<(Self, Self)> {
        let middle = self.first.midpoint(self.last);
        Self::new(self.first, middle).zip(Self::new(middle.checked_add(1)?, self.last))
    }
}

/// The shards of all data groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardMap {
    /// The shards of each group, in the order of the ids.
    ranges: Vec<ShardRange>,
    /// For each split, the group that was split.
    parents: Vec<GroupId>,
    /// The group of each shard.
    groups: [GroupId; 256],
}

impl ShardMap {
    /// The map of a realm that was created with this many data groups.
    pub fn initial(count: u32) -> Self {
        let group_of = |shard| VirtualShard(shard).group(count);
        let shards = Vec::from_iter(0..=u8::MAX);
        let runs = shards.chunk_by(|one, next| group_of(*one) == group_of(*next));
        Self {
            ranges: runs
                .filter_map(|run| ShardRange::new(*run.first()?, *run.last()?))
                .collect(),
            parents: Vec::new(),
            groups: std::array::from_fn(|shard| group_of(shards[shard])),
        }
    }

    /// The map after these groups were split in turn. `None` if one of them could not be.
    pub fn after(initial: u32, parents: impl IntoIterator<Item = GroupId>) -> Option<Self> {
        parents.into_iter().try_fold(Self::initial(initial), Self::split)
    }

    /// The map after one more split. `None` if the group is unknown or has one shard, or the groups are too many.
    pub fn split(mut self, parent: GroupId) -> Option<Self> {
        let (kept, given) = self.shards(parent)?.halves()?;
        let child = GroupId(self.count() + 1);
        self.ranges[parent.0 as usize - 1] = kept;
        self.ranges.push(given);
        self.parents.push(parent);
        self.groups[usize::from(given.first)..=usize::from(given.last)].fill(child);
        (child.0 <= DATA_GROUPS_MAX).then_some(self)
    }

    /// The number of data groups.
    pub fn count(&self) -> u32 {
        u32::try_from(self.ranges.len()).unwrap_or(u32::MAX)
    }

    /// The number of data groups with which the realm was created.
    pub fn initial_count(&self) -> u32 {
        u32::try_from(self.ranges.len() - self.parents.len()).unwrap_or(u32::MAX)
    }

    /// For each split, the group that was split.
    pub fn parents(&self) -> &[GroupId] {
        &self.parents
    }

    /// The group that a group was split from.
    pub fn parent(&self, id: GroupId) -> Option<GroupId> {
        let split = id.0.checked_sub(self.initial_count() + 1)?;
        self.parents.get(split as usize).copied()
    }

    /// The group of a shard.
    pub fn group_of(&self, shard: VirtualShard) -> GroupId {
        self.groups[usize::from(shard.0)]
    }

    /// The shards of a data group.
    pub fn shards(&self, id: GroupId) -> Option<ShardRange> {
        self.ranges.get((id.0 as usize).checked_sub(1)?).copied()
    }

    /// The number of splits that have halved a group's shards.
    pub fn depth(&self, id: GroupId) -> u32 {
        let mut depths = vec![0; self.initial_count() as usize + 1];
        for parent in self.parents.iter().map(|parent| parent.0 as usize) {
            depths[parent] += 1;
            depths.push(depths[parent]);
        }
        depths.get(id.0 as usize).copied().unwrap_or_default()
    }

    /// The shards of each group, the lowest first.
    pub fn ranges(&self) -> Vec<ShardRange> {
        let mut ranges = self.ranges.clone();
        ranges.sort_unstable();
        ranges
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_split_gives_the_upper_half_to_the_next_id() {
        let map = ShardMap::after(3, [2, 4].map(GroupId)).unwrap();
        let group = |id| {
            let id = GroupId(id);
            let shards = map.shards(id).unwrap();
            (
                shards.first,
                shards.last,
                map.parent(id).map(|it| it.0),
                map.depth(id),
            )
        };
        let expected = [
            (0, 85, None, 0),
            (86, 128, None, 1),
            (171, 255, None, 0),
            (129, 149, Some(2), 2),
            (150, 170, Some(4), 2),
        ];
        assert_eq!([1, 2, 3, 4, 5].map(group), expected);
        for shard in (0..=u8::MAX).map(VirtualShard) {
            assert!(map.shards(map.group_of(shard)).unwrap().contains(shard));
        }
    }

    #[test]
    fn splits_end_at_one_shard_and_at_the_most_groups() {
        assert!(ShardMap::after(1, [GroupId(1); 8]).is_some());
        assert_eq!(ShardMap::after(1, [GroupId(1); 9]), None);
        assert_eq!(ShardMap::after(DATA_GROUPS_MAX, [GroupId(1)]), None);
        for unknown in [0, 5] {
            assert_eq!(ShardMap::after(4, [GroupId(unknown)]), None);
        }
    }
}
