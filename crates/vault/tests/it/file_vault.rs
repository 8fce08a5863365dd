//! The `file` vault in a real directory: it stores and destroys secrets, and rejects unsuitable media.

use std::assert_matches;
use std::fs::{File, OpenOptions, Permissions};
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::path::{Path, PathBuf};

use eunoe_crypto::{OsEntropy, SecretBytes};
use eunoe_vault::{
    Destroyed, ErasableVault, FileVault, FileVaultOptions, SECRET_BYTES_MAX, SLOTS, Slot, VaultClass,
    VaultError,
};
use proptest::prelude::*;

/// Offsets in the file format: two header blocks, then a record block and a 64 KiB blob for each slot.
const FIRST_RECORD: usize = 2 * 4096;
const FIRST_BLOB: usize = FIRST_RECORD + 4096;
const FIRST_END: usize = FIRST_BLOB + 64 * 1024;

/// The build directory of the test machine may be on any file system.
const ANYWHERE: FileVaultOptions = FileVaultOptions {
    allow_unsafe_medium: true,
};

struct VaultDir(tempfile::TempDir);

impl VaultDir {
    fn new() -> Self {
        Self(tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a directory"))
    }

    fn path(&self) -> PathBuf {
        self.0.path().join("vault")
    }

    fn create(&self) -> FileVault {
        FileVault::create(&self.path(), ANYWHERE, Box::new(OsEntropy)).expect("creates")
    }

    fn open(&self) -> Result<FileVault, VaultError> {
        FileVault::open(&self.path(), ANYWHERE, Box::new(OsEntropy))
    }

    fn bytes(&self) -> Vec<u8> {
        std::fs::read(self.path()).expect("readable")
    }

    fn change(&self, at: usize, change: impl FnOnce(&mut [u8]), len: usize) {
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .open(self.path())
            .expect("opens");
        let mut bytes = vec![0; len];
        file.read_exact_at(&mut bytes, at as u64).expect("reads");
        change(&mut bytes);
        file.write_all_at(&bytes, at as u64).expect("writes");
        file.sync_all().expect("syncs");
    }
}

fn slot(epoch: u64) -> Slot {
    Slot { epoch, attempt: 1 }
}

fn secret(byte: u8) -> SecretBytes {
    SecretBytes::new(vec![byte; 34])
}

fn contains(haystack: &[u8], needle: &[u8]) -> bool {
    haystack.windows(needle.len()).any(|window| window == needle)
}

#[test]
fn secrets_survive_reopening_until_destroyed() {
    let dir = VaultDir::new();
    let vault = dir.create();
    vault.put(slot(2), &secret(2)).expect("kept");
    vault.put(slot(1), &secret(1)).expect("kept");
    drop(vault);
    let vault = dir.open().expect("opens");
    assert_eq!(vault.list().expect("lists"), [slot(1), slot(2)]);
    assert!(vault.get(slot(1)).expect("there").matches(&secret(1)));
    assert_eq!(vault.destroy(slot(1)).expect("destroyed"), Destroyed::Now);
    assert_eq!(vault.destroy(slot(1)).expect("again"), Destroyed::Now);
    drop(vault);
    let vault = dir.open().expect("opens");
    assert_eq!(vault.list().expect("lists"), [slot(2)]);
    assert_matches!(vault.get(slot(1)), Err(VaultError::NotFound(gone)) if gone == slot(1));
    assert!(vault.get(slot(2)).expect("there").matches(&secret(2)));
}

#[test]
fn a_slot_is_never_overwritten() {
    let dir = VaultDir::new();
    let vault = dir.create();
    vault.put(slot(1), &secret(1)).expect("kept");
    vault.put(slot(1), &secret(1)).expect("the same again");
    assert_matches!(vault.put(slot(1), &secret(9)), Err(VaultError::Taken(_)));
    assert!(vault.get(slot(1)).expect("there").matches(&secret(1)));
}

#[test]
fn nothing_of_a_destroyed_slot_is_left_in_the_file() {
    let dir = VaultDir::new();
    let vault = dir.create();
    let canary = SecretBytes::new(b"canary of the root key, 34 bytes..".to_vec());
    vault.put(slot(1), &canary).expect("kept");
    let before = dir.bytes();
    assert!(
        !contains(&before, canary.expose()),
        "a secret is in the file as plaintext"
    );
    // Positive control: the bytes searched for below are present while the slot exists.
    let (pages, _) = before[FIRST_BLOB..FIRST_END].as_chunks::<4096>();
    let pieces: Vec<&[u8]> = pages.iter().map(|page| &page[..32]).collect();
    assert!(pieces.iter().all(|piece| contains(&before, piece)));
    let record = &before[FIRST_RECORD + 16..FIRST_RECORD + 48];
    assert!(contains(&before, record));

    vault.destroy(slot(1)).expect("destroyed");
    let after = dir.bytes();
    assert_eq!(after.len(), before.len());
    assert!(after[FIRST_RECORD..FIRST_END].iter().all(|byte| *byte == 0));
    assert!(pieces.iter().all(|piece| !contains(&after, piece)));
    assert!(!contains(&after, record) && !contains(&after, canary.expose()));
}

#[test]
fn slot_with_a_damaged_blob_is_unreadable_but_listed() {
    let dir = VaultDir::new();
    let vault = dir.create();
    vault.put(slot(1), &secret(1)).expect("kept");
    dir.change(FIRST_BLOB + 8192, |bytes| bytes.fill(0), 512);
    assert_matches!(vault.get(slot(1)), Err(VaultError::Dead(_)));
    assert_matches!(vault.put(slot(1), &secret(1)), Err(VaultError::Dead(_)));
    assert_eq!(vault.list().expect("lists"), [slot(1)]);
    vault.destroy(slot(1)).expect("destroyed");
    assert_eq!(vault.list().expect("lists"), []);
}

#[test]
fn one_damaged_header_is_repaired_and_two_are_refused() {
    let dir = VaultDir::new();
    dir.create().put(slot(1), &secret(1)).expect("kept");
    dir.change(30, |bytes| bytes[0] ^= 1, 1);
    assert!(dir.open().expect("opens").get(slot(1)).is_ok());
    dir.change(30 + 4096, |bytes| bytes[0] ^= 1, 1);
    assert!(matches!(dir.open(), Err(VaultError::Damaged(_))));
}

#[test]
fn full_vault_returns_an_error() {
    let dir = VaultDir::new();
    let vault = dir.create();
    for epoch in 0..SLOTS as u64 {
        vault.put(slot(epoch), &secret(1)).expect("a slot is free");
    }
    assert_matches!(vault.put(slot(99), &secret(1)), Err(VaultError::Full));
    vault.destroy(slot(7)).expect("destroyed");
    vault.put(slot(99), &secret(1)).expect("a slot is free again");
    assert_matches!(
        vault.put(slot(100), &SecretBytes::new(vec![1; SECRET_BYTES_MAX + 1])),
        Err(VaultError::TooLarge)
    );
}

#[test]
fn the_largest_secret_fits() {
    let dir = VaultDir::new();
    let vault = dir.create();
    let largest = SecretBytes::new(vec![3; SECRET_BYTES_MAX]);
    vault.put(slot(1), &largest).expect("kept");
    assert!(vault.get(slot(1)).expect("there").matches(&largest));
}

#[test]
fn only_the_owner_may_access_the_file() {
    let dir = VaultDir::new();
    drop(dir.create());
    let mode = std::fs::metadata(dir.path()).expect("there").permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    std::fs::set_permissions(dir.path(), Permissions::from_mode(0o640)).expect("changes");
    assert!(matches!(dir.open(), Err(VaultError::Permissions(0o640))));
}

#[test]
fn one_process_at_a_time() {
    let dir = VaultDir::new();
    let held = dir.create();
    assert!(matches!(dir.open(), Err(VaultError::InUse)));
    drop(held);
    assert!(dir.open().is_ok());
}

#[test]
fn create_never_replaces_and_open_never_creates() {
    let dir = VaultDir::new();
    assert!(matches!(dir.open(), Err(VaultError::Missing(path)) if path == dir.path()));
    dir.create().put(slot(1), &secret(1)).expect("kept");
    assert!(matches!(
        FileVault::create(&dir.path(), ANYWHERE, Box::new(OsEntropy)),
        Err(VaultError::Io { .. })
    ));
    assert!(dir.open().expect("opens").get(slot(1)).is_ok());
}

/// Data written to an unlinked file is lost when the process exits, so no share may be stored there.
#[test]
fn a_vault_whose_file_is_deleted_while_it_is_open_is_gone() {
    let dir = VaultDir::new();
    let vault = dir.create();
    vault.put(slot(1), &secret(1)).expect("kept");
    let moved = dir.path().with_extension("aside");
    std::fs::rename(dir.path(), &moved).expect("renames");
    assert_matches!(vault.list(), Err(VaultError::Gone(_)));
    assert_matches!(vault.get(slot(1)), Err(VaultError::Gone(_)));
    let error = vault.put(slot(2), &secret(2)).expect_err("is refused");
    assert!(
        error.is_transient(),
        "the node continues with the keys it has in memory"
    );
    std::fs::write(dir.path(), b"another file").expect("writes");
    assert_matches!(vault.list(), Err(VaultError::Gone(_)));
    std::fs::rename(&moved, dir.path()).expect("renames");
    assert_eq!(vault.list().expect("lists"), [slot(1)]);
}

#[test]
fn sparse_truncated_or_hard_linked_file_is_refused() {
    let dir = VaultDir::new();
    drop(dir.create());
    let len = dir.bytes().len() as u64;
    let other = dir.path().with_extension("copy");
    std::fs::hard_link(dir.path(), &other).expect("links");
    assert!(matches!(dir.open(), Err(VaultError::Damaged(_))));
    std::fs::remove_file(&other).expect("removes");
    let file = OpenOptions::new().write(true).open(dir.path()).expect("opens");
    file.set_len(len - 4096).expect("cuts");
    assert!(matches!(dir.open(), Err(VaultError::Damaged(_))));
    let sparse = File::create(&other).expect("creates");
    sparse.set_len(len).expect("grows");
    sparse
        .set_permissions(Permissions::from_mode(0o600))
        .expect("changes");
    let opened = FileVault::open(&other, ANYWHERE, Box::new(OsEntropy));
    assert!(matches!(opened, Err(VaultError::Damaged("its file is sparse"))));
}

#[test]
fn tmpfs_needs_allow_unsafe_medium_and_shows_in_the_descriptor() {
    // This is tmpfs on every Linux, which loses everything on power loss.
    let directory = tempfile::tempdir_in(Path::new("/dev/shm")).expect("a directory");
    let path = directory.path().join("vault");
    let strict = FileVaultOptions::default();
    assert!(matches!(
        FileVault::create(&path, strict, Box::new(OsEntropy)),
        Err(VaultError::Medium(_))
    ));
    let vault = FileVault::create(&path, ANYWHERE, Box::new(OsEntropy)).expect("creates");
    drop(vault);
    assert!(matches!(
        FileVault::open(&path, strict, Box::new(OsEntropy)),
        Err(VaultError::Medium(_))
    ));
    let vault = FileVault::open(&path, ANYWHERE, Box::new(OsEntropy)).expect("opens");
    let descriptor = vault.descriptor();
    assert_eq!(descriptor.class, VaultClass::Test);
    assert!(descriptor.unsafe_medium.is_some());
    assert!(descriptor.medium.starts_with("tmpfs"));
    vault.put(slot(1), &secret(1)).expect("kept");
}

#[test]
fn e18_every_bit_of_a_record_of_a_slot_matters() {
    let dir = VaultDir::new();
    let vault = dir.create();
    vault.put(slot(1), &secret(1)).expect("kept");
    for bit in 0..128 * 8 {
        dir.change(FIRST_RECORD + bit / 8, |bytes| bytes[0] ^= 1 << (bit % 8), 1);
        assert!(vault.get(slot(1)).is_err(), "bit {bit}");
        dir.change(FIRST_RECORD + bit / 8, |bytes| bytes[0] ^= 1 << (bit % 8), 1);
    }
    assert!(vault.get(slot(1)).is_ok());
}

/// Each header copy backs up the other. Unused regions are not checked, and yield no secret either.
#[test]
fn e18_bit_flips_yield_no_other_secret_and_wrong_lengths_are_refused() {
    const HEADER_BITS: usize = 64 * 8;
    let dir = VaultDir::new();
    let vault = dir.create();
    vault.put(slot(1), &secret(1)).expect("kept");
    drop(vault);
    let whole = dir.bytes();
    let headers = (0..2 * HEADER_BITS).map(|bit| (bit / HEADER_BITS) * 4096 * 8 + bit % HEADER_BITS);
    let step = whole.len() * 8 / 256 + 1;
    for bit in headers.chain((0..whole.len() * 8).step_by(step)) {
        dir.change(bit / 8, |bytes| bytes[0] ^= 1 << (bit % 8), 1);
        if let Ok(vault) = dir.open() {
            if let Ok(found) = vault.get(slot(1)) {
                assert_eq!(
                    found.expose(),
                    secret(1).expose(),
                    "bit {bit} yielded another secret"
                );
            }
            let others = vault.list().unwrap_or_default();
            assert!(
                others.iter().all(|listed| *listed == slot(1)),
                "bit {bit} created a slot"
            );
        }
        // Opening the vault may have repaired it.
        std::fs::write(dir.path(), &whole).expect("writes");
    }
    for len in [
        0,
        1,
        4_095,
        4_096,
        FIRST_RECORD,
        FIRST_BLOB,
        FIRST_END,
        whole.len() - 1,
        whole.len() + 1,
    ] {
        let file = OpenOptions::new().write(true).open(dir.path()).expect("opens");
        file.set_len(len as u64).expect("cut");
        assert!(dir.open().is_err(), "a vault of {len} bytes is opened");
        std::fs::write(dir.path(), &whole).expect("writes");
    }
    let vault = dir.open().expect("opens");
    assert_eq!(vault.get(slot(1)).expect("reads").expose(), secret(1).expose());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn e18_flipped_bits_anywhere_in_a_slot_are_noticed(flips in prop::collection::vec((FIRST_RECORD..FIRST_END, 0u8..8), 32)) {
        let dir = VaultDir::new();
        let vault = dir.create();
        vault.put(slot(1), &secret(1)).expect("kept");
        for (at, bit) in flips {
            dir.change(at, |bytes| bytes[0] ^= 1 << bit, 1);
            prop_assert!(vault.get(slot(1)).is_err());
            dir.change(at, |bytes| bytes[0] ^= 1 << bit, 1);
        }
        prop_assert!(vault.get(slot(1)).is_ok());
    }
}

#[test]
fn a_check_finds_what_is_damaged_and_changes_nothing() {
    let dir = VaultDir::new();
    let vault = dir.create();
    vault.put(slot(1), &secret(1)).expect("put");
    vault.put(slot(2), &secret(2)).expect("put");
    assert_matches!(FileVault::check(&dir.path()), Err(VaultError::InUse));
    drop(vault);
    let check = || FileVault::check(&dir.path()).expect("the vault can be checked");
    let whole = check();
    assert_eq!((whole.held, whole.flaws.len()), (2, 0));

    let flip = |bytes: &mut [u8]| bytes[0] ^= 1;
    dir.change(10, flip, 1);
    dir.change(FIRST_BLOB + 50, flip, 1);
    dir.change(FIRST_END + 20, flip, 1);
    let before = dir.bytes();
    let damaged = check();
    let flaws: Vec<_> = damaged
        .flaws
        .iter()
        .map(|flaw| (flaw.offset, flaw.is_repairable))
        .collect();
    let expected = [(0, true), (FIRST_RECORD as u64, false), (FIRST_END as u64, false)];
    assert_eq!((damaged.held, &flaws[..]), (0, &expected[..]), "{damaged:?}");
    assert!(dir.bytes() == before);
    dir.change(4096, |bytes| bytes.fill(7), 4096);
    assert_matches!(FileVault::check(&dir.path()), Err(VaultError::Damaged(_)));
}
