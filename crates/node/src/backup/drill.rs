//! A rehearsed restore: the newest sets are fetched and laid out as a restore would, every byte and every row is checked, and
//! the key trees are opened with the root of now. Nothing of the cluster is touched.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use eunoe_backup::SetManifest;
use eunoe_core::control::{self, SetKind};
use eunoe_core::invariant::Pass;
use eunoe_core::{StateView, data};
use eunoe_custody::{Keyring, KeyringError};
use eunoe_store::{RocksOptions, RocksState, RocksStates, Snapshot, StateEngine as _, StateFactory as _};
use eunoe_types::{ConversationId, ErrorCode, Fault, GroupId, Retry};
use tokio::sync::OwnedMutexGuard;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::{Backups, api_error, opens};
use crate::api_error::{ApiError, ApiResult};

/// Rows that are checked together.
const ROWS: usize = 1_024;
/// Free space that a drill leaves to the node: for its log, and for a snapshot and compactions meanwhile.
const ROOM_BYTES: u64 = 1 << 30;
/// How often it is looked at while sets are fetched.
const ROOM_INTERVAL: Duration = Duration::from_millis(500);

/// What a drill has shown.
#[derive(Clone, Debug, Default)]
pub struct Drilled {
    /// The sets that a restore would take, each with the SHA-256 of its manifest.
    pub sets: Vec<(SetManifest, [u8; 32])>,
    /// Rows whose checksums and rules were checked.
    pub rows: u64,
    /// Conversations whose keys were opened.
    pub keys_opened: u64,
    /// Conversations in the data.
    pub conversations: u64,
    /// Messages in the data.
    pub messages: u64,
    /// Conversations that were erased since the data was saved.
    pub erased: u64,
    /// How long it took, in milliseconds.
    pub took_ms: u64,
}

impl Backups {
    /// Rehearses a restore of the newest sets. `read` counts bytes. It harms nothing else: it takes no space that the node may
    /// need, holds no key for longer than it looks at a page, and what it cannot do is an error and no fault.
    ///
    /// # Errors
    ///
    /// FAILED_PRECONDITION with the reason why a restore of them would be refused, `NO_SPACE` if they do not fit beside the node's
    /// own files, or `DRILL_BROKE`; DATA_LOSS if they are damaged; ABORTED `DRILL_UNDER_WAY` if this node is at one.
    pub async fn drill(&self, read: &AtomicU64) -> ApiResult<Drilled> {
        let begun = Instant::now();
        let Ok(turn) = Arc::clone(&self.drilling).try_lock_owned() else {
            let message = "this node rehearses a restore already; ask again when it is through";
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
            _turn: turn,
        };
        let seen = self.rehearse(&sets, scratch, read).await;
        Ok(Drilled {
            sets,
            took_ms: u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX),
            ..seen.map_err(only_an_error)?
        })
    }

    async fn rehearse(
        &self,
        sets: &[(SetManifest, [u8; 32])],
        scratch: Scratch,
        read: &AtomicU64,
    ) -> ApiResult<Drilled> {
        // What a drill that broke left behind goes first.
        let scratch = blocking(move || remove_fetched(&scratch.dir).map(|()| scratch)).await??;
        let bytes = sets.iter().map(|(set, _)| set.bytes()).sum();
        let fetched = match scratch.has_room(bytes) {
            Ok(()) => tokio::select! {
                fetched = self.fetch(sets, &scratch.dir, read) => fetched,
                error = scratch.is_short() => Err(error),
            },
            Err(error) => Err(error),
        };
        let keyring = Arc::clone(&self.parts.keyring);
        // Nobody waits for a drill whose caller went away.
        let asked = CancellationToken::new();
        let (is_over, _asks) = (asked.clone(), asked.drop_guard());
        let look = move || {
            let go_on = || match is_over.is_cancelled() {
                true => Err(ApiError::stopping()),
                false => scratch.has_room(0),
            };
            // Ends with what was fetched removed, also if that was in vain.
            look(&scratch.dir.join("state"), fetched?, &keyring, &go_on)
        };
        blocking(look).await?
    }

    async fn fetch(
        &self,
        sets: &[(SetManifest, [u8; 32])],
        into: &Path,
        read: &AtomicU64,
    ) -> ApiResult<Vec<(GroupId, Snapshot)>> {
        let mut snapshots = Vec::new();
        for (set, _) in sets {
            let count = |bytes| {
                read.fetch_add(bytes, Ordering::Relaxed);
            };
            let fetched = self.destination.fetch(set, into, &count).await;
            snapshots.extend(fetched.map_err(api_error)?);
        }
        Ok(snapshots)
    }

    /// The data and the key trees that a restore would take, if it would take any.
    async fn newest(&self) -> ApiResult<Vec<(SetManifest, [u8; 32])>> {
        let found = self.list().await?;
        let complete = |wanted: SetKind| {
            let of_kind = found.iter().filter(move |(kind, _)| *kind == wanted);
            of_kind.filter_map(|(_, set)| set.manifest.as_ref())
        };
        let no_backup =
            || ApiError::precondition("NO_BACKUP", "there is no complete backup of data and key trees");
        let keys = complete(SetKind::Keys).max_by_key(|(set, _)| set.reach());
        let keys = keys.ok_or_else(no_backup)?;
        if keys.0.header.epoch != self.epoch()? {
            return Err(ApiError::precondition(
                "KEYS_OUTDATED",
                "the newest key trees in the destination are of a former epoch: a restore would refuse them",
            ));
        }
        let genesis = self.control().with_view(control::genesis)??;
        let is_opened = |data: &&(SetManifest, [u8; 32])| {
            let genesis = genesis.as_ref();
            genesis.is_some_and(|genesis| opens(&keys.0.header, &data.0.header, genesis))
        };
        let data = complete(SetKind::Data).filter(is_opened);
        let data = data.max_by_key(|(set, _)| set.reach()).ok_or_else(no_backup)?;
        Ok(vec![data.clone(), keys.clone()])
    }
}

