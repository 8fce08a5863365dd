//! The restore drill. It fetches the newest backup sets and lays them out as a restore would, checks every
//! byte and row, and unwraps the key trees with the current root. It has one data group at a time, and does
//! not modify the cluster. It notes damage at the destination.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use eunoe_backup::{Part, SetManifest, newest_if_damaged};
use eunoe_boxed::boxed;
use eunoe_core::control::{self, BackupSetKind};
use eunoe_core::invariant::Pass;
use eunoe_core::{StateView, data};
use eunoe_keyring::{Keyring, KeyringError};
use eunoe_store::{RocksOptions, RocksState, RocksStates, Snapshot, StateEngine as _, StateFactory as _};
use eunoe_types::{ConversationId, ErrorCode, Fault, GroupId, Retry};
use tokio::sync::OwnedMutexGuard;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::{Backups, api_error, can_decrypt};
use crate::api_error::{ApiError, ApiResult};

/// Number of rows checked per step.
const ROWS: usize = 1_024;
/// Free space that a drill leaves for the node's Raft log, and for a snapshot and compactions during the
/// drill.
const RESERVE_BYTES: u64 = 1 << 30;
/// How often free space is checked while backup sets are fetched.
const SPACE_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The results of a drill.
#[derive(Clone, Debug, Default)]
pub struct DrillReport {
    /// The backup sets that a restore would use, each with the SHA-256 of its manifest.
    pub sets: Vec<(SetManifest, [u8; 32])>,
    /// Rows whose checksums and invariants were checked.
    pub rows: u64,
    /// Conversations whose keys were unwrapped.
    pub keys_opened: u64,
    /// Conversations in the data.
    pub conversations: u64,
    /// Messages in the data.
    pub messages: u64,
    /// Conversations that were erased after the data was backed up.
    pub erased: u64,
    /// Duration in milliseconds.
    pub took_ms: u64,
}

