//! A backup set that copies files from an earlier one is complete by itself.

use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

use eunoe_backup::{Destination, DestinationLocation, SetManifest, Stored};
use eunoe_core::control::BackupSetKind;
use eunoe_store::{Snapshot, snapshot};

use crate::bucket::{REALM, access_key, header, location, source};
use crate::mock::{Mock, Request};

const TABLE: u64 = 2 << 20;
const SMALL: u64 = 100;

/// Builds a snapshot with one small file, and a table for each of these contents.
fn tables(dir: &Path, contents: &[u8]) -> Snapshot {
    let built = snapshot::build_with(&dir.join(format!("made-{}", contents[0])), "1", |into| {
        fs::create_dir(into).unwrap();
        fs::write(into.join("CURRENT"), [0; SMALL as usize]).unwrap();
        // The same name has another content in each snapshot.
        for (number, content) in contents.iter().enumerate() {
            fs::write(into.join(format!("{number}.sst")), vec![*content; TABLE as usize]).unwrap();
        }
        Ok(Vec::new())
    });
    built.unwrap()
}

/// Returns the new backup set and the uploaded bytes.
async fn write(
    destination: &Destination,
    created: u64,
    snapshot: &Snapshot,
    earlier: Option<&SetManifest>,
) -> (SetManifest, u64) {
    let uploaded = AtomicU64::new(0);
    let count = |bytes| {
        uploaded.fetch_add(bytes, Ordering::Relaxed);
    };
    let sources = [source(snapshot)];
    let parts = Vec::new();
    let written = destination.complete(
        header(created),
        &sources,
        Stored {
            parts,
            earlier,
            ..Stored::default()
        },
        &count,
    );
    (written.await.unwrap().manifest, uploaded.into_inner())
}

async fn assert_fetched(destination: &Destination, set: &SetManifest, snapshot: &Snapshot) {
    let back = tempfile::tempdir().unwrap();
    let fetched = destination.fetch(set, back.path(), &|_| {}).await.unwrap();
    fetched[0].1.verify().unwrap();
    assert_eq!(fetched[0].1.manifest(), snapshot.manifest());
}

pub(crate) async fn assert_only_changes_are_uploaded(destination: &Destination) {
    let dir = tempfile::tempdir().unwrap();
    let old = tables(dir.path(), &[1, 2, 3]);
    let new = tables(dir.path(), &[2, 3, 4]);
    let (first, uploaded) = write(destination, 1_000, &old, None).await;
    assert_eq!(uploaded, 3 * TABLE + SMALL);
    let (second, uploaded) = write(destination, 2_000, &new, Some(&first)).await;
    assert_eq!(uploaded, TABLE + SMALL);
    assert_fetched(destination, &first, &old).await;

    let name = first.header.name();
    destination.remove(BackupSetKind::Keys, &name).await.unwrap();
    assert_fetched(destination, &second, &new).await;
    let (third, uploaded) = write(destination, 3_000, &new, Some(&first)).await;
    assert_eq!(uploaded, 3 * TABLE + SMALL, "the earlier set is pruned");
    assert_fetched(destination, &third, &new).await;
}

fn directory(dir: &Path) -> Destination {
    Destination::open(&DestinationLocation::Directory(dir.to_owned()), REALM).unwrap()
}

#[tokio::test]
async fn only_changed_files_are_written_to_a_directory_and_pruning_keeps_the_others() {
    let dir = tempfile::tempdir().unwrap();
    assert_only_changes_are_uploaded(&directory(dir.path())).await;
}

#[tokio::test]
async fn a_truncated_file_is_uploaded_again() {
    let dir = tempfile::tempdir().unwrap();
    let destination = directory(&dir.path().join("there"));
    let snapshot = tables(dir.path(), &[1]);
    let (first, _) = write(&destination, 1_000, &snapshot, None).await;
    let table = format!("there/keys/{}/group-0/0.sst", first.header.name());
    fs::write(dir.path().join(table), [1; 10]).unwrap();
    let (second, uploaded) = write(&destination, 2_000, &snapshot, Some(&first)).await;
    assert_eq!(uploaded, TABLE + SMALL);
    assert_fetched(&destination, &second, &snapshot).await;
}

#[tokio::test]
async fn a_bucket_that_does_not_implement_copies_is_reported_and_not_asked_again() {
    let is_copy = |request: &Request| request.header("x-amz-copy-source").is_some();
    let mock = Mock::start(move |request| match request.line().starts_with("HEAD") {
        true => (200, "x".repeat(TABLE as usize)),
        false => (if is_copy(request) { 501 } else { 200 }, String::new()),
    })
    .await;
    let location = DestinationLocation::S3(location(&mock.url, "sets", access_key()));
    let destination = Destination::open(&location, REALM).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let snapshot = tables(dir.path(), &[1]);
    let (first, _) = write(&destination, 1_000, &snapshot, None).await;
    for (created, is_tried) in [(2_000, true), (3_000, false)] {
        let stored = Stored {
            earlier: Some(&first),
            ..Stored::default()
        };
        let sources = [source(&snapshot)];
        let written = destination.complete(header(created), &sources, stored, &|_| {});
        let error = written.await.unwrap().copy_error;
        assert_eq!(error.is_some_and(|error| error.contains("501")), is_tried);
        assert_eq!(mock.take().iter().any(is_copy), is_tried);
    }
}
