//! Conformance suite for state engines.

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};

use eunoe_core::{Changes, ScanRange, StateView};
use eunoe_types::GroupId;

use crate::{StateEngine, StateFactory, snapshot};

/// Provides the storage for the state stores of one node.
pub trait StateHarness {
    /// The factory under test.
    type Factory: StateFactory;

    /// Creates a factory over empty storage.
    fn create(&mut self) -> Self::Factory;

    /// Closes the factory cleanly and reopens it. Its engines must already be closed.
    fn reopen(&mut self, factory: Self::Factory) -> Self::Factory;
}

/// Checks every guarantee of [`StateEngine`] and [`StateFactory`] that can be tested without fault injection.
pub fn state_suite<H: StateHarness>(harness: &mut H) {
    a_commit_is_atomic(harness);
    a_view_ignores_later_commits(harness);
    scans_are_ordered_and_bounded(harness);
    scans_find_rows_inserted_among_deleted_ones(harness);
    reserved_keys_are_inaccessible(harness);
    flushed_state_survives(harness);
    a_snapshot_captures_the_state(harness);
    a_checkpoint_matches_its_reported_position(harness);
    a_replaced_state_matches_the_snapshot(harness);
    groups_are_isolated(harness);
}

/// Number of checkpoints taken while another thread commits.
const COPIES: u32 = 4;

pub(super) const A: GroupId = GroupId(1);
pub(super) const B: GroupId = GroupId(12);

pub(super) fn put(rows: &[(&str, &str)]) -> Changes {
    rows.iter()
        .map(|(key, value)| (key.as_bytes().to_vec(), Some(value.as_bytes().to_vec())))
        .collect()
}

pub(super) fn all_rows(view: &impl StateView) -> Vec<String> {
    let range = ScanRange {
        from: &[],
        to: &[0xff; 8],
        backward: false,
        rows_max: usize::MAX,
        bytes_max: usize::MAX,
    };
    let rows = view.scan(&range).expect("read succeeds");
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).expect("the suite writes text");
    rows.into_iter()
        .map(|(key, value)| format!("{}={}", text(key), text(value)))
        .collect()
}

fn a_commit_is_atomic<H: StateHarness>(harness: &mut H) {
    let factory = harness.create();
    let engine = factory.open(A).expect("open succeeds");
    assert_eq!(engine.applied().expect("read succeeds"), None);
    engine
        .commit(put(&[("a", "1"), ("b", "2")]), b"7")
        .expect("commit succeeds");
    let mut changes = put(&[("b", "3"), ("c", "")]);
    changes.insert(b"a".to_vec(), None);
    engine.commit(changes, b"8").expect("commit succeeds");
    assert_eq!(all_rows(&engine.view()), ["b=3", "c="]);
    assert_eq!(engine.view().get(b"a").expect("read succeeds"), None);
    assert_eq!(engine.view().get(b"c").expect("read succeeds"), Some(Vec::new()));
    assert_eq!(engine.applied().expect("read succeeds"), Some(b"8".to_vec()));
    engine
        .commit(Changes::new(), b"9")
        .expect("a commit may change only the applied position");
    assert_eq!(engine.applied().expect("read succeeds"), Some(b"9".to_vec()));
}

fn a_view_ignores_later_commits<H: StateHarness>(harness: &mut H) {
    let factory = harness.create();
    let engine = factory.open(A).expect("open succeeds");
    engine
        .commit(put(&[("a", "old")]), b"1")
        .expect("commit succeeds");
    let view = engine.view();
    engine
        .commit(put(&[("a", "new"), ("b", "new")]), b"2")
        .expect("commit succeeds");
    engine.flush().expect("flush succeeds");
    assert_eq!(all_rows(&view), ["a=old"]);
    assert_eq!(view.get(b"b").expect("read succeeds"), None);
    assert_eq!(all_rows(&engine.view()), ["a=new", "b=new"]);
}