/// The folder of one drill. It goes with this.
struct Scratch {
    dir: PathBuf,
    free_bytes: fn(&Path) -> Option<u64>,
    _turn: OwnedMutexGuard<()>,
}

impl Scratch {
    /// Whether so many bytes more leave the node the space that it may need. A file system that does not say counts as having it.
    fn has_room(&self, bytes: u64) -> ApiResult<()> {
        // While they are looked at, tables may be written anew.
        let needed = bytes.saturating_mul(2).saturating_add(ROOM_BYTES);
        let parent = self.dir.parent().unwrap_or(&self.dir);
        match (self.free_bytes)(parent) {
            Some(free) if free < needed => Err(ApiError::precondition(
                "NO_SPACE",
                "the disk of this node has no space for a copy of the backup beside what the node itself may need; nothing was \
                 harmed. Make space, or ask another node",
            )),
            _ => Ok(()),
        }
    }

    /// Ends when the node may soon need the space.
    async fn is_short(&self) -> ApiError {
        loop {
            sleep(ROOM_INTERVAL).await;
            if let Err(error) = self.has_room(0) {
                return error;
            }
        }
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if let Err(fault) = remove_fetched(&self.dir) {
            tracing::warn!(%fault, "the next drill removes it, or the next start of the node");
        }
    }
}

/// Removes what a drill has fetched into `dir`.
pub(crate) fn remove_fetched(dir: &Path) -> Result<(), Fault> {
    match std::fs::remove_dir_all(dir) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            Err(Fault::io("remove what a drill has fetched", error))
        }
        _ => Ok(()),
    }
}

/// Whether `dir` has something that a drill has fetched: old data, also of people who were erased since.
pub(crate) fn has_fetched(dir: &Path) -> bool {
    match std::fs::read_dir(dir) {
        Ok(mut entries) => entries.next().is_some(),
        // What cannot be looked at may be there.
        Err(error) => !matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory),
    }
}

async fn blocking<T: Send + 'static>(run: impl FnOnce() -> T + Send + 'static) -> ApiResult<T> {
    let done = tokio::task::spawn_blocking(run).await;
    done.map_err(|_| ApiError::internal("a drill panicked"))
}

