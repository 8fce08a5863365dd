//! Backups of a running cluster: writing backup sets to the destination and listing them
//! (docs/design/erasure.md#backup-and-restore). Submodules export key trees, prune old sets and run the
//! restore drill.
//!
//! Data is saved first, so that every key it is encrypted under is in the key trees saved after it.

pub mod archive;
pub mod comparison;
mod data;
mod directory;
mod drill;
pub mod key_export;
pub mod listing;
mod loading;
pub mod parts;
mod prune;
pub mod report;
pub mod rollback;
pub mod schedule;
pub mod setup;
pub mod space;
pub mod vault_copies;
mod volume;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use eunoe_backup::{
    BackupError, Destination, DestinationLocation, Header, SetManifest, Source, Stored, UploadId,
    WrittenBackupSet,
};
use eunoe_boxed::boxed;
use eunoe_core::StateView;
use eunoe_core::control::{self, BackupSetKind, Command, RecordBackup, Rejection, Reply};
use eunoe_core::placement::Site;
use eunoe_keyring::Keyring;
use eunoe_raft::{GroupHandle, PinnedSnapshot, RaftNode, ReadError};
use eunoe_types::{ErrorCode, Fault, GroupId, NodeId, Realm, Retry, TimeMs};

use tokio::sync::{Mutex, Notify, watch};

use crate::api_error::{ApiError, ApiResult};
use crate::groups::Groups;
use crate::identity::site::allowed;
use crate::peer::calls::Peers;
use crate::telemetry::metrics;

use crate::context::backup_inventory::Inventory;
pub use crate::context::backup_inventory::can_decrypt;
use crate::context::destination_health::DestinationHealth;
pub use drill::DrillReport;
pub(crate) use drill::{has_fetched, remove_fetched};
pub use loading::SavedPart;

/// A majority either responds promptly or does not exist.
const BARRIER_TIMEOUT: Duration = Duration::from_secs(10);
/// Time limit for building one group's snapshot, which hashes the whole state.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_mins(10);
/// The largest backward clock step that backup timestamps compensate for.
const CLOCK_BACK_MS_MAX: u64 = 60_000;
/// Attempts to save the key trees. A new epoch may start during one attempt, but is unlikely to during all.
const ATTEMPTS: u32 = 5;
/// How many of the newest backup sets of each kind an inventory reads.
const INVENTORY_SETS: usize = 16;
const DESTINATION_FAILED: &str = "BACKUP_DESTINATION";

/// Is called with the number of bytes that were uploaded.
type Progress<'a> = &'a (dyn Fn(u64) + Send + Sync);

fn count_uploaded(bytes: u64) {
    metrics::count(&metrics::BACKUP_UPLOADED, bytes, &[]);
}

/// The dependencies of the backup service.
pub struct BackupParts {
    /// This node.
    pub node: NodeId,
    /// Identity of the data.
    pub realm: Realm,
    /// The groups, for reading their state.
    pub groups: Arc<Groups>,
    /// The other nodes.
    pub peers: Peers,
    /// The Raft node, for the groups' snapshots.
    pub raft: RaftNode,
    /// The current keys, for drills.
    pub keyring: Arc<Keyring>,
    /// Where the destination is located.
    pub site: Site,
    /// The destination.
    pub location: DestinationLocation,
    /// The interval of scheduled backups, if there are any.
    pub interval: Option<Duration>,
    /// The age at which those upload an unchanged file again.
    pub reupload_after: Duration,
    /// Where the outcomes of requests to the destination are noted.
    pub health: Arc<DestinationHealth>,
    /// The directory into which drills fetch.
    pub scratch: PathBuf,
    /// The file that records the mount point of a backup directory.
    pub volume_file: PathBuf,
    /// Returns the free space at a path, in bytes.
    pub free_bytes: fn(&Path) -> Option<u64>,
}

/// Backups of this node's cluster.
pub struct Backups {
    parts: BackupParts,
    destination: Destination,
    /// Allows one operator backup at a time. The export of an epoch's key trees does not take this lock,
    /// because erasures wait for that export.
    create_lock: Mutex<()>,
    /// Allows one backup set of key trees at a time, so that their names are unique. It has the last one that this
    /// process wrote.
    last_keys: Mutex<Option<SetManifest>>,
    /// The last scheduled key trees that this process has written.
    newest_keys: watch::Sender<Option<Header>>,
    /// The last manifest of each kind that this process has sent for a scheduled set.
    sent: Mutex<BTreeMap<BackupSetKind, UploadId>>,
    /// Allows one drill at a time.
    drilling: Arc<Mutex<()>>,
    /// Makes the node look at its destination again.
    look_again: Notify,
}

