//! Tests of what an interrupted restore leaves behind and how the next one handles it.

#[path = "../../../cluster/src/config/fixture.rs"]
mod fixture;

use std::fs::File;

use eunoe_cluster::node_error::NodeError;
use eunoe_cluster::vaults;
use eunoe_crypto::SecretBytes;
use eunoe_vault::Slot;

use super::*;
use crate::restore::check;
use fixture::config;

const SLOT: Slot = Slot { epoch: 8, attempt: 1 };

fn restored() -> Restored {
    Restored {
        spread: false,
        incarnation: 2,
        data: "000001700000000-1".to_owned(),
        keys: "000001700000001-1".to_owned(),
        at_ms: None,
        data_saved_ms: 1_700_000_000,
        keys_saved_ms: 1_700_000_001,
        is_archive_cut_short: false,
        skipped_data: Vec::new(),
        passed_over: Vec::new(),
        spoke: Vec::new(),
        silent: vec![1, 2],
        in_the_way: Vec::new(),
        claimed: Vec::new(),
        emptied: Vec::new(),
        undeleted: Vec::new(),
    }
}

fn refuses_to_start(config: &Config) -> bool {
    match check(&config.data_dir) {
        Ok(()) => false,
        Err(error) => matches!(error, NodeError::RestoreUnfinished(_)),
    }
}

#[test]
fn root_of_an_interrupted_attempt_is_destroyed_not_just_unlinked() {
    let dir = tempfile::tempdir().expect("a directory");
    let config = config(&dir.path().join("node"), "");
    let (target, stage) = Target::open(&config).expect("opened");
    assert_eq!(stage, None);
    target.start(&config).expect("started");
    let vault = vaults::open(&config, true).expect("made");
    vault.put(SLOT, &SecretBytes::new(vec![7; 32])).expect("kept");
    // The open handle shows what an attacker could read from the disk, even after the file is unlinked.
    let mut medium = File::open(config.data_dir.join("vault")).expect("opened");
    drop((vault, target));
    assert!(refuses_to_start(&config));

    let (target, stage) = Target::open(&config).expect("opened again");
    assert_eq!(stage, Some(Stage::Laying));
    target.start(&config).expect("started again");
    assert!(!config.data_dir.join("vault").exists());
    let copy = config.data_dir.join("vault");
    io::copy(&mut medium, &mut File::create(&copy).expect("made")).expect("copied");
    use std::os::unix::fs::PermissionsExt as _;
    fs::set_permissions(&copy, fs::Permissions::from_mode(0o600)).expect("set");
    let remaining = vaults::open(&config, false)
        .expect("opened")
        .list()
        .expect("listed");
    assert_eq!(remaining, []);
    target.clear(&config).expect("cleared");
    assert_eq!(fs::read_dir(&config.data_dir).expect("listed").count(), 0);
}

#[test]
fn a_node_starts_only_when_the_restore_into_its_directory_is_complete() {
    let dir = tempfile::tempdir().expect("a directory");
    let config = config(&dir.path().join("node"), "");
    let (target, _) = Target::open(&config).expect("opened");
    assert!(matches!(Target::open(&config), Err(RestoreError::InProgress(_))));
    target.start(&config).expect("started");
    assert!(refuses_to_start(&config));
    target.commit(&config, &restored()).expect("kept");
    assert!(refuses_to_start(&config));
    drop(target);
    let (target, stage) = Target::open(&config).expect("opened");
    assert_eq!(stage, Some(Stage::Dismissing(restored())));
    target.finish(&restored()).expect("finished");
    assert!(!refuses_to_start(&config));
}

#[test]
fn non_empty_directory_is_left_untouched() {
    let dir = tempfile::tempdir().expect("a directory");
    let config = config(dir.path(), "");
    fs::write(dir.path().join("unrelated"), "file").expect("written");
    assert!(matches!(Target::open(&config), Err(RestoreError::NotEmpty(_))));
    assert!(dir.path().join("unrelated").exists());
}
