//! The witness state store detects bit flips, and cosigns nothing after a failed write.

use std::assert_matches;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use eunoe_evidence::merkle::{Hash, leaf_hash, root_at};
use eunoe_evidence::{
    AddCheckpoint, Checkpoint, KeyName, LogKey, Refusal, SignedCheckpoint, VerifierKey, prove_consistency,
};
use eunoe_witness::{LOG_KEYS_MAX, ORIGINS_MAX, Outcome, WitnessStore, WitnessStoreError};

const TIME_S: u64 = 1_795_305_600;

fn name(name: &str) -> KeyName {
    KeyName::new(name).unwrap()
}

fn log_key(origin: &str) -> LogKey {
    LogKey::from_seed(name(origin), &[1; 32]).unwrap()
}

fn request(origin: &str, old: u64, new: u64, extensions: Vec<String>) -> AddCheckpoint {
    request_by(&log_key(origin), old, new, extensions)
}

fn request_by(log: &LogKey, old: u64, new: u64, extensions: Vec<String>) -> AddCheckpoint {
    let leaves: Vec<Hash> = (0..new).map(|index| leaf_hash(&index.to_be_bytes())).collect();
    let root = root_at(&leaves[..], new).unwrap();
    let origin = log.verifier().name().as_str();
    let checkpoint = Checkpoint::new(origin, new, root, extensions).unwrap();
    let line = log.sign(&checkpoint).unwrap();
    let signed = SignedCheckpoint::new(checkpoint, vec![line]).unwrap();
    AddCheckpoint::new(old, prove_consistency(&leaves[..], old, new).unwrap(), signed).unwrap()
}

fn keys(origins: &[&str]) -> Vec<VerifierKey> {
    origins
        .iter()
        .map(|origin| log_key(origin).verifier().clone())
        .collect()
}

fn open(dir: &Path) -> Result<WitnessStore, WitnessStoreError> {
    WitnessStore::open(dir, name("w"), keys(&["a", "b"]))
}

fn cosign(store: &mut WitnessStore, origin: &str, old: u64, new: u64) {
    let outcome = store
        .decide(&request(origin, old, new, Vec::new()), TIME_S)
        .unwrap();
    assert_matches!(outcome, Outcome::Cosigned(_), "{outcome:?}");
}

#[test]
fn bit_flip_in_any_byte_of_the_state_is_detected() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = open(dir.path()).unwrap();
    cosign(&mut store, "a", 0, 3);
    cosign(&mut store, "b", 0, 5);
    drop(store);
    for file in ["heads", "key"] {
        let path = dir.path().join(file);
        let good = fs::read(&path).unwrap();
        for at in 0..good.len() {
            let mut bytes = good.clone();
            bytes[at] ^= 1 << (at % 8);
            fs::write(&path, bytes).unwrap();
            match open(dir.path()) {
                Err(WitnessStoreError::Damaged { path: reported, .. }) => assert_eq!(reported, path),
                // A log signature line with a changed name or id is ignored. The witness's own line still
                // authenticates the checkpoint.
                Ok(_) => assert!(is_in_log_signature_line(&good, at), "{file}, {at}"),
                Err(other) => panic!("{file}, {at}: {other}"),
            }
        }
        fs::write(&path, &good).unwrap();
    }
    let mut store = open(dir.path()).unwrap();
    cosign(&mut store, "a", 3, 4);
    cosign(&mut store, "b", 5, 5);
}

fn is_in_log_signature_line(bytes: &[u8], at: usize) -> bool {
    let line_start = bytes[..at]
        .iter()
        .rposition(|byte| *byte == b'\n')
        .map_or(0, |newline| newline + 1);
    let line = String::from_utf8_lossy(&bytes[line_start..]).into_owned();
    line.starts_with("— a ") || line.starts_with("— b ")
}

#[test]
fn missing_key_or_heads_file_prevents_start() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = open(dir.path()).unwrap();
    cosign(&mut store, "a", 0, 3);
    drop(store);
    for file in ["heads", "key"] {
        let path = dir.path().join(file);
        let aside = dir.path().join("aside");
        fs::rename(&path, &aside).unwrap();
        let refused = open(dir.path()).err();
        assert_matches!(
            &refused, Some(WitnessStoreError::Damaged { path: reported, .. }) if *reported == path,
            "{refused:?}"
        );
        fs::rename(&aside, &path).unwrap();
    }
    // A first start that was interrupted between the two files is repeated.
    let dir = tempfile::tempdir().unwrap();
    drop(open(dir.path()).unwrap());
    fs::remove_file(dir.path().join("key")).unwrap();
    open(dir.path()).unwrap();
}