/// A drill works on copies: what is wrong with them, or with the place for them, says nothing about this node.
fn only_an_error(error: ApiError) -> ApiError {
    let Some(fault) = &error.fault else { return error };
    tracing::error!(%fault, "a drill broke off; nothing else is touched by that");
    ApiError::precondition(
        "DRILL_BROKE",
        "the drill broke off, and nothing else did; the node's log says why",
    )
}

/// The node's own databases have most of the memory, files and bandwidth.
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

/// Opens everything as a node would, and reads it.
fn look(
    root: &Path,
    snapshots: Vec<(GroupId, Snapshot)>,
    keyring: &Keyring,
    go_on: &dyn Fn() -> ApiResult<()>,
) -> ApiResult<Drilled> {
    let states = RocksStates::new(root, &options())?;
    let mut engines = Vec::new();
    for (group, snapshot) in snapshots {
        let laid = states.replace(group, states.open(group)?, &snapshot.state_dir());
        engines.push((group, laid.map_err(damaged)?));
    }
    let control = engines.iter().find(|(group, _)| group.is_control());
    let control = control.ok_or_else(|| ApiError::internal("a backup has no control group"))?;
    let mut seen = Drilled::default();
    for (group, engine) in &engines {
        check_rows(*group, engine, &mut seen, go_on)?;
        if !group.is_control() {
            open_keys(engine, &control.1, keyring, &mut seen, go_on)?;
        }
    }
    Ok(seen)
}

/// A copy that does not open says nothing about this node.
fn damaged(fault: Fault) -> ApiError {
    tracing::error!(%fault, "a backup does not open");
    ApiError::new(
        ErrorCode::DataLoss,
        "BACKUP_DAMAGED",
        "a backup does not open; the node's log says why",
    )
}

fn check_rows(
    group: GroupId,
    engine: &RocksState,
    seen: &mut Drilled,
    go_on: &dyn Fn() -> ApiResult<()>,
) -> ApiResult<()> {
    let (view, mut pass) = (engine.view(), Pass::new(group));
    loop {
        go_on()?;
        let step = pass.step(&view, ROWS).map_err(damaged)?;
        if let Some(rule) = step.broken.first() {
            return Err(damaged(Fault::broken(format!(
                "group {group}: rows break the rule {rule}"
            ))));
        }
        if step.is_over {
            return Ok(());
        }
        seen.rows += step.rows as u64;
    }
}

/// Opens the key of every conversation in the exported trees.
fn open_keys(
    engine: &RocksState,
    control: &RocksState,
    keyring: &Keyring,
    seen: &mut Drilled,
    go_on: &dyn Fn() -> ApiResult<()>,
) -> ApiResult<()> {
    let (view, control) = (engine.view(), control.view());
    let mut after = None;
    loop {
        go_on()?;
        // For one page only: a node must be able to forget its keys when its lease is over.
        let keys = keyring.unsealed()?;
        let page = data::conversation_heads(&view, after.as_ref(), ROWS).map_err(damaged)?;
        let Some((last, _)) = page.last() else {
            return Ok(());
        };
        after = Some(*last);
        for (id, last_seq) in &page {
            seen.conversations += 1;
            seen.messages += last_seq.0;
            match keys.key(&control, id.kid()) {
                Ok(Some(_)) => seen.keys_opened += 1,
                Ok(None) if is_known(&control, id)? => seen.erased += 1,
                Ok(None) => {
                    let message = "the data has conversations of which the key trees know nothing";
                    return Err(ApiError::new(ErrorCode::DataLoss, "BACKUP_KEYS_MISSING", message));
                }
                Err(KeyringError::StaleRoot | KeyringError::Sealed | KeyringError::LeaseOver) => {
                    let message = "an epoch began during the drill; ask again";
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
    fn what_a_drill_left_behind_is_seen_until_it_is_removed() {
        let place = tempfile::tempdir().expect("a directory");
        let dir = place.path().join("drill");
        assert!(!has_fetched(&dir));
        fs::create_dir_all(dir.join("group-1")).expect("made");
        assert!(has_fetched(&dir));
        remove_fetched(&dir).expect("removed");
        assert!(!has_fetched(&dir) && !dir.exists());
        remove_fetched(&dir).expect("nothing to remove");
        fs::write(&dir, "no directory").expect("written");
        assert!(!has_fetched(&dir), "a file in the way is no copy");
    }
}
