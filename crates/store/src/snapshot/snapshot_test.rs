//! A snapshot either reaches another node intact or is rejected.

use std::assert_matches;
use std::fs;

use bytes::Bytes;
use eunoe_core::Changes;
use eunoe_types::GroupId;

use super::*;
use crate::test_support::unhex;
use crate::{MemState, MemStates, StateFactory};

const NAME: &str = "00000000000000000007-1";

struct TestStorage {
    root: tempfile::TempDir,
    states: MemStates,
}

impl TestStorage {
    fn new() -> Self {
        let root = tempfile::tempdir().unwrap();
        let states = MemStates::new(root.path().to_owned());
        Self { root, states }
    }

    fn engine(&self) -> MemState {
        let engine = self.states.open(GroupId(1)).unwrap();
        let changes: Changes = (1..=50u8).map(|row| (vec![row], Some(vec![row; 40]))).collect();
        engine.commit(changes, b"7").unwrap();
        engine
    }

    fn built(&self) -> Snapshot {
        build(&self.engine(), &self.dir(), NAME, b"meta").unwrap()
    }

    fn dir(&self) -> PathBuf {
        self.root.path().join("snapshots")
    }
}

fn receive(snapshot: &Snapshot, dir: &Path, chunks: &[Chunk]) -> Result<Snapshot, SnapshotError> {
    let mut incoming = Incoming::start(dir, NAME, &snapshot.manifest().encode(), 1 << 20)?;
    chunks.iter().try_for_each(|chunk| incoming.write(chunk))?;
    incoming.finish()
}

fn chunks(snapshot: &Snapshot, bytes: usize) -> Vec<Chunk> {
    snapshot.chunks(bytes).map(Result::unwrap).collect()
}

#[test]
fn a_snapshot_transfers_in_chunks_of_any_size() {
    let storage = TestStorage::new();
    let built = storage.built();
    for chunk_bytes in [1, 100, 1 << 20] {
        let target = tempfile::tempdir().unwrap();
        let received = receive(&built, target.path(), &chunks(&built, chunk_bytes)).unwrap();
        received.verify().unwrap();
        assert_eq!((received.meta(), received.name()), (&b"meta"[..], NAME));
        let engine = storage.states.open(GroupId(2)).unwrap();
        let engine = storage
            .states
            .replace(GroupId(2), engine, &received.state_dir())
            .unwrap();
        assert_eq!(engine.applied().unwrap(), Some(b"7".to_vec()));
    }
}

#[test]
fn a_flipped_byte_anywhere_is_found() {
    let storage = TestStorage::new();
    let built = storage.built();
    let files = [built.path().join(MANIFEST_FILE), built.state_dir().join("rows")];
    for file in files {
        let intact = fs::read(&file).unwrap();
        for at in 0..intact.len() {
            let mut flipped = intact.clone();
            flipped[at] ^= 0x10;
            fs::write(&file, &flipped).unwrap();
            let checked = Snapshot::open(built.path()).and_then(|snapshot| snapshot.verify());
            assert_matches!(
                checked,
                Err(SnapshotError::Refused(_)),
                "{} byte {at}",
                file.display()
            );
        }
        fs::write(&file, &intact).unwrap();
    }
    built.verify().unwrap();
    fs::write(built.state_dir().join("extra"), b"").unwrap();
    assert_matches!(built.verify(), Err(SnapshotError::Refused(_)));
}

type Change = fn(&mut Vec<Chunk>);

#[test]
fn wrong_chunks_are_refused_and_leave_no_snapshot() {
    let storage = TestStorage::new();
    let built = storage.built();
    let intact = chunks(&built, 100);
    let changed = |change: Change| {
        let mut chunks = intact.clone();
        change(&mut chunks);
        chunks
    };
    let cases: [(&str, Change); 7] = [
        ("missing", |chunks| _ = chunks.pop()),
        ("repeated", |chunks| chunks.insert(1, chunks[0].clone())),
        ("swapped", |chunks| chunks.swap(0, 1)),
        ("of another file", |chunks| chunks[0].file = 1),
        ("empty", |chunks| chunks[0].data = Bytes::new()),
        ("longer than the file", |chunks| {
            chunks[0].data = Bytes::from(vec![0; 1 << 16])
        }),
        ("flipped", |chunks| {
            chunks[1].data = chunks[1].data.iter().map(|byte| byte ^ 1).collect()
        }),
    ];
    for (what, change) in cases {
        let target = tempfile::tempdir().unwrap();
        let received = receive(&built, target.path(), &changed(change));
        assert_matches!(received, Err(SnapshotError::Refused(_)), "a chunk that is {what}");
        assert!(list(target.path()).unwrap().is_empty());
        clean(target.path()).unwrap();
        assert_eq!(fs::read_dir(target.path()).unwrap().count(), 0);
    }
}