#[test]
fn nothing_is_cosigned_after_a_failed_write() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = open(dir.path()).unwrap();
    cosign(&mut store, "a", 0, 3);
    // A directory blocks the path of the temporary file.
    let next = dir.path().join("heads.next");
    fs::create_dir(&next).unwrap();
    let failed = store.decide(&request("a", 3, 4, Vec::new()), TIME_S).err();
    assert_matches!(failed, Some(WitnessStoreError::Io { .. }), "{failed:?}");
    fs::remove_dir(&next).unwrap();
    for request in [request("a", 3, 4, Vec::new()), request("b", 0, 1, Vec::new())] {
        let stopped = store.decide(&request, TIME_S).err();
        assert_matches!(stopped, Some(WitnessStoreError::Stopped), "{stopped:?}");
    }
    drop(store);
    cosign(&mut open(dir.path()).unwrap(), "a", 3, 4);
}

#[test]
fn only_the_new_key_is_accepted_after_a_log_key_change() {
    let dir = tempfile::tempdir().unwrap();
    cosign(&mut open(dir.path()).unwrap(), "a", 0, 3);
    let next = LogKey::from_seed(name("a"), &[2; 32]).unwrap();
    let logs = [keys(&["a"]), vec![next.verifier().clone()]].concat();
    let mut store = WitnessStore::open(dir.path(), name("w"), logs).unwrap();
    let mut refused = |log: &LogKey, old, new| {
        let outcome = store.decide(&request_by(log, old, new, Vec::new()), TIME_S);
        let Ok(Outcome::Refused { refusal, .. }) = outcome else {
            panic!("{outcome:?}");
        };
        refusal
    };
    let refusal = refused(&log_key("a"), 3, 4);
    assert_matches!(refusal, Refusal::Signature(_), "{refusal}");
    // The log continues from the head that was cosigned under the previous key.
    assert_eq!(refused(&next, 0, 4), Refusal::OtherSize(3));
    let cosigned = store.decide(&request_by(&next, 3, 4, Vec::new()), TIME_S);
    assert_matches!(cosigned, Ok(Outcome::Cosigned(_)), "{cosigned:?}");
}

#[test]
fn checkpoint_too_large_to_cosign_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = open(dir.path()).unwrap();
    let line = "x".repeat(256 * 1024 - 200);
    let outcome = store.decide(&request("a", 0, 3, vec![line]), TIME_S).unwrap();
    assert_eq!(outcome, Outcome::TooLarge);
    cosign(&mut store, "a", 0, 3);
}

#[test]
fn key_file_readable_by_others_is_rejected() {
    let dir = tempfile::tempdir().unwrap();
    drop(open(dir.path()).unwrap());
    let path = dir.path().join("key");
    fs::set_permissions(&path, Permissions::from_mode(0o640)).unwrap();
    let refused = open(dir.path()).err();
    assert_matches!(
        refused,
        Some(WitnessStoreError::OpenToOthers { .. }),
        "{refused:?}"
    );
}

#[test]
fn number_of_logs_is_limited() {
    let dir = tempfile::tempdir().unwrap();
    let many = |prefix: &str| -> Vec<VerifierKey> {
        let origin = |index| format!("{prefix}{index}");
        (0..LOG_KEYS_MAX)
            .map(|index| log_key(&origin(index)).verifier().clone())
            .collect()
    };
    let too_many = [many("a"), keys(&["b"])].concat();
    let refused = WitnessStore::open(dir.path(), name("w"), too_many).err();
    assert_matches!(refused, Some(WitnessStoreError::TooManyKeys), "{refused:?}");
    for prefix in ["a", "b"] {
        let mut store = WitnessStore::open(dir.path(), name("w"), many(prefix)).unwrap();
        for index in 0..LOG_KEYS_MAX {
            cosign(&mut store, &format!("{prefix}{index}"), 0, 1);
        }
    }
    assert_eq!(ORIGINS_MAX, 2 * LOG_KEYS_MAX);
    let refused = WitnessStore::open(dir.path(), name("w"), keys(&["c"])).err();
    assert_matches!(refused, Some(WitnessStoreError::TooManyLogs), "{refused:?}");
}
