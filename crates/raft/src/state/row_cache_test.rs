//! Tests that the row cache saves lookups, and that no view shows a value of another state.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use proptest::prelude::*;

use super::*;

#[derive(Default)]
struct Stored {
    rows: RefCell<Rc<Changes>>,
    reads: Cell<usize>,
}

struct Snapshot<'a>(Rc<Changes>, &'a Cell<usize>);

impl Stored {
    fn view(&self) -> Snapshot<'_> {
        Snapshot(self.rows.borrow().clone(), &self.reads)
    }

    fn write(&self, changes: Changes) {
        Rc::make_mut(&mut self.rows.borrow_mut()).extend(changes);
    }

    fn commit(&self, cache: &RowCache, key: &[u8], value: Option<Vec<u8>>) {
        let write = |changes| {
            self.write(changes);
            Ok(())
        };
        cache.commit([(key.to_vec(), value)].into(), write).unwrap();
    }

    fn get(&self, cache: &RowCache, key: &[u8]) -> Option<Vec<u8>> {
        cache.for_reader(|| self.view()).get(key).unwrap()
    }
}

impl StateView for Snapshot<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        self.1.set(self.1.get() + 1);
        Ok(self.0.get(key).cloned().flatten())
    }

    fn scan(&self, _: &ScanRange<'_>) -> Result<Vec<Row>, Fault> {
        Ok(Vec::new())
    }
}

#[test]
fn a_small_row_is_read_once_and_tracks_commits() {
    let cache = RowCache::default();
    let stored = Stored::default();
    let large = Some(vec![3; VALUE_BYTES_MAX + 1]);
    for (value, reads) in [
        (None, 1),
        (Some(vec![1]), 1),
        (None, 1),
        (large, 2),
        (Some(vec![2]), 3),
        (Some(vec![]), 3),
    ] {
        stored.commit(&cache, &[7], value.clone());
        assert_eq!((stored.get(&cache, &[7]), stored.reads.get()), (value, reads));
    }
}

#[test]
fn only_commands_add_a_row_with_an_id() {
    let cache = RowCache::default();
    let stored = Stored::default();
    let key = [7; 17];
    stored.get(&cache, &key);
    cache.for_commands(|| stored.view()).get(&key).unwrap();
    stored.get(&cache, &key);
    assert_eq!(stored.reads.get(), 2);
}

#[test]
fn the_cache_is_bounded_and_keeps_a_row_that_is_read() {
    let cache = RowCache::default();
    let stored = Stored::default();
    for key in 0..4 * ROWS_MIN {
        stored.get(&cache, &key.to_be_bytes());
        stored.get(&cache, b"hot");
    }
    assert_eq!(stored.reads.get(), 4 * ROWS_MIN + 1);
    let sizes = cache
        .shards
        .iter()
        .map(lock)
        .map(|it| it.young.len() + it.old.len());
    assert!(sizes.sum::<usize>() <= 2 * ROWS_MIN);
}

#[test]
fn a_commit_reaches_a_row_of_the_old_generation() {
    let cache = RowCache::default();
    let stored = Stored::default();
    stored.get(&cache, &[7]);
    for key in 0..ROWS_MIN {
        stored.get(&cache, &key.to_be_bytes());
    }
    let key = short(&[7]).unwrap();
    assert!(cache.shard(&key).old.contains_key(&key));
    stored.commit(&cache, &[7], Some(vec![1]));
    assert_eq!(stored.get(&cache, &[7]), Some(vec![1]));
    assert_eq!(stored.get(&cache, &[7, 0]), None);
}

#[test]
fn a_failed_commit_leaves_nothing_in_the_cache() {
    let cache = RowCache::default();
    let stored = Stored::default();
    stored.get(&cache, &[7]);
    let failed = cache.commit([(vec![7], Some(vec![1]))].into(), |_| {
        Err(Fault::broken("no space"))
    });
    assert!(failed.is_err());
    assert_eq!(stored.get(&cache, &[7]), None);
}

proptest! {
    /// Each step commits one row. Views start before, during and after commits, and read at all those moments.
    #[test]
    fn every_view_shows_its_own_state(
        steps in prop::collection::vec((0..3_u8, prop::option::of(any::<u8>()), any::<[(bool, usize, u8); 3]>()), 1..24),
    ) {
        let cache = RowCache::default();
        let stored = Stored::default();
        let views = RefCell::new(Vec::new());
        let read = |(is_new, view, key): (bool, usize, u8)| {
            let mut views = views.borrow_mut();
            if is_new || views.is_empty() {
                views.push(cache.for_reader(|| stored.view()));
            }
            let view = &views[view % views.len()];
            let key = [key % 3];
            assert_eq!(view.get(&key).unwrap(), view.view.get(&key).unwrap());
        };
        for (key, value, [before_write, after_write, after]) in steps {
            let write = |changes| {
                read(before_write);
                stored.write(changes);
                read(after_write);
                Ok(())
            };
            cache.commit([(vec![key], value.map(|it| vec![it]))].into(), write).unwrap();
            read(after);
        }
    }
}
