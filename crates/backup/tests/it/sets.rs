//! A backup set is either fetched exactly as it was written, or rejected.

use std::assert_matches;
use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

use eunoe_backup::{
    BackupError, Destination, DestinationLocation, Header, SetManifest, Source, newest_if_damaged,
};
use eunoe_core::control::BackupSetKind;
use eunoe_store::mem::MemStates;
use eunoe_store::{Snapshot, StateEngine as _, StateFactory as _, snapshot};
use eunoe_types::{GroupId, Incarnation, NodeId, Realm, TimeMs};
use tempfile::TempDir;

use crate::bucket::REALM;

const GROUPS: u32 = 2;
const OTHER: Realm = Realm([2; 16]);
const DATA: BackupSetKind = BackupSetKind::Data;

struct World {
    dir: TempDir,
    snapshots: Vec<Snapshot>,
}

impl World {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let states = MemStates::new(dir.path().join("states"));
        let snapshot = |group| {
            let engine = states.open(GroupId(group)).unwrap();
            let rows = (1..=50u8).map(|row| (vec![row], Some(vec![row; 40 * group as usize])));
            engine.commit(rows.collect(), b"7").unwrap();
            snapshot::build(&engine, &dir.path().join(format!("made-{group}")), "1", b"meta").unwrap()
        };
        let snapshots = (1..=GROUPS).map(snapshot).collect();
        Self { dir, snapshots }
    }

    fn destination(&self) -> Destination {
        Destination::open(&DestinationLocation::Directory(self.destination_dir()), REALM).unwrap()
    }

    fn destination_dir(&self) -> std::path::PathBuf {
        self.dir.path().join("there")
    }

    fn set_dir(&self, created: u64) -> std::path::PathBuf {
        self.destination_dir().join("data").join(header(created).name())
    }

    async fn write(&self, created: u64) -> Result<eunoe_backup::WrittenBackupSet, BackupError> {
        self.write_as(REALM, created).await
    }

    async fn write_as(
        &self,
        realm: Realm,
        created: u64,
    ) -> Result<eunoe_backup::WrittenBackupSet, BackupError> {
        let sources: Vec<_> = (1..)
            .zip(&self.snapshots)
            .map(|(group, snapshot)| Source {
                group: GroupId(group),
                index: 7,
                snapshot,
            })
            .collect();
        let written = AtomicU64::new(0);
        let count = |bytes| {
            written.fetch_add(bytes, Ordering::Relaxed);
        };
        let set = self
            .destination()
            .write(
                Header {
                    realm,
                    ..header(created)
                },
                &sources,
                &count,
            )
            .await?;
        assert_eq!(written.load(Ordering::Relaxed), set.bytes);
        Ok(set)
    }

    async fn newest(&self) -> SetManifest {
        let found = self.destination().list(BackupSetKind::Data).await.unwrap();
        found.into_iter().find_map(|set| set.manifest).unwrap().0
    }

    async fn fetch(&self) -> Result<Vec<(GroupId, Snapshot)>, BackupError> {
        let back = tempfile::tempdir_in(self.dir.path()).unwrap().keep();
        self.destination()
            .fetch(&self.newest().await, &back, &|_| {})
            .await
    }
}

#[tokio::test]
async fn a_set_is_found_behind_more_later_ones_than_a_listing_reads() {
    let world = World::new();
    let old = world.write(1_000).await.unwrap();
    for created in 2_000..3_001 {
        fs::create_dir(world.set_dir(created)).unwrap();
    }
    let destination = world.destination();
    assert!(
        destination
            .list(DATA)
            .await
            .unwrap()
            .iter()
            .all(|set| set.name != old.name)
    );
    let until = destination.list_until(DATA, TimeMs(1_999)).await.unwrap();
    assert_eq!(Vec::from_iter(until.into_iter().map(|set| set.name)), [old.name]);
    assert_eq!(
        destination.with_hash(DATA, old.sha256).await.unwrap(),
        Some(old.manifest)
    );
}

fn header(created: u64) -> Header {
    Header {
        kind: BackupSetKind::Data,
        realm: REALM,
        incarnation: Incarnation(1),
        data_groups: GROUPS,
        epoch: 3,
        epoch_start: None,
        control_index: 9,
        created: TimeMs(created),
        node: NodeId(2),
    }
}