#[test]
fn names_cannot_leave_the_directory() {
    let storage = TestStorage::new();
    let built = storage.built();
    for name in [
        "",
        ".",
        "..",
        "../x",
        "a/b",
        "/etc",
        ".hidden",
        "tmp-x",
        "a\0b",
        &"n".repeat(129),
    ] {
        assert!(
            build(&storage.engine(), &storage.dir(), name, b"").is_err(),
            "{name:?}"
        );
        let file = FileEntry {
            name: name.to_owned(),
            bytes: 0,
            hash: [0; 32],
        };
        let manifest = Manifest {
            meta: Vec::new(),
            files: vec![file],
        }
        .encode();
        assert!(
            Incoming::start(&storage.dir(), NAME, &manifest, 10).is_err(),
            "{name:?}"
        );
        assert!(
            Incoming::start(&storage.dir(), name, &built.manifest().encode(), 1 << 20).is_err(),
            "{name:?}"
        );
    }
}

#[test]
fn a_snapshot_above_the_limit_is_refused_before_anything_is_written() {
    let storage = TestStorage::new();
    let built = storage.built();
    let target = tempfile::tempdir().unwrap();
    let started = Incoming::start(target.path(), NAME, &built.manifest().encode(), built.bytes() - 1);
    assert!(matches!(started, Err(SnapshotError::Refused(_))));
    assert_eq!(fs::read_dir(target.path()).unwrap().count(), 0);
}

#[test]
fn a_snapshot_that_does_not_fit_on_the_disk_is_refused() {
    let storage = TestStorage::new();
    let mut manifest = storage.built().manifest().clone();
    manifest.files[0].bytes = 1 << 60;
    let started = Incoming::start(&storage.dir(), "other", &manifest.encode(), u64::MAX);
    assert!(matches!(
        started,
        Err(SnapshotError::Refused("it does not fit on the disk"))
    ));
}

#[test]
fn empty_files_are_transferred() {
    let storage = TestStorage::new();
    let built = storage.built();
    let mut manifest = built.manifest().clone();
    let empty = |name: &str| FileEntry {
        name: name.to_owned(),
        bytes: 0,
        hash: *blake3::hash(b"").as_bytes(),
    };
    manifest.files.insert(0, empty("a"));
    manifest.files.push(empty("z"));
    for name in ["a", "z"] {
        fs::write(built.state_dir().join(name), b"").unwrap();
    }
    fs::write(built.path().join(MANIFEST_FILE), manifest.encode()).unwrap();
    let built = Snapshot::open(built.path()).unwrap();
    let target = tempfile::tempdir().unwrap();
    receive(&built, target.path(), &chunks(&built, 64))
        .unwrap()
        .verify()
        .unwrap();
}

#[test]
fn old_and_unfinished_snapshots_are_removed() {
    let storage = TestStorage::new();
    let dir = storage.dir();
    for name in ["1", "2", "3"] {
        build(&storage.engine(), &dir, name, name.as_bytes()).unwrap();
    }
    build(&storage.engine(), &dir, "3", b"again").unwrap();
    fs::create_dir(dir.join("tmp-4")).unwrap();
    fs::create_dir(dir.join("tmp-old-0")).unwrap();
    assert!(names(&dir).unwrap().iter().eq(["0", "1", "2", "3", "4"]));
    clean(&dir).unwrap();
    for old in list(&dir).unwrap().into_iter().filter(|old| old.name() != "3") {
        old.remove().unwrap();
    }
    let remaining = list(&dir).unwrap();
    assert_eq!(
        remaining
            .iter()
            .map(|snapshot| snapshot.meta())
            .collect::<Vec<_>>(),
        [b"again"]
    );
    assert_eq!(fs::read_dir(&dir).unwrap().count(), 1);
}

#[test]
fn the_manifest_never_changes() {
    let golden = "01046d6574610104726f7773ac020707070707070707070707070707070707070707070707070707070707070707\
                  1d320675007a5d482762d631cf3fe8e9879f88df2923d77b7ccb1a91e53dff7a";
    let file = FileEntry {
        name: "rows".into(),
        bytes: 300,
        hash: [7; 32],
    };
    let manifest = Manifest {
        meta: b"meta".to_vec(),
        files: vec![file],
    };
    assert_eq!(hex::encode(manifest.encode()), golden);
    assert_eq!(Manifest::decode(&unhex(golden)).unwrap(), manifest);
}

#[test]
fn tables_are_obsolete_once_a_compaction_has_replaced_them() {
    use crate::rocks::{RocksOptions, RocksStates};

    let root = tempfile::tempdir().unwrap();
    let states = RocksStates::new(root.path(), &RocksOptions::default()).unwrap();
    let engine = states.open(GroupId(1)).unwrap();
    let rows = || {
        (1..=50u8)
            .map(|row| (vec![row], Some(vec![row; 1_000])))
            .collect()
    };
    engine.commit(rows(), b"7").unwrap();
    let built = build(&engine, &states.snapshot_dir(GroupId(1)), NAME, b"").unwrap();
    assert_eq!(built.obsolete_bytes(), 0);
    engine.commit(rows(), b"8").unwrap();
    engine.rewrite(&[0], &[0xff, 0xff]).unwrap();
    while !engine.non_live_files().unwrap().is_empty() {
        std::thread::yield_now();
    }
    assert!((50_000..built.bytes()).contains(&built.obsolete_bytes()));
}
