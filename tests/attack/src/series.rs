//! Reads the files of scheduled backup sets and of the archive (docs/reference/backups.md).

use std::fs;
use std::path::Path;

use eunoe_backup::SetManifest;
use eunoe_core::control::Command;
use eunoe_types::Decoder;

use crate::entries::{ENTRY, add_control};
use crate::{AttackError, Evidence, files};

/// The length of the hash that ends a segment.
const HASH_BYTES: usize = 32;

/// Adds a file if it is a segment or the manifest of a scheduled set.
pub(crate) fn add(evidence: &mut Evidence, file: &Path, bytes: &[u8]) -> Result<(), AttackError> {
    let directory = file.parent().unwrap_or(file);
    if directory.ends_with("keys/log") && add_segment(evidence, bytes).is_none() {
        evidence
            .unread
            .push((file.to_owned(), "a damaged segment".to_owned()));
    }
    match SetManifest::decode(bytes) {
        Ok(set) => add_set(evidence, &set, &directory.with_file_name("files")),
        Err(_) => Ok(()),
    }
}

fn add_segment(evidence: &mut Evidence, bytes: &[u8]) -> Option<()> {
    let mut segment = Decoder::new(bytes.split_last_chunk::<HASH_BYTES>()?.0);
    let _version = segment.u8().ok()?;
    let _saved = segment.varint().ok()?;
    while !segment.is_empty() {
        let Some(entry) = segment.bytes().ok()?.strip_prefix(&ENTRY) else {
            continue;
        };
        let mut entry = Decoder::new(entry);
        let _term = entry.varint().ok()?;
        let _leader = entry.varint().ok()?;
        let _index = entry.varint().ok()?;
        add_control(evidence, &Command::decode(entry.rest()).ok()?);
        evidence.counts.log_entries += 1;
    }
    Some(())
}

/// Assembles each group's database from the shared files.
fn add_set(evidence: &mut Evidence, set: &SetManifest, shared_files: &Path) -> Result<(), AttackError> {
    for (part, shared) in set.parts.iter().zip(set.shared.iter().flat_map(|it| &it.parts)) {
        let database = tempfile::tempdir().map_err(AttackError::Copy)?;
        for (file, upload) in part.snapshot.files.iter().zip(&shared.origins) {
            let from = shared_files.join(format!("{upload}-{}", hex::encode(file.hash)));
            fs::copy(&from, database.path().join(&file.name)).map_err(AttackError::input(&from))?;
        }
        files::add_state(evidence, part.group, database.path(), database.path())?;
    }
    Ok(())
}