/// A backup set that was created.
pub struct CreatedBackup {
    /// Its header.
    pub header: Header,
    /// Its name and hash.
    pub written: WrittenBackupSet,
}

/// The point of the cluster's history that a backup set shows.
#[derive(Clone, Copy)]
struct SetPosition {
    epoch: u64,
    control_index: u64,
    created: TimeMs,
}

impl Backups {
    /// Opens the destination.
    pub fn new(parts: BackupParts) -> Result<Self, BackupError> {
        Ok(Self {
            destination: Destination::open(&parts.location, parts.realm)?,
            parts,
            create_lock: Mutex::new(()),
            last_keys: Mutex::default(),
            newest_keys: watch::Sender::default(),
            sent: Mutex::default(),
            drilling: Arc::default(),
            look_again: Notify::new(),
        })
    }

    fn control(&self) -> &GroupHandle {
        self.parts.groups.control()
    }

    /// Saves the data, then the key trees. `written` counts bytes. It also returns warnings for the operator.
    ///
    /// # Errors
    ///
    /// FAILED_PRECONDITION `PLACEMENT` if the policy does not allow the destination's site; ABORTED
    /// `BACKUP_UNDER_WAY` if this node is already creating a backup; UNAVAILABLE `BACKUP_DESTINATION` if a
    /// request to the destination fails, or its directory has vanished or is not mounted.
    #[boxed]
    pub async fn create(&self, written: &AtomicU64) -> ApiResult<(Vec<CreatedBackup>, Vec<String>)> {
        let Ok(_guard) = self.create_lock.try_lock() else {
            return Err(ApiError {
                retry: Retry::AfterMs(5_000),
                ..ApiError::new(
                    ErrorCode::Aborted,
                    "BACKUP_UNDER_WAY",
                    "this node is already writing to the backup destination; retry when it has finished",
                )
            });
        };
        let failures = self.parts.health.failures();
        self.check_site()?;
        let warning = self.check_directory_for_backup().await?;
        self.check_not_rolled_back().await?;
        let progress = |bytes| {
            written.fetch_add(bytes, Ordering::Relaxed);
        };
        let data = Box::pin(self.save_data(None, &progress)).await?;
        // In full, so that damage at the destination is not copied from one export to the next indefinitely.
        let mut last = self.last_keys.lock().await;
        *last = None;
        let keys = self.save_keys(&mut last, &progress).await;
        let keys = keys.map_err(|error| error.partial("the data was saved but the key trees were not"))?;
        self.parts.health.note_saved(failures);
        let stale = data.written.manifest.stale.iter().map(|(group, _)| {
            format!("group {group} has no quorum, so it was saved from one replica, which may lack acknowledged writes")
        });
        let warnings = warning.map(str::to_owned).into_iter().chain(stale).collect();
        Ok((vec![data, keys], warnings))
    }

    /// Saves the key trees. Old shares are destroyed after that, so it refuses a directory without the earlier
    /// key trees: that may be an empty mount point on this node's own disk.
    pub(crate) async fn export(&self) -> ApiResult<CreatedBackup> {
        let failures = self.parts.health.failures();
        let exported = Box::pin(self.try_export()).await;
        match &exported {
            // Key trees may fit where the data of a scheduled set does not.
            Ok(_) if self.parts.interval.is_some() => {}
            Ok(_) => self.parts.health.note_saved(failures),
            Err(error) => self.note_error(error),
        }
        exported
    }

    /// Notes an error if it is the destination's. The node then looks at what that has, so that its status is current.
    fn note_error(&self, error: &ApiError) {
        if self.note_failure(error) {
            self.look_again.notify_one();
        }
    }

    /// Like [`Self::note_error`], for the errors of that look. Returns whether it is the destination's.
    fn note_failure(&self, error: &ApiError) -> bool {
        let is_of_destination = [DESTINATION_FAILED, "PLACEMENT"].contains(&error.reason);
        if is_of_destination {
            self.parts.health.note_failure(&error.message);
        }
        is_of_destination
    }

    async fn try_export(&self) -> ApiResult<CreatedBackup> {
        self.check_for_export().await?;
        if let Some(own) = self.own_term()? {
            let saved = self.save_scheduled_keys(own).await?;
            return self.record(saved.header, &saved.written).await.map(|()| saved);
        }
        let mut last = self.last_keys.lock().await;
        self.save_keys(&mut last, &|_| ()).await
    }