fn scans_are_ordered_and_bounded<H: StateHarness>(harness: &mut H) {
    let factory = harness.create();
    let engine = factory.open(A).expect("open succeeds");
    engine
        .commit(put(&[("a", "1111"), ("b", "2222"), ("ba", "3333")]), b"1")
        .expect("commit succeeds");
    engine.flush().expect("flush succeeds");
    engine
        .commit(put(&[("c", "4444"), ("d", "5555")]), b"2")
        .expect("commit succeeds");
    let view = engine.view();
    let scan = |from: &str, to: &str, backward, rows_max, bytes_max| -> String {
        let range = ScanRange {
            from: from.as_bytes(),
            to: to.as_bytes(),
            backward,
            rows_max,
            bytes_max,
        };
        let rows = view.scan(&range).expect("read succeeds");
        rows.into_iter()
            .map(|(key, _)| String::from_utf8(key).expect("text") + " ")
            .collect()
    };
    let many = usize::MAX;
    assert_eq!(scan("a", "z", false, many, many), "a b ba c d ");
    assert_eq!(scan("a", "z", true, many, many), "d c ba b a ");
    assert_eq!(
        scan("b", "c", false, many, many),
        "b ba ",
        "the upper bound is exclusive"
    );
    assert_eq!(
        scan("b", "c", true, many, many),
        "ba b ",
        "also in a backward scan"
    );
    assert_eq!(
        scan("aa", "bb", true, many, many),
        "ba b ",
        "bounds need not be existing keys"
    );
    assert_eq!(scan("a", "z", true, 2, many), "d c ");
    assert_eq!(scan("a", "z", false, 0, many), "");
    assert_eq!(scan("a", "z", false, many, 0), "a ", "one row always fits");
    assert_eq!(
        scan("a", "z", false, many, 5),
        "a b ",
        "the scan stops after the row that exceeds the limit"
    );
    assert_eq!(scan("a", "z", false, many, 8), "a b ");
    assert_eq!(scan("d", "a", false, many, many), "", "an empty range");
    assert_eq!(scan("e", "z", true, many, many), "");
}

/// Rows are inserted and deleted at the start of a table. Scans find them, and older views still see their
/// own state.
fn scans_find_rows_inserted_among_deleted_ones<H: StateHarness>(harness: &mut H) {
    let factory = harness.create();
    let engine = factory.open(A).expect("open succeeds");
    let mut present = BTreeMap::new();
    let mut views = VecDeque::new();
    let mut random = 1_u32;
    let mut next = |below: u32| {
        random = random.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        (random >> 16) % below
    };
    for step in 0..2_000_u32 {
        let mut changes = Changes::new();
        for _ in 0..=next(3) {
            let key = vec![b'a' + next(3) as u8, b'a' + next(12) as u8];
            // Mostly delete the first row, as a queue does.
            match next(3) {
                0 => changes.insert(key, Some(vec![b'v'])),
                _ => present
                    .keys()
                    .next()
                    .cloned()
                    .and_then(|first| changes.insert(first, None)),
            };
        }
        for (key, change) in &changes {
            match change {
                Some(value) => present.insert(key.clone(), value.clone()),
                None => present.remove(key),
            };
        }
        engine
            .commit(changes, &step.to_be_bytes())
            .expect("commit succeeds");
        views.push_back((engine.view(), present.clone()));
        if views.len() > 4 {
            views.pop_front();
        }
        let (view, view_rows) = &views[next(views.len() as u32) as usize];
        let from = &[b'a' + next(3) as u8, b'a' + next(12) as u8][..1 + next(2) as usize];
        let to = [b'b' + next(3) as u8];
        let range = ScanRange {
            from,
            to: &to,
            backward: false,
            rows_max: 1 + next(4) as usize,
            bytes_max: usize::MAX,
        };
        let found = view.scan(&range).expect("read succeeds");
        let expected = view_rows
            .iter()
            .filter(|(key, _)| key[..] >= *from && key[..] < to[..]);
        let expected = expected.map(|(key, value)| (key.clone(), value.clone()));
        assert_eq!(
            found,
            expected.take(range.rows_max).collect::<Vec<_>>(),
            "step {step}"
        );
    }
}

fn reserved_keys_are_inaccessible<H: StateHarness>(harness: &mut H) {
    let factory = harness.create();
    let engine = factory.open(A).expect("open succeeds");
    engine.commit(put(&[("a", "1")]), b"1").expect("commit succeeds");
    assert_eq!(all_rows(&engine.view()), ["a=1"]);
    for key in ["\0applied", "\0", ""] {
        assert!(engine.commit(put(&[("b", "2"), (key, "x")]), b"2").is_err());
    }
    assert_eq!(all_rows(&engine.view()), ["a=1"]);
    assert_eq!(engine.applied().expect("read succeeds"), Some(b"1".to_vec()));
}

fn flushed_state_survives<H: StateHarness>(harness: &mut H) {
    let factory = harness.create();
    let engine = factory.open(A).expect("open succeeds");
    engine.commit(put(&[("a", "1")]), b"1").expect("commit succeeds");
    engine.flush().expect("flush succeeds");
    assert!(engine.disk_bytes() > 0);
    drop(engine);
    let factory = harness.reopen(factory);
    let engine = factory.open(A).expect("open succeeds");
    assert_eq!(all_rows(&engine.view()), ["a=1"]);
    assert_eq!(engine.applied().expect("read succeeds"), Some(b"1".to_vec()));
}

