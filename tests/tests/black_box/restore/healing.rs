//! Backups continue while any node can use the destination, and replace what is damaged or old. Otherwise the doctor
//! fails.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use eunoe_client::accountability_types::Severity;
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::disk::Disk;
use eunoe_tests::forensics::copy_dir;
use eunoe_tests::scan::files_below;
use eunoe_tests::wait::until_true;

use super::{World, minio, scheduled_to};
use crate::erasure::{SHORT_LEASE, create_chat, erase, subject, until_destroyed};

impl World {
    /// Starts three nodes, each of which reaches the destination through a link of its own.
    async fn with_mounts() -> Self {
        let temp_dir = tempfile::tempdir().unwrap();
        fs::create_dir_all(temp_dir.path().join("sets")).unwrap();
        let table = |node: u64| {
            let mount = temp_dir.path().join(format!("mount-{node}"));
            symlink(temp_dir.path(), &mount).unwrap();
            (node, scheduled_to(&mount.join("sets"), 1))
        };
        let setup = Setup {
            arguments: SHORT_LEASE,
            tables_of: BTreeMap::from([1, 2, 3].map(table)),
            ..Setup::default()
        };
        let cluster = Cluster::start_with(setup).await;
        let world = Self { cluster, temp_dir };
        world.until_saved().await;
        world
    }

    fn mount(&self, node: u64, volume: &Path) {
        let next = self.temp_dir.path().join("next");
        symlink(volume, &next).unwrap();
        fs::rename(next, self.temp_dir.path().join(format!("mount-{node}"))).unwrap();
    }

    /// Returns the messages with which the doctor's check of the backups fails.
    async fn failures(&self, node: u64) -> String {
        let findings = self.cluster.operator_of(node).await.cluster().check().await;
        let failed = findings.unwrap_or_default().into_iter();
        let failed = failed.filter(|it| it.check == "backups" && it.severity() == Severity::Failure);
        failed.map(|finding| finding.message).collect()
    }

    async fn until_doctor_fails(&self, cause: &str) {
        until_true(cause, async || self.failures(3).await.contains(cause)).await;
    }

    async fn until_doctor_passes(&self) {
        until_true("the doctor passes", async || self.failures(3).await.is_empty()).await;
    }

    async fn assert_erases_and_backs_up(&self, name: &str) {
        let client = self.client().await;
        create_chat(&client, name).await;
        until_destroyed(&client, &erase(&client, subject(name, true)).await.id).await;
        let sets = || {
            files_below(&self.sets().join("series"))
                .into_iter()
                .filter(|it| is_data_set(it))
                .max()
        };
        let before = sets();
        until_true("there is a new set", async || sets() > before).await;
    }
}

fn is_data_set(path: &Path) -> bool {
    path.parent().is_some_and(|dir| dir.ends_with("data/sets"))
}

fn damage(file: &Path) {
    let mut bytes = fs::read(file).unwrap();
    if let Some(byte) = bytes.get_mut(8) {
        *byte ^= 1;
    }
    fs::write(file, bytes).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_node_that_reaches_the_volume_takes_over() {
    let world = World::with_mounts().await;
    let unmounted = tempfile::tempdir().unwrap();
    for node in [1, 2] {
        world.mount(node, unmounted.path());
    }
    world.assert_erases_and_backs_up("anna").await;

    world.mount(3, unmounted.path());
    world
        .until_doctor_fails("cannot back up: the backup directory has none")
        .await;
    world.mount(2, world.temp_dir.path());
    world.assert_erases_and_backs_up("bert").await;
    let has_key_trees = |file: &PathBuf| file.parent().unwrap().ends_with("keys/sets");
    assert!(!files_below(unmounted.path()).iter().any(has_key_trees));

    for node in [1, 3] {
        world.mount(node, world.temp_dir.path());
    }
    world.until_doctor_passes().await;
    until_true("the preferred node leads again", async || {
        world.cluster.status_of(1).await.groups[0].leader == Some(1)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_leader_whose_volume_hangs_hands_over() {
    let world = World::with_mounts().await;
    let mut disk = Disk::mount();
    // Reads still work, and find key trees.
    world.operate(&["backup"]).await;
    copy_dir(&world.sets().join("keys"), &disk.path().join("sets/keys"));
    disk.freeze();
    world.mount(1, &disk.path());
    until_true("a call has timed out", async || {
        world
            .cluster
            .log(1)
            .contains("this node cannot back the cluster up")
    })
    .await;
    world.assert_erases_and_backs_up("anna").await;
    world.mount(1, world.temp_dir.path());
    disk.thaw();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_full_volume_is_named_and_backups_resume_with_room() {
    let mut disk = Disk::mount();
    let tables = scheduled_to(&disk.path().join("sets"), 1);
    let world = World::with_tables(3, tempfile::tempdir().unwrap(), tables).await;
    world.until_saved().await;
    disk.leave_free(0);
    world.until_doctor_fails("the backup destination is full").await;
    disk.make_space();
    world.until_saved().await;
    world.until_doctor_passes().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_files_that_fail_a_drill_are_uploaded_again() {
    let world = World::scheduled(3).await;
    create_chat(&world.client().await, "anna").await;
    for kind in ["keys", "data"] {
        world.until_saved().await;
        let drill = ["cluster", "drill", "restore", "--role", "operator"];
        // A set that is in progress may replace every file.
        until_true("a drill finds the damage", async || {
            world
                .files(kind)
                .iter()
                .filter(|file| file.exists())
                .for_each(|file| damage(file));
            let output = world.cluster.output(&drill).await;
            String::from_utf8_lossy(&output.stderr).contains("BACKUP_DAMAGED")
        })
        .await;
        until_true("a drill passes", async || {
            world.cluster.output(&drill).await.status.success()
        })
        .await;
        world.until_doctor_passes().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_schedule_the_doctor_fails_from_a_failed_drill_to_the_next_backup() {
    let world = World::start(&[]).await;
    create_chat(&world.client().await, "anna").await;
    until_true("a drill passes", async || {
        world.operate(&["backup"]).await;
        let drill = ["cluster", "drill", "restore", "--role", "operator"];
        world.cluster.output(&drill).await.status.success()
    })
    .await;
    let files = files_below(&world.sets().join("data")).into_iter();
    files
        .filter(|file| file.ends_with("CURRENT"))
        .for_each(|file| damage(&file));
    assert_eq!(
        world.operate_refused(&["drill", "restore"]).await["reason"],
        "BACKUP_DAMAGED"
    );
    for node in world.cluster.nodes() {
        assert!(world.failures(node).await.contains("is damaged"));
    }
    world.operate(&["backup"]).await;
    world.until_doctor_passes().await;
}

/// The bucket locks nothing at first, as if the locks of the oldest files had ended.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn minio_has_a_lock_on_every_file_of_the_newest_set() {
    let temp_dir = tempfile::tempdir().unwrap();
    let (server, bucket) = minio::start(temp_dir.path()).await;
    let tables = format!("[backup]\nsite = \"fr/par/par9\"\ninterval_s = 1\nreupload_after_s = 10\n{bucket}");
    let world = World::with_tables(1, temp_dir, tables).await;
    create_chat(&world.client().await, "anna").await;
    world.until_saved().await;
    assert!(!server.unlocked_of_newest_sets().await.is_empty());
    server.lock_new_objects().await;
    until_true("every file is locked", async || {
        server.unlocked_of_newest_sets().await.is_empty()
    })
    .await;
    world.operate(&["drill", "restore"]).await;
}
