//! Writes every key that this process ever held to a file, so that a test can search all other files for it.
//!
//! No other program contains this code, because a key written to disk cannot be erased.

use std::collections::BTreeSet;
use std::fs::{File, OpenOptions};
use std::io::Write as _;
use std::sync::{Mutex, OnceLock, PoisonError};

use eunoe_crypto::SecretKey;

/// The environment variable that names the file. If it is unset, nothing is written.
const FILE: &str = "EUNOE_EXPORT_KEYS";

struct Export {
    file: File,
    written: BTreeSet<[u8; SecretKey::BYTES]>,
}

/// Appends a key's raw bytes to the file, unless they were already written.
///
/// # Panics
///
/// If the write fails, because a test that misses keys would prove nothing.
pub(super) fn key(key: &[u8; SecretKey::BYTES]) {
    static EXPORT: OnceLock<Option<Mutex<Export>>> = OnceLock::new();
    let Some(export) = EXPORT.get_or_init(open) else {
        return;
    };
    let mut export = export.lock().unwrap_or_else(PoisonError::into_inner);
    // Skip a key that was wiped before it was dropped.
    if *key != [0; SecretKey::BYTES] && export.written.insert(*key) {
        export.file.write_all(key).expect("the export file is written");
    }
}

fn open() -> Option<Mutex<Export>> {
    let path = std::env::var_os(FILE)?;
    let opened = OpenOptions::new().create(true).append(true).open(path);
    let file = opened.expect("the export file is opened");
    let written = BTreeSet::new();
    Some(Mutex::new(Export { file, written }))
}
