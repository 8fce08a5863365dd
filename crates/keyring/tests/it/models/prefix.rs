//! Models which roots can still be reconstructed when holders become unresponsive or are replaced, and
//! attempts are aborted. It tests whether checking the holders of the last root is enough, or every older
//! root must be checked too.

use std::collections::{BTreeMap, BTreeSet};

use super::Choices;

const THRESHOLD: usize = 2;
const HISTORIES: u64 = 20_000;

/// A root that keys were wrapped under.
struct Root {
    holders: Vec<u32>,
}

struct World {
    choices: Choices,
    members: Vec<u32>,
    newest: u32,
    roots: Vec<Root>,
    /// The roots that each node holds a share of, including removed nodes.
    shares: BTreeMap<u32, BTreeSet<usize>>,
    unresponsive: BTreeSet<u32>,
    /// For each node, the index of the newest root when it last attested that it holds only that one.
    attested: BTreeMap<u32, usize>,
}

/// Counts of the DESTROYED reports in a history.
#[derive(Clone, Copy, Default)]
struct Reports {
    destroyed: u32,
    /// How many of the reports were false.
    unsound: u32,
}

impl World {
    fn new(seed: u64) -> Self {
        let mut world = Self {
            choices: Choices::new(seed),
            members: vec![0, 1, 2],
            newest: 2,
            roots: Vec::new(),
            shares: BTreeMap::new(),
            unresponsive: BTreeSet::new(),
            attested: BTreeMap::new(),
        };
        world.deal();
        world
    }

    /// Deals a new root among the current members. An unresponsive member stores no share of it.
    fn deal(&mut self) -> usize {
        let root = self.roots.len();
        for member in self
            .members
            .iter()
            .filter(|member| !self.unresponsive.contains(member))
        {
            self.shares.entry(*member).or_default().insert(root);
        }
        let holders = self.members.clone();
        self.roots.push(Root { holders });
        root
    }

    fn replace_one(&mut self) {
        let responsive = self
            .members
            .iter()
            .filter(|member| !self.unresponsive.contains(member));
        if responsive.count() <= THRESHOLD {
            return;
        }
        let removed = self.members.remove(self.choices.below(self.members.len()));
        self.unresponsive.insert(removed);
        self.newest += 1;
        self.members.push(self.newest);
    }

    /// Each responsive node either destroys all but the newest root, or does not get round to it.
    fn destroy(&mut self, newest: usize) {
        let nodes: Vec<u32> = self.shares.keys().copied().collect();
        for node in nodes {
            if !self.unresponsive.contains(&node) && self.choices.percent(80) {
                self.shares.insert(node, BTreeSet::from([newest]));
                self.attested.insert(node, newest);
            }
        }
    }

    /// Whether enough holders of a root attested, after it was dealt, that they destroyed their shares.
    fn is_closed(&self, root: usize) -> bool {
        let holders = &self.roots[root].holders;
        let attesters = holders
            .iter()
            .filter(|holder| self.attested.get(holder).is_some_and(|newest| *newest > root));
        attesters.count() > holders.len() - THRESHOLD
    }

    fn can_rebuild(&self, root: usize) -> bool {
        let has = |holder: &&u32| self.shares.get(holder).is_some_and(|roots| roots.contains(&root));
        self.roots[root].holders.iter().filter(has).count() >= THRESHOLD
    }
}

fn history(seed: u64, all_older: bool) -> Reports {
    let mut world = World::new(seed);
    let mut reports = Reports::default();
    let mut current = 0;
    for _ in 0..3 + world.choices.below(6) {
        if world.choices.percent(40) {
            world.replace_one();
        }
        if world.choices.percent(30) {
            world.deal(); // An aborted attempt, whose shares are already distributed.
        }
        let newest = world.deal();
        world.destroy(newest);
        let mut older = (0..newest).rev();
        let closed = match all_older {
            true => older.all(|root| world.is_closed(root)),
            false => world.is_closed(current),
        };
        current = newest;
        if closed {
            reports.destroyed += 1;
            reports.unsound += u32::from((0..newest).any(|root| world.can_rebuild(root)));
        }
    }
    reports
}

fn all_histories(all_older: bool) -> Reports {
    (0..HISTORIES).fold(Reports::default(), |sum, seed| {
        let reports = history(seed, all_older);
        Reports {
            destroyed: sum.destroyed + reports.destroyed,
            unsound: sum.unsound + reports.unsound,
        }
    })
}

#[test]
fn e26_destroyed_is_sound_when_every_older_root_counts() {
    let reports = all_histories(true);
    eprintln!(
        "{} times DESTROYED, {} unsound",
        reports.destroyed, reports.unsound
    );
    assert!(
        reports.destroyed > 10_000,
        "too few reports: {}",
        reports.destroyed
    );
    assert_eq!(reports.unsound, 0);
}

#[test]
fn e26_destroyed_is_unsound_when_only_the_last_root_counts() {
    let reports = all_histories(false);
    eprintln!(
        "{} times DESTROYED, {} unsound",
        reports.destroyed, reports.unsound
    );
    assert!(
        reports.unsound > 100,
        "too few unsound reports: {}",
        reports.unsound
    );
}

/// For each sub-key, the holders that lack it: every set of `threshold - 1` holders.
fn sub_keys(holders: u32, threshold: u32) -> Vec<u32> {
    let sets = 0..1_u32 << holders;
    sets.filter(|set| set.count_ones() == threshold - 1).collect()
}

#[test]
fn e26_threshold_holders_have_all_sub_keys_and_one_fewer_lack_one() {
    for (holders, threshold, count) in [
        (1, 1, 1),
        (3, 2, 3),
        (4, 2, 4),
        (5, 3, 10),
        (7, 4, 35),
        (9, 5, 126),
    ] {
        let sub_keys = sub_keys(holders, threshold);
        assert_eq!(sub_keys.len(), count);
        for group in 0..1_u32 << holders {
            let lacking = sub_keys.iter().filter(|lacks| group & !**lacks == 0).count();
            let expected = match group.count_ones() {
                all if all >= threshold => 0,
                one_fewer if one_fewer == threshold - 1 => 1,
                _ => continue,
            };
            assert_eq!(lacking, expected, "{holders} {threshold} {group:b}");
        }
    }
}
