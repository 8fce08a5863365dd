//! A model of the key-wrapping graph. The attacker has every ciphertext ever written, and the keys that
//! remain.

use std::collections::{BTreeMap, BTreeSet};

use super::Choices;

const HISTORIES: u64 = 400;
const SLOTS_MAX: usize = 200;

type Key = usize;
/// A page's level (1 for a leaf page) and its index on that level.
type Page = (usize, usize);

/// A protocol rule that is disabled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum InjectedBug {
    /// Pages of this level keep their keys.
    PageKeyStays(usize),
    /// The root never changes, as in a design with a single master key.
    OneMasterKey,
    /// The row of an erased key is rewrapped with the others.
    RowLeftIn,
}

/// Every ciphertext ever written, as the set of keys that each key unwraps.
#[derive(Default)]
struct WrapGraph {
    keys: usize,
    opens: BTreeMap<Key, BTreeSet<Key>>,
}

impl WrapGraph {
    fn key(&mut self) -> Key {
        self.keys += 1;
        self.keys
    }

    fn wrap(&mut self, under: Key, key: Key) {
        self.opens.entry(under).or_default().insert(key);
    }

    /// All keys that these keys can unwrap, directly or indirectly.
    fn reach(&self, keys: &[Key]) -> BTreeSet<Key> {
        let mut reached: BTreeSet<Key> = keys.iter().copied().collect();
        let mut pending = keys.to_vec();
        while let Some(key) = pending.pop() {
            let below = self.opens.get(&key).into_iter().flatten();
            pending.extend(below.filter(|key| reached.insert(**key)));
        }
        reached
    }
}

struct Tree {
    graph: WrapGraph,
    arity: usize,
    levels: usize,
    bug: Option<InjectedBug>,
    root: Key,
    pages: BTreeMap<Page, Key>,
    rows: BTreeMap<usize, Key>,
}

impl Tree {
    fn new(arity: usize, levels: usize, bug: Option<InjectedBug>) -> Self {
        let mut graph = WrapGraph::default();
        Self {
            root: graph.key(),
            graph,
            arity,
            levels,
            bug,
            pages: BTreeMap::new(),
            rows: BTreeMap::new(),
        }
    }

    fn leaf(&self, slot: usize) -> Page {
        (1, slot / self.arity)
    }

    /// The pages on the path to `slot`, from the top down.
    fn path(&self, slot: usize) -> Vec<Page> {
        let page = |level: usize| (level, slot / self.arity.pow(level as u32));
        (1..=self.levels).rev().map(page).collect()
    }

    fn above(&self, (level, index): Page) -> Key {
        match level == self.levels {
            true => self.root,
            false => self.pages[&(level + 1, index / self.arity)],
        }
    }

    fn create(&mut self, slot: usize) -> Key {
        for page in self.path(slot) {
            if !self.pages.contains_key(&page) {
                let key = self.graph.key();
                self.graph.wrap(self.above(page), key);
                self.pages.insert(page, key);
            }
        }
        let key = self.graph.key();
        self.graph.wrap(self.pages[&self.leaf(slot)], key);
        self.rows.insert(slot, key);
        key
    }

    /// Drops these rows. Pages on their paths get new keys, and the children of every changed page are
    /// rewrapped.
    fn epoch(&mut self, erased: &[usize]) {
        let changed: BTreeSet<Page> = erased.iter().flat_map(|slot| self.path(*slot)).collect();
        if self.bug != Some(InjectedBug::RowLeftIn) {
            self.rows.retain(|slot, _| !erased.contains(slot));
        }
        if self.bug != Some(InjectedBug::OneMasterKey) {
            self.root = self.graph.key();
        }
        let keeps = |page: &&Page| self.bug != Some(InjectedBug::PageKeyStays(page.0));
        for page in changed.iter().filter(keeps) {
            let key = self.graph.key();
            self.pages.insert(*page, key);
        }
        for (page, key) in &self.pages {
            let (level, index) = *page;
            if level == self.levels || changed.contains(&(level + 1, index / self.arity)) {
                self.graph.wrap(self.above(*page), *key);
            }
        }
        for (slot, key) in &self.rows {
            let leaf = self.leaf(*slot);
            if changed.contains(&leaf) {
                self.graph.wrap(self.pages[&leaf], *key);
            }
        }
    }
}