fn files(below: &Path) -> Vec<std::path::PathBuf> {
    let entries = fs::read_dir(below).unwrap().map(|entry| entry.unwrap().path());
    let below = |path: std::path::PathBuf| if path.is_dir() { files(&path) } else { vec![path] };
    entries.flat_map(below).collect()
}

#[tokio::test]
async fn backup_set_round_trips() {
    let world = World::new();
    let first = world.write(1_000).await.unwrap();
    let second = world.write(2_000).await.unwrap();
    assert_ne!(first.sha256, second.sha256);
    let found = world.destination().list(BackupSetKind::Data).await.unwrap();
    let names: Vec<_> = found.iter().map(|set| set.name.clone()).collect();
    assert_eq!(names, [second.name, first.name]);
    assert_eq!(found[1].manifest.as_ref().unwrap().1, first.sha256);
    assert!(
        world
            .destination()
            .list(BackupSetKind::Keys)
            .await
            .unwrap()
            .is_empty()
    );
    let fetched = world.fetch().await.unwrap();
    assert_eq!(fetched.len(), 2);
    for ((_, back), sent) in fetched.iter().zip(&world.snapshots) {
        back.verify().unwrap();
        assert_eq!(back.manifest(), sent.manifest());
    }
}

#[tokio::test]
async fn backup_set_without_a_valid_manifest_does_not_hide_others() {
    let world = World::new();
    let good = world.write(1_000).await.unwrap();
    let bad = world.write(2_000).await.unwrap();
    let manifest = world
        .destination_dir()
        .join("data")
        .join(&bad.name)
        .join("MANIFEST");
    let mut bytes = fs::read(&manifest).unwrap();
    bytes[20] ^= 1;
    fs::write(&manifest, bytes).unwrap();
    for damaged in [Some(bad.name.as_str()), None] {
        let found = world.destination().list(BackupSetKind::Data).await.unwrap();
        assert_eq!(newest_if_damaged(&found), damaged);
        assert!(found.len() == 2 && found[0].manifest.is_none());
        assert_eq!(found[1].manifest.as_ref().unwrap().1, good.sha256);
        // In the second round the manifest is missing entirely.
        fs::remove_file(&manifest).ok();
    }
}

#[tokio::test]
async fn a_changed_truncated_or_lost_file_is_damage() {
    let world = World::new();
    world.write(1_000).await.unwrap();
    let all = files(&world.destination_dir());
    assert!(all.len() > 2);
    for path in &all {
        let good = fs::read(path).unwrap();
        if path.ends_with("MANIFEST") || path.ends_with("REALM") || good.is_empty() {
            continue;
        }
        let mut bad = good.clone();
        bad[good.len() / 2] ^= 1;
        fs::write(path, bad).unwrap();
        assert_matches!(world.fetch().await, Err(BackupError::Refused(_)), "{path:?}");
        for length in [good.len() - 1, 0] {
            fs::write(path, &good[..length]).unwrap();
            let fetched = world.fetch().await;
            assert_matches!(
                fetched,
                Err(BackupError::Refused("one of its files is truncated")),
                "{path:?}"
            );
        }
        fs::remove_file(path).unwrap();
        let fetched = world.fetch().await;
        assert_matches!(
            fetched,
            Err(BackupError::Refused("one of its files is missing")),
            "{path:?}"
        );
        fs::write(path, good).unwrap();
    }
    world.fetch().await.unwrap();

    // A destination that has vanished is an outage.
    let set = world.newest().await;
    let back = world.dir.path().join("back");
    fs::remove_dir_all(world.destination_dir()).unwrap();
    let fetched = world.destination().fetch(&set, &back, &|_| {}).await;
    assert_matches!(fetched, Err(BackupError::Destination(_)));
}

#[tokio::test]
async fn file_corrupted_before_upload_yields_no_backup_set() {
    let world = World::new();
    let path = files(&world.snapshots[1].state_dir()).pop().unwrap();
    let mut bytes = fs::read(&path).unwrap();
    bytes[0] ^= 1;
    fs::write(&path, bytes).unwrap();
    assert_matches!(world.write(1_000).await, Err(BackupError::Fault(_)));
    let found = world.destination().list(BackupSetKind::Data).await.unwrap();
    assert!(found.iter().all(|set| set.manifest.is_none()));
}

