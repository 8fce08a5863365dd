//! Tests of the RocksDB engine: conformance, isolation of groups, and crash atomicity of state replacement.

use std::assert_matches;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use eunoe_core::data::{
    CreateConversation, DataMachine, Operation, Profile, encode_command, encode_operation,
};
use eunoe_core::{Changes, Machine as _, Txn};
use eunoe_types::{ConversationId, Kid, LogPosition, RetentionClass, TimeMs};
use rocksdb::{DB, Options};

use super::swap::{STEPS, Swap};
use super::*;
use crate::conformance::{StateFaults, StateHarness, state_fault_suite, state_suite};
use crate::fsck::{self, Condition};
use crate::test_support::copy_files;
use crate::{StateEngine, StateFactory, disk, snapshot};

const A: GroupId = GroupId(1);
const B: GroupId = GroupId(2);

/// Storage for successive runs of a node, each in its own directory.
struct TestStorage {
    root: tempfile::TempDir,
    runs: u32,
}

impl TestStorage {
    fn new() -> Self {
        Self {
            root: tempfile::tempdir().unwrap(),
            runs: 0,
        }
    }

    fn dir(&self) -> PathBuf {
        self.root.path().join(format!("run-{}", self.runs))
    }

    fn states(&self) -> RocksStates {
        let options = RocksOptions {
            cache_bytes: 1 << 20,
            ..RocksOptions::default()
        };
        RocksStates::new(&self.dir(), &options).unwrap()
    }
}

impl StateHarness for TestStorage {
    type Factory = RocksStates;

    fn create(&mut self) -> RocksStates {
        self.runs += 1;
        self.states()
    }

    fn reopen(&mut self, factory: RocksStates) -> RocksStates {
        drop(factory);
        self.states()
    }
}

/// Returns the path to which a group's database is moved to simulate a broken disk. Flushes then fail to find
/// its directory.
fn moved_path(state: &Path) -> PathBuf {
    state.with_extension("away")
}

impl StateFaults for TestStorage {
    /// Copies the files while the database is open, so that data held only in memory is lost.
    fn crash(&mut self, factory: RocksStates, engines: Vec<RocksState>) -> RocksStates {
        for state in disk::list(&self.dir())
            .unwrap()
            .iter()
            .map(|group| group.join(STATE_DIR))
        {
            if moved_path(&state).exists() {
                fs::rename(moved_path(&state), &state).unwrap();
            }
        }
        let before = self.dir();
        self.runs += 1;
        copy_files(&before, &self.dir());
        drop((engines, factory));
        self.states()
    }

    fn break_disk(&mut self, _: &RocksStates) {
        for group in disk::list(&self.dir()).unwrap() {
            let state = group.join(STATE_DIR);
            fs::rename(&state, moved_path(&state)).unwrap();
        }
    }
}

fn put(engine: &RocksState, key: &str, value: &str, applied: &[u8]) {
    let changes: Changes = [(key.as_bytes().to_vec(), Some(value.as_bytes().to_vec()))].into();
    engine.commit(changes, applied).unwrap();
}

fn applied(states: &RocksStates, group: GroupId) -> String {
    let applied = states.open(group).unwrap().applied().unwrap().unwrap();
    String::from_utf8(applied).unwrap()
}

#[test]
fn it_passes_the_suites() {
    state_suite(&mut TestStorage::new());
    state_fault_suite(&mut TestStorage::new());
}

#[test]
fn a_step_ends_after_the_file_that_reaches_its_size() {
    let storage = TestStorage::new();
    let engine = storage.states().open(A).unwrap();
    for key in ["a", "b", "c"] {
        put(&engine, key, &"x".repeat(100_000), b"1");
        engine.flush().unwrap();
    }
    let end = |from: &[u8]| engine.step_end(from, b"z", 150_000).unwrap();
    assert_eq!(end(b"a"), b"b\0");
    assert_eq!(end(b"b\0"), b"z");
}

/// Returns the path, content and modification time of every file below `dir`.
fn files(dir: &Path) -> Vec<(PathBuf, Vec<u8>, SystemTime)> {
    let mut found = Vec::new();
    for path in disk::list(dir).unwrap() {
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            let changed = fs::metadata(&path).unwrap().modified().unwrap();
            found.push((path.clone(), fs::read(&path).unwrap(), changed));
        }
    }
    found
}

