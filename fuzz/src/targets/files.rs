//! Fuzzes whole files and directories, opened by the same code as in a node.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use eunoe_crypto::{OsEntropy, SecretBytes};
use eunoe_store::fsck::{self, Condition};
use eunoe_store::{LogEngine as _, SegmentLog, SegmentLogOptions};
use eunoe_types::fuzzing::Reader;
use eunoe_types::{DecodeError, Decoder, GroupId};
use eunoe_vault::{ErasableVault as _, FileVault, FileVaultOptions, Slot};

/// The size of a vault block.
const BLOCK_BYTES: usize = 4096;
/// Maximum number of files or patches per input. More would only take longer.
const PARTS_MAX: usize = 8;

pub(super) const LOG: &[Reader] = &[
    ("log directory", log_directory),
    ("snapshot directory", snapshot_directory),
];

pub(super) const VAULT: &[Reader] = &[("vault file", vault_file)];

/// A temporary directory, in memory if possible.
fn temp_dir() -> tempfile::TempDir {
    let memory = Path::new("/dev/shm");
    let created = if memory.is_dir() {
        tempfile::tempdir_in(memory)
    } else {
        tempfile::tempdir()
    };
    created.expect("a directory is created")
}

/// Builds a log from segments, each given as a number, a flag for adding frame checksums, and its content.
/// Then checks the log and opens it: the check must predict whether a node can open it.
fn log_directory(script: &Bytes) -> bool {
    let temp_dir = temp_dir();
    let mut d = Decoder::new(script);
    let mut is_new = true;
    for _ in 0..PARTS_MAX {
        let part = (|| Ok::<_, DecodeError>((d.u8()?, d.u8()?, d.bytes()?)))();
        let Ok((number, how, content)) = part else { break };
        let number = u64::from(number);
        let bytes = match how % 2 {
            0 => content.to_vec(),
            _ => eunoe_store::fuzzing::segment(number, content),
        };
        let path = temp_dir.path().join(format!("seg-{number:016x}.log"));
        fs::write(path, bytes).expect("a segment is written");
        is_new = false;
    }
    let findings = fsck::check_log(temp_dir.path()).expect("a log is checked");
    let sound = findings
        .iter()
        .all(|finding| finding.condition != Condition::Damaged);
    let options = SegmentLogOptions {
        segment_bytes: 4096,
        ..SegmentLogOptions::default()
    };
    let opened = SegmentLog::open(temp_dir.path(), &options);
    assert_eq!(
        opened.is_ok(),
        sound || is_new,
        "checking the log and opening it disagree"
    );
    let Ok(log) = opened else { return false };
    for group in 0..4 {
        let held = log.group(GroupId(group));
        if let Some(last) = held.last {
            let records = log.read(GroupId(group), last, last.saturating_add(1), 1 << 20);
            assert!(records.is_ok(), "a stored record cannot be read");
        }
    }
    sound
}

/// Builds a snapshot from a manifest offset, a change to apply there, the manifest's metadata and the
/// snapshot's files. The check must report it as sound if and only if nothing was changed.
fn snapshot_directory(script: &Bytes) -> bool {
    let temp_dir = temp_dir();
    let mut d = Decoder::new(script);
    let snapshot = temp_dir.path().join("1");
    fs::create_dir_all(snapshot.join("state")).expect("a directory is created");
    let parts = (|| Ok::<_, DecodeError>((d.varint()?, d.u8()?, d.bytes()?)))();
    let Ok((at, change, meta)) = parts else {
        return false;
    };
    let mut files = BTreeMap::new();
    for _ in 0..PARTS_MAX {
        let (Ok(name), Ok(content)) = (d.u8(), d.bytes()) else {
            break;
        };
        files.insert(name.to_string(), content.to_vec());
    }
    let mut manifest = eunoe_store::fuzzing::manifest(meta, &files).encode();
    let byte = usize::try_from(at).ok().and_then(|at| manifest.get_mut(at));
    let changed = byte.is_some() && change != 0;
    if let Some(byte) = byte {
        *byte ^= change;
    }
    fs::write(snapshot.join("MANIFEST"), manifest).expect("a manifest is written");
    for (name, content) in &files {
        fs::write(snapshot.join("state").join(name), content).expect("a file is written");
    }
    let findings = fsck::check_snapshots(temp_dir.path()).expect("snapshots are checked");
    let sound = findings
        .iter()
        .all(|finding| finding.condition == Condition::Sound);
    assert_eq!(
        sound, !changed,
        "a modified snapshot is reported as sound, or an unmodified one is not"
    );
    sound
}

const OPTIONS: FileVaultOptions = FileVaultOptions {
    allow_unsafe_medium: true,
};

/// A vault's path and the bytes of a valid vault, created once per thread.
struct Vault {
    _dir: tempfile::TempDir,
    path: PathBuf,
    good: Vec<u8>,
}

impl Vault {
    fn create() -> Self {
        let temp_dir = temp_dir();
        let path = temp_dir.path().join("vault");
        let vault = FileVault::create(&path, OPTIONS, Box::new(OsEntropy)).expect("a vault is created");
        for epoch in 0..2 {
            vault
                .put(Slot { epoch, attempt: 1 }, &SecretBytes::new(vec![7; 34]))
                .expect("a secret is stored");
        }
        drop(vault);
        let good = fs::read(&path).expect("the vault is read");
        Self {
            _dir: temp_dir,
            path,
            good,
        }
    }

    fn write(&self, bytes: &[u8]) {
        let file = fs::OpenOptions::new().write(true).mode(0o600).open(&self.path);
        std::io::Write::write_all(&mut file.expect("the vault opens"), bytes).expect("the vault is written");
    }
}

/// Patches a vault's headers and records. Each patch is a block number, an offset in it, a flag for repairing
/// the block's checksum, and the bytes.
fn vault_file(script: &Bytes) -> bool {
    thread_local! {
        static VAULT: Vault = Vault::create();
    }
    VAULT.with(|vault| {
        let mut bytes = vault.good.clone();
        let mut d = Decoder::new(script);
        for _ in 0..PARTS_MAX {
            let patch = (|| Ok::<_, DecodeError>((d.u8()?, d.varint()?, d.u8()?, d.bytes()?)))();
            let Ok((block, at, good, patch)) = patch else {
                break;
            };
            let blocks = eunoe_vault::fuzzing::BLOCKS;
            let offset =
                usize::try_from(blocks[usize::from(block) % blocks.len()]).expect("a valid file offset");
            let block = &mut bytes[offset..offset + BLOCK_BYTES];
            let at = usize::try_from(at).unwrap_or(BLOCK_BYTES) % BLOCK_BYTES;
            let end = (at + patch.len()).min(BLOCK_BYTES);
            block[at..end].copy_from_slice(&patch[..end - at]);
            if good % 2 == 1 {
                eunoe_vault::fuzzing::repair(block);
            }
        }
        vault.write(&bytes);
        let Ok(opened) = FileVault::open(&vault.path, OPTIONS, Box::new(OsEntropy)) else {
            return false;
        };
        let Ok(slots) = opened.list() else { return false };
        let is_readable = slots.iter().filter(|slot| opened.get(**slot).is_ok()).count() > 0;
        if let Some(slot) = slots.first()
            && opened.destroy(*slot).is_ok()
        {
            let left = opened.list();
            assert!(
                left.is_ok_and(|left| !left.contains(slot)),
                "a destroyed slot is still listed"
            );
        }
        is_readable
    })
}