/// Totals of what the attacker reached across all histories.
#[derive(Debug, Default)]
struct Totals {
    erased: usize,
    erased_reached: usize,
    alive: usize,
    alive_lost: usize,
}

fn attack(bug: Option<InjectedBug>) -> Totals {
    let mut totals = Totals::default();
    for seed in 0..HISTORIES {
        let mut choices = Choices::new(seed);
        let arity = [2, 4, 8][choices.below(3)];
        let levels = 2 + choices.below(3);
        let mut tree = Tree::new(arity, levels, bug);
        let slots = arity.pow(levels as u32).min(SLOTS_MAX);
        let mut alive = BTreeMap::new();
        let mut erased = Vec::new();
        for _ in 0..3 + choices.below(23) {
            for _ in 0..choices.below(13) {
                let slot = choices.below(slots);
                alive.entry(slot).or_insert_with(|| tree.create(slot));
            }
            let leaving: Vec<usize> = match choices.percent(70) {
                true => alive
                    .keys()
                    .copied()
                    .filter(|_| choices.percent(20))
                    .take(4)
                    .collect(),
                false => Vec::new(),
            };
            erased.extend(leaving.iter().filter_map(|slot| alive.remove(slot)));
            tree.epoch(&leaving);
        }
        let reached = tree.graph.reach(&[tree.root]);
        totals.erased += erased.len();
        totals.erased_reached += erased.iter().filter(|key| reached.contains(key)).count();
        totals.alive += alive.len();
        totals.alive_lost += alive.values().filter(|key| !reached.contains(key)).count();
    }
    eprintln!("{bug:?}: {totals:?}");
    totals
}

#[test]
fn e26_all_ciphertext_and_the_root_reveal_no_erased_key() {
    let totals = attack(None);
    assert!(
        totals.erased > 1_000 && totals.alive > 1_000,
        "too few erased or live keys: {totals:?}"
    );
    assert_eq!((totals.erased_reached, totals.alive_lost), (0, 0));
}

#[test]
fn e26_a_fixed_master_key_reveals_every_erased_key() {
    let totals = attack(Some(InjectedBug::OneMasterKey));
    assert!(totals.erased > 1_000);
    assert_eq!((totals.erased_reached, totals.alive_lost), (totals.erased, 0));

    let mut graph = WrapGraph::default();
    let master = graph.key();
    let keys: Vec<Key> = (0..1_000).map(|_| graph.key()).collect();
    keys.iter().for_each(|key| graph.wrap(master, *key));
    let reached = graph.reach(&[master]);
    assert!(keys[..500].iter().all(|deleted| reached.contains(deleted)));
}

#[test]
fn e26_every_rule_of_the_tree_is_needed() {
    for bug in [
        InjectedBug::PageKeyStays(1),
        InjectedBug::PageKeyStays(2),
        InjectedBug::RowLeftIn,
    ] {
        assert!(attack(Some(bug)).erased_reached > 100, "{bug:?}");
    }
}

#[test]
fn e26_a_retained_page_key_reveals_keys_erased_from_that_page() {
    let mut tree = Tree::new(8, 3, None);
    let keys: Vec<Key> = (0..200).map(|slot| tree.create(slot)).collect();
    let stale = tree.pages[&tree.leaf(3)];
    tree.epoch(&[3]);
    assert!(!tree.graph.reach(&[tree.root]).contains(&keys[3]));
    assert!(tree.graph.reach(&[tree.root, stale]).contains(&keys[3]));
}