#[test]
fn damage_in_a_shared_file_also_fails_the_next_snapshot() {
    let storage = TestStorage::new();
    let states = storage.states();
    let engine = states.open(A).unwrap();
    for key in 0..200 {
        put(&engine, &format!("key {key}"), &"value ".repeat(100), b"1");
    }
    engine.flush().unwrap();
    let dir = states.snapshot_dir(A);
    let first = snapshot::build(&engine, &dir, "1", b"").unwrap();
    let is_table = |path: &PathBuf| disk::name(path).ends_with(".sst");
    let table = disk::list(&first.state_dir()).unwrap().into_iter().find(is_table);
    // The next snapshot shares this file. It is immutable, so it is hashed only once for all snapshots.
    let table = table.unwrap();
    let mut bytes = fs::read(&table).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(&table, bytes).unwrap();
    put(&engine, "later", "value", b"2");
    let second = snapshot::build(&engine, &dir, "2", b"").unwrap();
    assert_matches!(second.verify(), Err(snapshot::SnapshotError::Refused(_)));
}

#[test]
fn removing_a_group_touches_no_other_groups_files() {
    let storage = TestStorage::new();
    let states = storage.states();
    let first = states.open(A).unwrap();
    let second = states.open(B).unwrap();
    for engine in [&first, &second] {
        put(engine, "key", "value", b"1");
        engine.flush().unwrap();
    }
    snapshot::build(&second, &states.snapshot_dir(B), "1", b"meta").unwrap();
    // An open database removes obsolete files in the background, so a third group is the one that stays open.
    let open = states.open(GroupId(3)).unwrap();
    drop((first, second));
    let second_dir = storage.dir().join("group-2");
    let before = files(&second_dir);
    assert!(before.len() > 5);
    states.remove(A).unwrap();
    assert_eq!(files(&second_dir), before);
    assert_eq!(
        disk::list(&storage.dir()).unwrap(),
        [second_dir, storage.dir().join("group-3")]
    );
    put(&open, "key", "later", b"2");
    open.flush().unwrap();
}

#[test]
fn a_removal_interrupted_by_a_crash_is_finished() {
    let storage = TestStorage::new();
    let states = storage.states();
    for group in [A, B] {
        put(&states.open(group).unwrap(), "key", "value", b"1");
    }
    fs::rename(storage.dir().join("group-1"), storage.dir().join("removed-1")).unwrap();
    fs::remove_file(storage.dir().join("removed-1/state/CURRENT")).unwrap();
    let states = storage.states();
    assert_eq!(
        disk::list(&storage.dir()).unwrap(),
        [storage.dir().join("group-2")]
    );
    assert_eq!(applied(&states, B), "1");
    assert_eq!(states.open(A).unwrap().applied().unwrap(), None);
}

/// Creates a group with an old state and a snapshot of a newer state.
fn group_and_snapshot() -> (TestStorage, PathBuf) {
    let storage = TestStorage::new();
    let states = storage.states();
    let target = states.open(A).unwrap();
    let source = states.open(B).unwrap();
    put(&target, "key", "old", b"old");
    put(&source, "key", "new", b"new");
    let built = snapshot::build(&source, &states.snapshot_dir(A), "1", b"").unwrap();
    let from = built.path().join("install");
    built.copy_state(&from).unwrap();
    (storage, from)
}

#[test]
fn a_crash_at_any_point_of_an_installation_leaves_the_old_state_or_the_new() {
    let (storage, from) = group_and_snapshot();
    fs::remove_file(from.join("CURRENT")).unwrap();
    assert_eq!(applied(&storage.states(), A), "old", "a partial copy is ignored");
    for steps_done in 0..=STEPS.len() {
        let (storage, from) = group_and_snapshot();
        let group_dir = storage.dir().join("group-1");
        assert_eq!(applied(&storage.states(), A), "old");
        let swap = Swap::new(&group_dir);
        swap.commit(&from).unwrap();
        STEPS[..steps_done].iter().for_each(|step| step(&swap).unwrap());
        let unfinished = steps_done < STEPS.len();
        assert_eq!(is_replacement_unfinished(&group_dir), unfinished);
        let found = fsck::check_states(&storage.dir()).unwrap();
        let repairable = found
            .iter()
            .any(|finding| finding.condition == Condition::Repairable);
        assert_eq!(repairable, unfinished, "after step {steps_done}: {found:?}");
        assert_eq!(applied(&storage.states(), A), "new", "after step {steps_done}");
        assert_eq!(applied(&storage.states(), B), "new");
        assert!(!is_replacement_unfinished(&group_dir));
    }
}