impl Backups {
    /// Rehearses a restore of the newest backup sets. `read` counts bytes. A drill does not affect the node:
    /// it leaves the space that the node may need, holds keys for only one page at a time, and reports
    /// failures as errors, never as faults.
    ///
    /// # Errors
    ///
    /// FAILED_PRECONDITION with the reason why a restore would be refused, `NO_SPACE` if the backup sets do
    /// not fit in addition to the node's own files, or `DRILL_BROKE`; DATA_LOSS if they are damaged; ABORTED
    /// `DRILL_UNDER_WAY` if this node is already running a drill.
    #[boxed]
    pub async fn drill(&self, read: &AtomicU64) -> ApiResult<DrillReport> {
        let started = Instant::now();
        let Ok(guard) = Arc::clone(&self.drilling).try_lock_owned() else {
            let message = "this node is already running a restore drill; retry when it has finished";
            return Err(ApiError {
                retry: Retry::AfterMs(5_000),
                ..ApiError::new(ErrorCode::Aborted, "DRILL_UNDER_WAY", message)
            });
        };
        drop(self.parts.keyring.unsealed()?);
        let sets = self.newest().await?;
        let scratch = Scratch {
            dir: self.parts.scratch.clone(),
            free_bytes: self.parts.free_bytes,
            _guard: guard,
        };
        let report = self.rehearse(&sets, scratch, read).await;
        Ok(DrillReport {
            sets,
            took_ms: u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX),
            ..report.map_err(fault_to_error)?
        })
    }

    async fn rehearse(
        &self,
        sets: &[(SetManifest, [u8; 32])],
        scratch: Scratch,
        read: &AtomicU64,
    ) -> ApiResult<DrillReport> {
        // First remove the leftovers of an aborted drill.
        let scratch = blocking(move || remove_fetched(&scratch.dir).map(|()| scratch)).await??;
        let of_kind = |kind| {
            sets.iter()
                .map(|(set, _)| set)
                .filter(move |set| set.header.kind == kind)
        };
        let largest = of_kind(BackupSetKind::Data)
            .flat_map(|set| &set.parts)
            .map(|part| part.snapshot.bytes())
            .max();
        let keys: u64 = of_kind(BackupSetKind::Keys).map(SetManifest::bytes).sum();
        scratch.check_space(keys.saturating_add(largest.unwrap_or_default()))?;
        // Cancel the drill if its caller goes away.
        let cancelled = CancellationToken::new();
        let _cancel_guard = cancelled.clone().drop_guard();
        let mut rehearsal = Rehearsal {
            control: None,
            keyring: Arc::clone(&self.parts.keyring),
            report: DrillReport::default(),
            cancelled,
            scratch,
        };
        for set in of_kind(BackupSetKind::Keys).chain(of_kind(BackupSetKind::Data)) {
            for part in &set.parts {
                let fetched = self.fetch(set, part, &rehearsal.scratch, read).await;
                let group = part.group;
                // The closure owns the files, so a failure removes them on its thread.
                let verified =
                    blocking(move || rehearsal.verify(group, &fetched?).map(|()| rehearsal)).await?;
                if verified
                    .as_ref()
                    .is_err_and(|error| error.reason == "BACKUP_DAMAGED")
                {
                    self.mark_damaged(set.header.kind).await?;
                }
                rehearsal = verified?;
            }
        }
        blocking(move || rehearsal.finish()).await
    }

    /// Makes the cluster upload the files of a kind again, and the doctor fail until then.
    async fn mark_damaged(&self, kind: BackupSetKind) -> ApiResult<()> {
        let genesis = self.control().with_view(control::genesis)??;
        let cluster = genesis.map_or(0, |genesis| genesis.created.0);
        if let Err(error) = self.destination.mark_damaged(kind, cluster).await {
            self.note_error(&api_error(error));
        }
        self.look_again.notify_one();
        Ok(())
    }

    async fn fetch(
        &self,
        set: &SetManifest,
        part: &Part,
        scratch: &Scratch,
        read: &AtomicU64,
    ) -> ApiResult<Snapshot> {
        let count = |bytes| {
            read.fetch_add(bytes, Ordering::Relaxed);
        };
        tokio::select! {
            fetched = self.destination.fetch_part(set, part, &scratch.dir, &count) => fetched.map_err(api_error),
            error = scratch.wait_low_space() => Err(error),
        }
    }

    /// Returns the backup sets of data and key trees that a restore would use, if there are any.
    async fn newest(&self) -> ApiResult<Vec<(SetManifest, [u8; 32])>> {
        let found = self.list().await?;
        for kind in BackupSetKind::ALL {
            let of_kind = found.iter().filter(|(other, _)| *other == kind);
            if let Some(name) = newest_if_damaged(of_kind.map(|(_, set)| set)) {
                let message = format!(
                    "the manifest of the newest {} backup set, {name}, is damaged",
                    kind.name()
                );
                return Err(ApiError::new(ErrorCode::DataLoss, "BACKUP_DAMAGED", message));
            }
        }
        let complete = |expected_kind: BackupSetKind| {
            let of_kind = found.iter().filter(move |(kind, _)| *kind == expected_kind);
            of_kind.filter_map(|(_, set)| set.manifest.as_ref())
        };
        let no_backup =
            || ApiError::precondition("NO_BACKUP", "there is no complete backup of data and key trees");
        let keys = complete(BackupSetKind::Keys).max_by_key(|(set, _)| set.recency());
        let keys = keys.ok_or_else(no_backup)?;
        if keys.0.header.epoch != self.epoch()? {
            return Err(ApiError::precondition(
                "KEYS_OUTDATED",
                "the newest key trees in the destination are from an earlier epoch: a restore would refuse \
                 them",
            ));
        }
        let genesis = self.control().with_view(control::genesis)??;
        let is_decryptable = |data: &&(SetManifest, [u8; 32])| {
            let genesis = genesis.as_ref();
            genesis.is_some_and(|genesis| can_decrypt(&keys.0.header, &data.0.header, genesis))
        };
        let data = complete(BackupSetKind::Data).filter(is_decryptable);
        let data = data.max_by_key(|(set, _)| set.recency()).ok_or_else(no_backup)?;
        Ok(vec![data.clone(), keys.clone()])
    }
}