#[tokio::test]
async fn removal_invalidates_first_and_a_retry_completes_it() {
    let world = World::new();
    let old = world.write(1_000).await.unwrap();
    let new = world.write(2_000).await.unwrap();
    let destination = world.destination();
    let set_dir = world.destination_dir().join("data").join(&old.name);
    // Simulate an interrupted removal.
    let removed = files(&set_dir.join("group-1")).remove(0);
    fs::remove_file(&removed).unwrap();
    drop(fs::remove_dir(removed.parent().unwrap()));
    fs::write(set_dir.join("MANIFEST"), "eunoe: this set is being removed\n").unwrap();
    let found = destination.list(BackupSetKind::Data).await.unwrap();
    assert!(found[1].manifest.is_none() && found[1].is_removed && !found[0].is_removed);

    // Add a file left by a node that was killed while writing.
    let half = files(&set_dir.join("group-2")).remove(0).with_extension("sst#1");
    fs::write(half, "half of it").unwrap();
    let node = header(0).node;
    let latest = destination.latest_by(node, BackupSetKind::Data).await.unwrap();
    assert_eq!(latest, Some(header(2_000).created));
    assert_eq!(
        destination
            .latest_by(NodeId(77), BackupSetKind::Data)
            .await
            .unwrap(),
        None
    );
    for _ in 0..2 {
        destination.remove(BackupSetKind::Data, &old.name).await.unwrap();
        assert!(!set_dir.exists());
    }
    let left = destination.list(BackupSetKind::Data).await.unwrap();
    assert_eq!(left.len(), 1);
    assert_eq!(left[0].manifest.as_ref().unwrap().1, new.sha256);
    world.fetch().await.unwrap();
}

#[tokio::test]
async fn another_realms_sets_are_not_listed_in_any_state() {
    let world = World::new();
    let own = world.write(1_000).await.unwrap();
    assert!(!world.destination().is_shared().await.unwrap());
    for created in 2_000..2_005 {
        world.write_as(OTHER, created).await.unwrap();
    }
    fs::remove_file(world.set_dir(2_000).join("MANIFEST")).unwrap();
    fs::write(world.set_dir(2_001).join("MANIFEST"), "damaged").unwrap();
    // The previous release wrote no realm file.
    for (created, file) in [(2_002, "REALM"), (2_003, "REALM"), (2_003, "MANIFEST")] {
        fs::remove_file(world.set_dir(created).join(file)).unwrap();
    }
    let found = world.destination().list(DATA).await.unwrap();
    let found: Vec<_> = found
        .into_iter()
        .map(|set| (set.name, set.has_unknown_realm))
        .collect();
    assert_eq!(found, [(header(2_003).name(), true), (own.name, false)]);
    assert!(world.destination().is_shared().await.unwrap());
}

#[tokio::test]
async fn stray_files_are_neither_listed_nor_removed() {
    let world = World::new();
    let set = world.write(1_000).await.unwrap();
    let sets = world.destination_dir().join("data");
    let strays = [
        sets.join("Icon\r"),
        sets.join("2026-2/MANIFEST"),
        sets.join(format!("{} copy/MANIFEST", set.name)),
        sets.join(header(2_000).name()),
        world.set_dir(1_000).join("Icon\r"),
        world.set_dir(1_000).join("MANIFEST.txt"),
    ];
    for stray in &strays {
        fs::create_dir_all(stray.parent().unwrap()).unwrap();
        fs::write(stray, "not ours").unwrap();
    }
    let destination = world.destination();
    assert_eq!(destination.list(DATA).await.unwrap().len(), 1);
    assert_eq!(
        destination.latest_by(NodeId(2), DATA).await.unwrap(),
        Some(TimeMs(1_000))
    );
    world.fetch().await.unwrap();

    destination.remove(DATA, &set.name).await.unwrap();
    assert!(destination.list(DATA).await.unwrap().is_empty());
    assert_eq!(files(&sets).len(), strays.len());
    assert!(strays.iter().all(|stray| stray.exists()));
}
