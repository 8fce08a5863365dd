//! Backups of a cluster that runs: sets that this node writes to the destination, and what is there (erasure.md §4.10).
//!
//! Every node has the state of every group, so that one of them writes a whole set. Data goes first: whatever it is sealed
//! under is in the key trees that follow.

mod drill;
pub mod key_export;
mod prune;
pub mod setup;
pub mod space;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use eunoe_backup::{BackupError, Destination, Found, Header, Place, Source, Written};
use eunoe_core::control::{self, Command, GenesisRow, RecordBackup, Rejection, Reply, SetKind};
use eunoe_core::placement::Site;
use eunoe_custody::Keyring;
use eunoe_raft::{GroupHandle, KeptSnapshot, RaftNode, ReadError};
use eunoe_types::{ErrorCode, Fault, GroupId, NodeId, Realm, Retry, TimeMs};
use tokio::sync::Mutex;

use crate::api_error::{ApiError, ApiResult};
use crate::env;
use crate::groups::Groups;
use crate::residency::policy::allowed;

pub use drill::Drilled;
pub(crate) use drill::{has_fetched, remove_fetched};

/// A majority answers at once, or there is none.
const BARRIER_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the making of one group's snapshot may take: it hashes the whole state.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(600);
/// How far a node's clock is followed that was put back.
const CLOCK_BACK_MS_MAX: u64 = 60_000;
/// An epoch may begin while its key trees are being saved, but not each time.
const ATTEMPTS: u32 = 5;

/// What backups are made of.
pub struct BackupParts {
    /// This node.
    pub node: NodeId,
    /// Identity of the data.
    pub realm: Realm,
    /// The groups, for what is in them.
    pub groups: Arc<Groups>,
    /// The same, for their snapshots.
    pub raft: RaftNode,
    /// The keys of now, for drills.
    pub keyring: Arc<Keyring>,
    /// Where the destination stands.
    pub site: Site,
    /// What it is.
    pub place: Place,
    /// Where drills may put what they fetch.
    pub scratch: PathBuf,
    /// Says how many bytes may be written at a place.
    pub free_bytes: fn(&Path) -> Option<u64>,
}

/// Backups of this node's cluster.
pub struct Backups {
    parts: BackupParts,
    destination: Destination,
    /// An operator's backup. The export of an epoch's key trees does not wait for it: erasures wait for that.
    turn: Mutex<()>,
    /// One set of key trees at a time, so that no two have one name.
    saving_keys: Mutex<()>,
    /// One drill at a time.
    drilling: Arc<Mutex<()>>,
}

/// A set that was made.
pub struct MadeSet {
    /// What it is of.
    pub header: Header,
    /// Its name and hash.
    pub written: Written,
}

impl Backups {
    /// Opens the destination.
    pub fn new(parts: BackupParts) -> Result<Self, BackupError> {
        Ok(Self {
            destination: Destination::open(&parts.place)?,
            parts,
            turn: Mutex::new(()),
            saving_keys: Mutex::new(()),
            drilling: Arc::default(),
        })
    }

    fn control(&self) -> &GroupHandle {
        self.parts.groups.control()
    }

    /// Saves the data, then the key trees. `written` counts bytes.
    ///
    /// # Errors
    ///
    /// FAILED_PRECONDITION `PLACEMENT` if the policy does not allow the destination's site; ABORTED `BACKUP_UNDER_WAY` if this
    /// node is making one; UNAVAILABLE `BACKUP_DESTINATION` if the destination does not do what it is asked.
    pub async fn create(&self, written: &AtomicU64) -> ApiResult<Vec<MadeSet>> {
        let Ok(_turn) = self.turn.try_lock() else {
            return Err(ApiError {
                retry: Retry::AfterMs(5_000),
                ..ApiError::new(
                    ErrorCode::Aborted,
                    "BACKUP_UNDER_WAY",
                    "this node is writing to the backup destination; ask again when it is through",
                )
            });
        };
        self.check_site()?;
        let data = self.save_data(written).await?;
        let keys = self.save_keys(written).await;
        let keys = keys.map_err(|error| error.halfway("the data is saved, and the key trees are not"))?;
        Ok(vec![data, keys])
    }

    /// Saves the key trees.
    pub(crate) async fn export(&self) -> ApiResult<MadeSet> {
        self.check_site()?;
        self.save_keys(&AtomicU64::new(0)).await
    }

    /// All sets, the newest first, data before keys.
    pub async fn list(&self) -> ApiResult<Vec<(SetKind, Found)>> {
        let mut all = Vec::new();
        for kind in SetKind::ALL {
            let found = self.destination.list(kind).await.map_err(api_error)?;
            all.extend(found.into_iter().map(|set| (kind, set)));
        }
        Ok(all)
    }

    /// `apply` refuses what is outside, too; this says which rule it is, before a byte leaves.
    fn check_site(&self) -> ApiResult<()> {
        let policy = self.control().with_view(control::placement_policy)??;
        let Some(policy) = policy else {
            return Err(ApiError::unavailable("NO_REALM", "the realm has not begun yet"));
        };
        allowed(policy, &self.parts.site).map_err(|refusal| {
            let message = format!("the backup destination: {refusal}");
            ApiError::new(ErrorCode::FailedPrecondition, "PLACEMENT", message)
        })
    }