/// The directory of one drill. It is removed on drop.
struct Scratch {
    dir: PathBuf,
    free_bytes: fn(&Path) -> Option<u64>,
    _guard: OwnedMutexGuard<()>,
}

impl Scratch {
    /// Checks that writing `bytes` more leaves the node the space that it may need. Passes if the file system
    /// does not report its free space.
    fn check_space(&self, bytes: u64) -> ApiResult<()> {
        // Allow twice the size, because tables may be rewritten during the check.
        let needed = bytes.saturating_mul(2).saturating_add(RESERVE_BYTES);
        let parent = self.dir.parent().unwrap_or(&self.dir);
        match (self.free_bytes)(parent) {
            Some(free) if free < needed => Err(ApiError::precondition(
                "NO_SPACE",
                "this node's disk has no space for a copy of the backup in addition to what the node \
                 itself may need; nothing was changed. Free some space, or use another node",
            )),
            _ => Ok(()),
        }
    }

    /// Completes when free space falls below the node's reserve.
    async fn wait_low_space(&self) -> ApiError {
        loop {
            sleep(SPACE_CHECK_INTERVAL).await;
            if let Err(error) = self.check_space(0) {
                return error;
            }
        }
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if let Err(fault) = remove_fetched(&self.dir) {
            tracing::warn!(%fault, "failed to remove a drill's files; the next drill or restart of the node removes them");
        }
    }
}

/// Removes the files that a drill fetched into `dir`.
pub(crate) fn remove_fetched(dir: &Path) -> Result<(), Fault> {
    match std::fs::remove_dir_all(dir) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            Err(Fault::io("remove the files fetched by a drill", error))
        }
        _ => Ok(()),
    }
}

/// Whether `dir` contains files fetched by a drill. They are old data, possibly of people who have since been
/// erased.
pub(crate) fn has_fetched(dir: &Path) -> bool {
    match std::fs::read_dir(dir) {
        Ok(mut entries) => entries.next().is_some(),
        // If the directory cannot be read, assume that it contains files.
        Err(error) => !matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory),
    }
}

async fn blocking<T: Send + 'static>(run: impl FnOnce() -> T + Send + 'static) -> ApiResult<T> {
    let done = tokio::task::spawn_blocking(run).await;
    done.map_err(|_| ApiError::internal("a drill panicked"))
}

/// Converts a fault into an error. A drill works on copies, so a problem with them or their directory does
/// not mean that this node is faulty.
fn fault_to_error(error: ApiError) -> ApiError {
    let Some(fault) = &error.fault else { return error };
    tracing::error!(%fault, "a drill failed; nothing else is affected");
    ApiError::precondition(
        "DRILL_BROKE",
        "the drill failed and nothing else was affected; see the node's log for the cause",
    )
}

/// Small limits, so that the node's own databases keep most of the memory, files and bandwidth.
fn options() -> RocksOptions {
    RocksOptions {
        cache_bytes: 32 << 20,
        memtables_bytes: 16 << 20,
        memtable_bytes: 4 << 20,
        background_bytes_per_second: 32 << 20,
        background_threads: 1,
        open_files_max: Some(512),
        ..RocksOptions::default()
    }
}

/// A drill in progress.
struct Rehearsal {
    /// The key trees, which are verified first and then kept.
    control: Option<RocksState>,
    keyring: Arc<Keyring>,
    report: DrillReport,
    cancelled: CancellationToken,
    /// Declared last, so that the state is closed before its files are removed.
    scratch: Scratch,
}