fn a_snapshot_captures_the_state<H: StateHarness>(harness: &mut H) {
    let factory = harness.create();
    let engine = factory.open(A).expect("open succeeds");
    engine.commit(put(&[("a", "1")]), b"1").expect("commit succeeds");
    let built = snapshot::build(&engine, &factory.snapshot_dir(A), "1", b"meta").expect("build succeeds");
    engine
        .commit(put(&[("a", "later")]), b"2")
        .expect("commit succeeds");
    built.verify().expect("the snapshot is intact");
    let found = snapshot::list(&factory.snapshot_dir(A)).expect("list succeeds");
    assert_eq!(
        found.iter().map(|found| found.meta()).collect::<Vec<_>>(),
        [b"meta"]
    );
    let engine = factory
        .replace(A, engine, &built.state_dir())
        .expect("replace succeeds");
    assert_eq!(
        all_rows(&engine.view()),
        ["a=1"],
        "the state is reset to the snapshot"
    );
    assert_eq!(engine.applied().expect("read succeeds"), Some(b"1".to_vec()));
}

fn a_checkpoint_matches_its_reported_position<H: StateHarness>(harness: &mut H) {
    let factory = harness.create();
    let engine = factory.open(A).expect("open succeeds");
    let commit = |at: u32| {
        let at = at.to_string();
        engine
            .commit(put(&[("a", &at)]), at.as_bytes())
            .expect("commit succeeds");
    };
    commit(0);
    let copies = AtomicU32::new(0);
    let done = |copies: u32| copies == COPIES;
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let last = (1..).find(|at| {
                commit(*at);
                done(copies.load(Ordering::Relaxed))
            });
            assert!(
                last > Some(COPIES),
                "commits run concurrently with the checkpoints"
            );
        });
        for copy in 1..=COPIES {
            let dir = factory.snapshot_dir(B);
            let built = snapshot::build_with(&dir, &copy.to_string(), |into| engine.checkpoint(into));
            let built = built.expect("build succeeds");
            let other = factory.open(B).expect("open succeeds");
            let position = String::from_utf8(built.meta().to_vec()).expect("the suite writes text");
            let other = factory
                .replace(B, other, &built.state_dir())
                .expect("replace succeeds");
            assert_eq!(all_rows(&other.view()), [format!("a={position}")]);
            assert_eq!(
                other.applied().expect("read succeeds"),
                Some(position.into_bytes())
            );
            copies.store(copy, Ordering::Relaxed);
        }
    });
}

fn a_replaced_state_matches_the_snapshot<H: StateHarness>(harness: &mut H) {
    let factory = harness.create();
    let source = factory.open(A).expect("open succeeds");
    let target = factory.open(B).expect("open succeeds");
    source
        .commit(put(&[("a", "1"), ("b", "2")]), b"5")
        .expect("commit succeeds");
    target.commit(put(&[("x", "9")]), b"3").expect("commit succeeds");
    let built = snapshot::build(&source, &factory.snapshot_dir(B), "1", b"").expect("build succeeds");
    let target = factory
        .replace(B, target, &built.state_dir())
        .expect("replace succeeds");
    assert!(!Path::exists(&built.state_dir()), "the snapshot is consumed");
    target
        .commit(put(&[("c", "3")]), b"6")
        .expect("the new state accepts commits");
    target.flush().expect("flush succeeds");
    drop((source, target));
    let factory = harness.reopen(factory);
    let target = factory.open(B).expect("open succeeds");
    assert_eq!(all_rows(&target.view()), ["a=1", "b=2", "c=3"]);
    assert_eq!(target.applied().expect("read succeeds"), Some(b"6".to_vec()));
}

fn groups_are_isolated<H: StateHarness>(harness: &mut H) {
    let factory = harness.create();
    let first = factory.open(A).expect("open succeeds");
    let second = factory.open(B).expect("open succeeds");
    first
        .commit(put(&[("a", "first")]), b"1")
        .expect("commit succeeds");
    second
        .commit(put(&[("a", "second")]), b"2")
        .expect("commit succeeds");
    second.flush().expect("flush succeeds");
    drop(first);
    factory.remove(A).expect("remove succeeds");
    factory.remove(A).expect("remove is idempotent");
    assert_eq!(all_rows(&second.view()), ["a=second"]);
    let first = factory.open(A).expect("reopen succeeds");
    assert!(all_rows(&first.view()).is_empty());
    assert_eq!(first.applied().expect("read succeeds"), None);
}