    async fn check_for_export(&self) -> ApiResult<()> {
        self.check_site()?;
        self.check_directory_for_export().await?;
        self.check_not_rolled_back().await
    }

    /// Reads what a restore could use.
    #[boxed]
    pub async fn inventory(&self) -> ApiResult<Inventory> {
        // The key trees are saved last, so they are read last. An export may be recorded meanwhile.
        let before = self.control().with_view(control::last_export)??;
        let data = self.listed(BackupSetKind::Data).await?;
        let keys = self.listed(BackupSetKind::Keys).await?;
        let epochs = Vec::from_iter(
            before
                .map(|export| export.epoch)
                .into_iter()
                .chain([self.epoch()?]),
        );
        let genesis = self.control().with_view(control::genesis)??;
        Ok(genesis.map_or_else(Inventory::default, |genesis| {
            Inventory::of(&data, &keys, &genesis, &epochs)
        }))
    }

    /// Checks the destination's site against the placement policy before any byte is sent, and names the
    /// violated rule. `apply` also rejects a disallowed site.
    fn check_site(&self) -> ApiResult<()> {
        let policy = self.control().with_view(control::placement_policy)??;
        let Some(policy) = policy else {
            return Err(ApiError::unavailable(
                "NO_REALM",
                "the realm is not bootstrapped yet",
            ));
        };
        allowed(policy, &self.parts.site).map_err(|refusal| {
            let message = format!("the backup destination: {refusal}");
            ApiError::new(ErrorCode::FailedPrecondition, "PLACEMENT", message)
        })
    }

    /// Uploads only the files that the `last` backup set of key trees does not have, and becomes the last.
    async fn save_keys(
        &self,
        last: &mut Option<SetManifest>,
        progress: Progress<'_>,
    ) -> ApiResult<CreatedBackup> {
        let (epoch, pinned) = self.pin_keys().await?;
        let position = SetPosition {
            epoch,
            control_index: pinned.index(),
            created: self.time_of(BackupSetKind::Keys).await?,
        };
        let damage = self
            .destination
            .damage(BackupSetKind::Keys)
            .await
            .map_err(api_error)?;
        let stored = Stored {
            earlier: last.as_ref().filter(|set| !damage.covers(set)),
            ..Stored::default()
        };
        let pinned = [(GroupId::CONTROL, pinned)];
        let saved = self
            .write(BackupSetKind::Keys, position, &pinned, stored, progress)
            .await?;
        *last = Some(saved.written.manifest.clone());
        self.remember_volume().await;
        Ok(saved)
    }

    /// Returns a current snapshot of the control group, and its epoch.
    async fn pin_keys(&self) -> ApiResult<(u64, PinnedSnapshot)> {
        for _ in 0..ATTEMPTS {
            let before = self.epoch()?;
            vault_copies::await_enough(self.control()).await?;
            let pinned = self.snapshot(self.control()).await?;
            // Epochs only increase, so if the epoch is the same before and after, the snapshot belongs to it.
            if self.epoch()? == before {
                return Ok((before, pinned));
            }
        }
        let message = "epochs are starting too quickly for their key trees to be saved; retry";
        Err(ApiError::unavailable("EPOCH_BEGINS", message))
    }

    fn epoch(&self) -> ApiResult<u64> {
        let epoch = self.control().with_view(control::epoch)??;
        Ok(epoch.map_or(0, |epoch| epoch.epoch))
    }

    /// Returns a snapshot with everything acknowledged before this call, and possibly more.
    async fn snapshot(&self, group: &GroupHandle) -> ApiResult<PinnedSnapshot> {
        group.read_barrier(BARRIER_TIMEOUT).await?;
        self.snapshot_as_applied(group).await
    }

    async fn snapshot_as_applied(&self, group: &GroupHandle) -> ApiResult<PinnedSnapshot> {
        let result = self.parts.raft.snapshot(group.id(), SNAPSHOT_TIMEOUT).await;
        result.map_err(|error| match error {
            ReadError::Timeout => {
                ApiError::unavailable("SNAPSHOT_LATE", "a snapshot was not built in time; retry")
            }
            error @ (ReadError::Overloaded | ReadError::Stopped) => error.into(),
        })
    }

