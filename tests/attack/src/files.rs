//! Reads data directories and vaults. Anything that an engine must open is copied first, because opening it
//! writes to it.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use eunoe_core::StateView;
use eunoe_crypto::OsEntropy;
use eunoe_store::{RocksOptions, RocksStates, StateEngine as _, StateFactory as _};
use eunoe_types::{Fault, GroupId};
use eunoe_vault::{ErasableVault as _, FileVault, FileVaultOptions, VaultError};

use crate::{AttackError, Evidence, entries, series, states};

/// The vault in a data directory.
const VAULT: &str = "vault";
/// The directory that holds the groups' directories, below a data directory.
const STATES: &str = "state";
const GROUP: &str = "group-";
/// The state's directory, within a group's directory and within a snapshot.
const STATE: &str = "state";
const SNAPSHOTS: &str = "snapshots";
const FORMAT: &str = "FORMAT";
/// The format of a state in a backup set, which has no such file.
const BACKUP_FORMAT: &str = "eunoe state 1\n";
/// A file that every database has.
const CURRENT: &str = "CURRENT";
/// Maximum directory depth. A data directory has five levels.
const DEPTH_MAX: usize = 16;

pub(crate) fn add_dir(evidence: &mut Evidence, dir: &Path, vaults: bool) -> Result<(), AttackError> {
    for file in files_below(dir, DEPTH_MAX)? {
        // Databases and vaults are opened below, but search their raw bytes too, since anything may have been
        // written there.
        let bytes = match fs::read(&file) {
            // A running cluster has pruned it since the listing.
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            bytes => bytes.map_err(AttackError::input(&file))?,
        };
        entries::search(evidence, &bytes);
        series::add(evidence, &file, &bytes)?;
        // A backup set keeps the files of a database directly in the group's directory.
        if let Some(group) = file.parent().filter(|_| file.ends_with(CURRENT))
            && let Some(id) = group_id(group)
        {
            add_state(evidence, id, group, group)?;
        }
    }
    add_states(evidence, dir)?;
    let vault = dir.join(VAULT);
    match vaults && vault.is_file() {
        true => add_vault(evidence, &vault),
        false => Ok(()),
    }
}

pub(crate) fn add_states(evidence: &mut Evidence, dir: &Path) -> Result<(), AttackError> {
    let states = dir.join(STATES);
    let groups = if states.is_dir() {
        list(&states)?
    } else {
        Vec::new()
    };
    for group in groups {
        let Some(id) = group_id(&group) else {
            continue;
        };
        add_state(evidence, id, &group, &group.join(STATE))?;
        let snapshots = group.join(SNAPSHOTS);
        let snapshots = if snapshots.is_dir() {
            list(&snapshots)?
        } else {
            Vec::new()
        };
        for snapshot in snapshots
            .iter()
            .map(|path| path.join(STATE))
            .filter(|path| path.is_dir())
        {
            add_state(evidence, id, &group, &snapshot)?;
        }
    }
    Ok(())
}

/// The group whose directory this is.
fn group_id(directory: &Path) -> Option<GroupId> {
    let id = directory.file_name()?.to_str()?.strip_prefix(GROUP)?;
    id.parse().ok().map(GroupId)
}

/// Opens a copy of a database and adds all of its rows.
pub(crate) fn add_state(
    evidence: &mut Evidence,
    id: GroupId,
    group: &Path,
    database: &Path,
) -> Result<(), AttackError> {
    let scratch = tempfile::tempdir().map_err(AttackError::Copy)?;
    let copied = scratch.path().join(format!("{GROUP}{id}"));
    if database == group {
        fs::create_dir(&copied).map_err(AttackError::Copy)?;
        fs::write(copied.join(FORMAT), BACKUP_FORMAT).map_err(AttackError::Copy)?;
    } else {
        copy(&group.join(FORMAT), &copied.join(FORMAT))?;
    }
    for file in files_below(database, DEPTH_MAX)? {
        let relative = file.trim_prefix(database);
        copy(&file, &copied.join(STATE).join(relative))?;
    }
    let result = with_state(scratch.path(), id, |view| {
        states::add_group_state(evidence, id, view)
    });
    match result {
        Ok(()) => evidence.counts.states += 1,
        Err(fault) => evidence.unread.push((database.to_owned(), fault.to_string())),
    }
    Ok(())
}

fn with_state(
    root: &Path,
    id: GroupId,
    read: impl FnOnce(&dyn StateView) -> Result<(), Fault>,
) -> Result<(), Fault> {
    let states = RocksStates::new(root, &RocksOptions::default())?;
    let state = states.open(id)?;
    read(&state.view())
}

pub(crate) fn add_vault(evidence: &mut Evidence, path: &Path) -> Result<(), AttackError> {
    let scratch = tempfile::tempdir().map_err(AttackError::Copy)?;
    let copied = scratch.path().join(VAULT);
    copy(path, &copied)?;
    match read_vault(evidence, &copied) {
        Ok(()) => evidence.counts.vaults += 1,
        Err(error) => evidence.unread.push((path.to_owned(), error.to_string())),
    }
    Ok(())
}

fn read_vault(evidence: &mut Evidence, copied: &Path) -> Result<(), VaultError> {
    let options = FileVaultOptions {
        allow_unsafe_medium: true,
    };
    let vault = FileVault::open(copied, options, Box::new(OsEntropy))?;
    for slot in vault.list()? {
        // A partly destroyed slot yields nothing, but the other slots still do.
        if let Ok(secret) = vault.get(slot) {
            evidence.roots.add_secret(slot, &secret);
        }
    }
    Ok(())
}

fn copy(from: &Path, to: &Path) -> Result<(), AttackError> {
    if let Some(directory) = to.parent() {
        fs::create_dir_all(directory).map_err(AttackError::Copy)?;
    }
    fs::copy(from, to).map(drop).map_err(AttackError::input(from))
}

fn list(directory: &Path) -> Result<Vec<PathBuf>, AttackError> {
    let found = fs::read_dir(directory).map_err(AttackError::input(directory))?;
    let paths = found.map(|entry| entry.map(|entry| entry.path()));
    let mut paths: Vec<PathBuf> = paths
        .collect::<Result<_, _>>()
        .map_err(AttackError::input(directory))?;
    paths.sort();
    Ok(paths)
}

fn files_below(directory: &Path, depth: usize) -> Result<Vec<PathBuf>, AttackError> {
    let mut files = Vec::new();
    for path in list(directory)? {
        if path.is_dir() && depth > 0 {
            files.extend(files_below(&path, depth - 1)?);
        } else if path.is_file() {
            files.push(path);
        }
    }
    Ok(files)
}