#[test]
fn fsck_finds_a_flipped_byte_in_a_table() {
    let storage = TestStorage::new();
    let engine = storage.states().open(A).unwrap();
    engine.commit(a_conversation(&engine), b"1").unwrap();
    drop(engine);
    let conditions = || -> Vec<Condition> {
        let found = fsck::check_states(&storage.dir()).unwrap();
        found.iter().map(|finding| finding.condition).collect()
    };
    let before = files(&storage.dir());
    assert_eq!(conditions(), [Condition::Sound]);
    assert!(files(&storage.dir()) == before, "the check changed a file");
    let state = storage.dir().join("group-1").join(STATE_DIR);
    let tables = disk::list(&state).unwrap();
    let table = tables
        .iter()
        .find(|path| disk::name(path).ends_with(".sst"))
        .unwrap();
    let mut bytes = fs::read(table).unwrap();
    bytes[40] ^= 1;
    fs::write(table, bytes).unwrap();
    assert_eq!(conditions(), [Condition::Damaged]);
}

#[test]
fn fsck_reports_invariants_violated_by_intact_rows() {
    let storage = TestStorage::new();
    let engine = storage.states().open(A).unwrap();
    let mut changes = a_conversation(&engine);
    engine.commit(changes.clone(), b"1").unwrap();
    // Delete the conversation's head row, which no command does.
    changes.retain(|key, _| key[0] == 0x11);
    changes.values_mut().for_each(|change| *change = None);
    engine.commit(changes, b"2").unwrap();
    drop(engine);
    let found = fsck::check_states(&storage.dir()).unwrap();
    assert_eq!(found.len(), 1, "{found:?}");
    assert_eq!(found[0].condition, Condition::Damaged);
    // The other row is the applied position.
    assert_eq!(
        found[0].detail,
        "1 of 2 rows break the rule conversation_has_head"
    );
}

/// Returns the rows that the data state machine writes for an empty conversation.
fn a_conversation(engine: &RocksState) -> Changes {
    let create = Operation::Create(CreateConversation {
        id: ConversationId([1; 16]),
        profile: Profile::Peer,
        principal: Kid([2; 16]),
        tenant: Kid([3; 16]),
        time: TimeMs(4),
        retention: RetentionClass::default(),
        purposes: vec!["support"],
        sealed: &[5; 200],
        participants: Vec::new(),
    });
    changes_of(engine, [create].into_iter())
}

/// Returns the rows that the data state machine writes for one command.
pub(super) fn changes_of(
    engine: &RocksState,
    operations: impl Iterator<Item = Operation<'static>>,
) -> Changes {
    let at = LogPosition { term: 1, index: 1 };
    let view = engine.view();
    let mut txn = Txn::new(&view);
    let operations = Vec::from_iter(operations.map(|operation| encode_operation(&operation)));
    let command = encode_command(operations.iter().map(Vec::as_slice));
    DataMachine.apply(&mut txn, at, &command).unwrap();
    txn.into_changes()
}

#[test]
fn the_on_disk_rows_and_file_names_are_stable() {
    let storage = TestStorage::new();
    let engine = storage.states().open(A).unwrap();
    put(&engine, "key", "value", b"position");
    drop(engine);
    let group = storage.dir().join("group-1");
    let format = fs::read(group.join("FORMAT")).unwrap();
    assert_eq!(hex::encode(format), "65756e6f6520737461746520310a");
    let db = DB::open_for_read_only(&Options::default(), group.join("state"), false).unwrap();
    let rows: Vec<(String, String)> = db
        .iterator(rocksdb::IteratorMode::Start)
        .map(Result::unwrap)
        .map(|(key, value)| (hex::encode(key), hex::encode(value)))
        .collect();
    let golden = [("006170706c696564", "706f736974696f6e"), ("6b6579", "76616c7565")];
    assert_eq!(
        rows,
        golden.map(|(key, value)| (key.to_owned(), value.to_owned()))
    );
}

#[test]
fn a_state_of_another_format_is_refused() {
    let storage = TestStorage::new();
    drop(storage.states().open(A).unwrap());
    let format = storage.dir().join("group-1/FORMAT");
    fs::write(&format, b"eunoe state 2\n").unwrap();
    assert!(storage.states().open(A).is_err());
    fs::remove_file(&format).unwrap();
    assert!(storage.states().open(A).is_err());
}

#[test]
fn the_manifest_that_every_snapshot_copies_does_not_grow_with_the_flushes() {
    let storage = TestStorage::new();
    let engine = storage.states().open(A).unwrap();
    for number in 0..1_500u32 {
        let changes = Changes::from([(vec![1], Some(number.to_be_bytes().to_vec()))]);
        engine.commit(changes, b"1").unwrap();
        engine.flush().unwrap();
    }
    let copy = storage.root.path().join("copy");
    engine.checkpoint(&copy).unwrap();
    let mut files = fs::read_dir(copy).unwrap().map(Result::unwrap);
    let manifest = files.find(|file| file.file_name().to_string_lossy().starts_with("MANIFEST"));
    let bytes = manifest.unwrap().metadata().unwrap().len();
    assert!(bytes < 100_000, "{bytes}");
}