impl Rehearsal {
    /// Opens a state as a node would, and verifies it. That of a data group is removed again.
    fn verify(&mut self, group: GroupId, snapshot: &Snapshot) -> ApiResult<()> {
        let check_continue = || match self.cancelled.is_cancelled() {
            true => Err(ApiError::stopping()),
            false => self.scratch.check_space(0),
        };
        let states = RocksStates::new(&self.scratch.dir.join("state"), &options())?;
        let installed = states.replace(group, states.open(group)?, &snapshot.state_dir());
        let engine = installed.map_err(damaged)?;
        check_rows(group, &engine, &mut self.report, &check_continue)?;
        if group.is_control() {
            self.control = Some(engine);
            return Ok(());
        }
        let control = self.control.as_ref();
        let control = control.ok_or_else(|| ApiError::internal("a backup has no control group"))?;
        open_keys(&engine, control, &self.keyring, &mut self.report, &check_continue)?;
        drop(engine);
        Ok(states.remove(group)?)
    }

    fn finish(mut self) -> DrillReport {
        std::mem::take(&mut self.report)
    }
}

/// Reports a backup that cannot be opened. That is not a fault of this node.
fn damaged(fault: Fault) -> ApiError {
    tracing::error!(%fault, "cannot open a backup");
    ApiError::new(
        ErrorCode::DataLoss,
        "BACKUP_DAMAGED",
        "cannot open a backup; see the node's log for the cause",
    )
}

fn check_rows(
    group: GroupId,
    engine: &RocksState,
    report: &mut DrillReport,
    check_continue: &dyn Fn() -> ApiResult<()>,
) -> ApiResult<()> {
    let view = engine.view();
    let mut pass = Pass::new(group);
    loop {
        check_continue()?;
        let step = pass.step(&view, ROWS).map_err(damaged)?;
        if let Some(rule) = step.broken.first() {
            return Err(damaged(Fault::broken(format!(
                "group {group}: rows break the rule {rule}"
            ))));
        }
        if step.is_done {
            return Ok(());
        }
        report.rows += step.rows as u64;
    }
}

/// Unwraps the key of every conversation from the exported key trees.
fn open_keys(
    engine: &RocksState,
    control: &RocksState,
    keyring: &Keyring,
    report: &mut DrillReport,
    check_continue: &dyn Fn() -> ApiResult<()>,
) -> ApiResult<()> {
    let view = engine.view();
    let control = control.view();
    let mut after = None;
    loop {
        check_continue()?;
        // Hold the keys for only one page, so that the node can drop them when its lease expires.
        let keys = keyring.unsealed()?;
        let page = data::read_own(&view, |view| data::conversation_heads(view, after.as_ref(), ROWS))
            .map_err(damaged)?;
        let Some((last, _)) = page.last() else {
            return Ok(());
        };
        after = Some(*last);
        for (id, last_seq) in &page {
            report.conversations += 1;
            report.messages += last_seq.0;
            match keys.key(&control, id.kid()) {
                Ok(Some(_)) => report.keys_opened += 1,
                Ok(None) if is_known(&control, id)? => report.erased += 1,
                Ok(None) => {
                    let message = "the data contains conversations that are missing from the key trees";
                    return Err(ApiError::new(ErrorCode::DataLoss, "BACKUP_KEYS_MISSING", message));
                }
                Err(KeyringError::StaleRoot | KeyringError::Sealed | KeyringError::LeaseOver) => {
                    let message = "an epoch started during the drill; retry";
                    return Err(ApiError::unavailable("EPOCH_BEGINS", message));
                }
                Err(error) => return Err(error.into()),
            }
        }
    }
}

fn is_known(view: &dyn StateView, id: &ConversationId) -> ApiResult<bool> {
    Ok(control::key_state(view, &id.kid())?.is_some())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn drill_leftovers_are_detected_until_removed() {
        let temp_dir = tempfile::tempdir().expect("a directory");
        let dir = temp_dir.path().join("drill");
        assert!(!has_fetched(&dir));
        fs::create_dir_all(dir.join("group-1")).expect("made");
        assert!(has_fetched(&dir));
        remove_fetched(&dir).expect("removed");
        assert!(!has_fetched(&dir) && !dir.exists());
        remove_fetched(&dir).expect("nothing to remove");
        fs::write(&dir, "not a directory").expect("written");
        assert!(
            !has_fetched(&dir),
            "a regular file at that path is not a fetched copy"
        );
    }
}