    async fn save_data(&self, written: &AtomicU64) -> ApiResult<MadeSet> {
        let mut kept = Vec::new();
        for group in self.parts.groups.data() {
            kept.push((group.id(), self.snapshot(group).await?));
        }
        // What the snapshots name was known to the control group before they were made.
        self.control().read_barrier(BARRIER_TIMEOUT).await?;
        let index = self.control().applied().unwrap_or_default().index;
        let epoch = self.epoch()?;
        self.write(SetKind::Data, (epoch, index), &kept, written).await
    }

    async fn save_keys(&self, written: &AtomicU64) -> ApiResult<MadeSet> {
        let _turn = self.saving_keys.lock().await;
        for _ in 0..ATTEMPTS {
            let before = self.epoch()?;
            let kept = self.snapshot(self.control()).await?;
            // Epochs only rise: the snapshot is of the one that was before and is after it.
            if self.epoch()? == before {
                let index = kept.index();
                let kept = [(GroupId::CONTROL, kept)];
                return self.write(SetKind::Keys, (before, index), &kept, written).await;
            }
        }
        let message = "epochs begin too fast for their key trees to be saved; ask again";
        Err(ApiError::unavailable("EPOCH_BEGINS", message))
    }

    fn epoch(&self) -> ApiResult<u64> {
        let epoch = self.control().with_view(control::epoch)??;
        Ok(epoch.map_or(0, |epoch| epoch.epoch))
    }

    /// Everything that was acknowledged before this call, and what came meanwhile.
    async fn snapshot(&self, group: &GroupHandle) -> ApiResult<KeptSnapshot> {
        group.read_barrier(BARRIER_TIMEOUT).await?;
        let made = self.parts.raft.snapshot(group.id(), SNAPSHOT_TIMEOUT).await;
        made.map_err(|error| match error {
            ReadError::Timeout => {
                ApiError::unavailable("SNAPSHOT_LATE", "a snapshot was not made in time; ask again")
            }
            error @ (ReadError::Overloaded | ReadError::Stopped) => error.into(),
        })
    }

    async fn write(
        &self,
        kind: SetKind,
        (epoch, index): (u64, u64),
        kept: &[(GroupId, KeptSnapshot)],
        written: &AtomicU64,
    ) -> ApiResult<MadeSet> {
        let genesis = self.control().with_view(control::genesis)??;
        let genesis = genesis.ok_or_else(|| Fault::broken("a realm with an epoch has no genesis"))?;
        let header = Header {
            kind,
            realm: self.parts.realm,
            incarnation: genesis.incarnation,
            data_groups: genesis.data_groups,
            epoch,
            control_index: index,
            created: self.time_of(kind).await?,
            node: self.parts.node,
        };
        let sources = kept.iter().map(|(group, kept)| Source {
            group: *group,
            index: kept.index(),
            snapshot: kept.files(),
        });
        let sources: Vec<_> = sources.collect();
        let count = |bytes| {
            written.fetch_add(bytes, Ordering::Relaxed);
        };
        let made = self.destination.write(header, &sources, &count).await;
        let written = made.map_err(api_error)?;
        tracing::info!(
            set = kind.name(),
            name = written.name,
            epoch,
            "a backup set is complete"
        );
        let recorded = self.record(header, &written).await;
        recorded.map_err(|error| error.halfway("a set is complete, and the log does not name it"))?;
        Ok(MadeSet { header, written })
    }

    /// The time of a new set. It is later than that of all which this node began, also if its clock was put back a little: an unfinished
    /// one with a later one behind it is taken for abandoned. No date is more than that in the future, because whoever restores asks
    /// again for the erasures since.
    async fn time_of(&self, kind: SetKind) -> ApiResult<TimeMs> {
        let now = env::now();
        let latest = self.destination.latest_by(self.parts.node, kind).await;
        let after = latest.map_err(api_error)?.map(|latest| latest.0 + 1);
        let after = after.filter(|after| *after <= now.0.saturating_add(CLOCK_BACK_MS_MAX));
        Ok(now.max(TimeMs(after.unwrap_or_default())))
    }

    /// Says in the log that a set is complete.
    async fn record(&self, header: Header, written: &Written) -> ApiResult<()> {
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
            Reply::Rejected(Rejection::SiteOutside | Rejection::SiteMalformed) => {
                Err(ApiError::precondition(
                    "PLACEMENT",
                    "the placement policy does not allow the backup destination",
                ))
            }
            Reply::Rejected(_) | Reply::Keys(_) | Reply::Erasure { .. } => {
                Err(ApiError::internal("the log did not take a backup"))
            }
        }
    }
}

/// Whether data is sealed under no key that these key trees lack. A life of the realm that was begun from older trees knows nothing of
/// what the one before did after them.
pub fn opens(keys: &Header, data: &Header, genesis: &GenesisRow) -> bool {
    let knows = |set: &Header| (set.incarnation, set.control_index);
    knows(data) <= knows(keys) && genesis.knows(data.incarnation, data.control_index)
}

/// What a caller is told; what the destination said is for the node's own log.
fn api_error(error: BackupError) -> ApiError {
    match error {
        BackupError::Fault(fault) => fault.into(),
        BackupError::Refused(why) => ApiError::new(ErrorCode::DataLoss, "BACKUP_DAMAGED", why),
        BackupError::Destination(error) => {
            tracing::warn!(%error, "the backup destination does not do what it is asked");
            let message = "the backup destination does not do what it is asked; the node's log says why";
            ApiError::unavailable("BACKUP_DESTINATION", message)
        }
    }
}