    fn header(&self, kind: BackupSetKind, position: SetPosition) -> ApiResult<Header> {
        let genesis = self.control().with_view(control::genesis)??;
        let genesis = genesis.ok_or_else(|| Fault::broken("a realm with an epoch has no genesis"))?;
        let start = |view: &dyn StateView| match kind == BackupSetKind::Keys {
            true => rollback::epoch_start(view, position.epoch),
            false => Ok(None),
        };
        Ok(Header {
            kind,
            realm: self.parts.realm,
            incarnation: genesis.incarnation,
            data_groups: genesis.data_groups,
            epoch: position.epoch,
            epoch_start: self.control().with_view(start)??,
            control_index: position.control_index,
            created: position.created,
            node: self.parts.node,
        })
    }

    async fn write(
        &self,
        kind: BackupSetKind,
        position: SetPosition,
        pinned: &[(GroupId, PinnedSnapshot)],
        stored: Stored<'_>,
        progress: Progress<'_>,
    ) -> ApiResult<CreatedBackup> {
        let header = self.header(kind, position)?;
        let sources = pinned.iter().map(|(group, pinned)| Source {
            group: *group,
            index: pinned.index(),
            snapshot: pinned.files(),
        });
        let sources: Vec<_> = sources.collect();
        let uploaded = AtomicU64::new(stored.parts.iter().map(|part| part.snapshot.bytes()).sum());
        let count = |bytes| {
            progress(bytes);
            uploaded.fetch_add(bytes, Ordering::Relaxed);
        };
        let result = self.destination.complete(header, &sources, stored, &count).await;
        let written = result.map_err(api_error)?;
        if let Some(error) = &written.copy_error {
            metrics::count(&metrics::BACKUP_COPY_FAILURES, 1, &[]);
            tracing::warn!(
                error,
                "the backup destination failed to copy a file, so unchanged files were uploaded"
            );
        }
        tracing::info!(
            set = kind.name(),
            name = written.name,
            epoch = header.epoch,
            bytes = written.bytes,
            uploaded_bytes = uploaded.into_inner(),
            "a backup set is complete"
        );
        let recorded = self.record(header, &written).await;
        recorded
            .map_err(|error| error.partial("a backup set is complete but was not recorded in the log"))?;
        Ok(CreatedBackup { header, written })
    }

    /// Returns the timestamp for a new backup set. It is later than that of every set this node started, even
    /// after a small backward clock step, because an unfinished set followed by a later one counts as
    /// abandoned. It is never more than that step in the future, because a restore repeats the erasures
    /// requested since the timestamp.
    async fn time_of(&self, kind: BackupSetKind) -> ApiResult<TimeMs> {
        let now = self.parts.groups.clock().date_or_own();
        let latest = self.destination.latest_by(self.parts.node, kind).await;
        let after = latest
            .map_err(api_error)?
            .map(|latest| latest.0.saturating_add(1));
        let after = after.filter(|after| *after <= now.0.saturating_add(CLOCK_BACK_MS_MAX));
        Ok(now.max(TimeMs(after.unwrap_or_default())))
    }

    /// Records a complete backup set in the control group's log.
    async fn record(&self, header: Header, written: &WrittenBackupSet) -> ApiResult<()> {
        let command = Command::RecordBackup(RecordBackup {
            kind: header.kind,
            manifest: written.sha256,
            site: self.parts.site.to_string(),
            epoch: header.epoch,
            index: header.control_index,
            time: header.created,
        });
        let reply = self.parts.groups.propose_control(command.encode().into()).await?;
        match Reply::decode(&reply).map_err(Fault::from)? {
            Reply::Done => Ok(()),
            Reply::Rejected(Rejection::SiteNotAllowed | Rejection::SiteMalformed) => {
                Err(ApiError::precondition(
                    "PLACEMENT",
                    "the placement policy does not allow the backup destination",
                ))
            }
            Reply::Rejected(_) | Reply::Keys(_) | Reply::Erasure { .. } => {
                Err(ApiError::internal("the log did not accept a backup record"))
            }
        }
    }
}

/// Converts a backup error for the caller. The destination's own message goes only to the node's log.
fn api_error(error: BackupError) -> ApiError {
    match error {
        BackupError::Fault(fault) => fault.into(),
        BackupError::Refused(reason) => ApiError::new(ErrorCode::DataLoss, "BACKUP_DAMAGED", reason),
        BackupError::Destination(ref source) => {
            tracing::warn!(error = %source, "a request to the backup destination failed");
            let message = format!(
                "the backup destination {}; see the node's log for the details",
                error.cause()
            );
            ApiError {
                message: message.into(),
                ..ApiError::unavailable(DESTINATION_FAILED, "")
            }
        }
    }
}
