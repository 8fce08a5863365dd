//! Writes a backup set of data, scheduled or self-contained. A replica of each group uploads its [part](super::parts).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use eunoe_backup::{Base, Header, Part, SharedPart, Stored, UploadId};
use eunoe_core::ShardMap;
use eunoe_core::control::{self, BackupSetKind, GroupPhase};
use eunoe_proto::peer::UploadPartRequest;
use eunoe_raft::TransportError;
use eunoe_types::{ErrorCode, GroupId, NodeId, TimeMs};
use futures::stream::{self, StreamExt as _};

use super::parts::refusal;
use super::schedule::HOUR_MS;
use super::{BARRIER_TIMEOUT, Backups, CreatedBackup, Progress, SetPosition, api_error};
use crate::api_error::{ApiError, ApiResult};
use crate::groups::RemoteError;

const KIND: BackupSetKind = BackupSetKind::Data;
/// How many parts are uploaded at a time.
const UPLOADS: usize = 8;
/// How long a replica may take to upload a part of unknown size.
const UPLOAD_TIMEOUT: Duration = Duration::from_hours(12);
/// The assumed speed of a whole group's upload, in bytes per millisecond.
const BYTES_PER_MS: u64 = 50_000;
/// A replica gets this long for its part, and the time for all of it at a fiftieth of that speed.
const PART_TIMEOUT: Duration = Duration::from_mins(10);

/// A set that is being written.
struct Attempt<'a> {
    /// The previous scheduled set. A self-contained set has none.
    base: Base,
    /// `None` for a self-contained set.
    upload: Option<UploadId>,
    created: TimeMs,
    /// Whether the previous set has the same groups, of the same incarnation.
    can_carry: bool,
    /// The groups that are saved from their furthest replica.
    without_quorum: Vec<GroupId>,
    /// Whether a node may have uploaded files that the set does not name.
    has_failed_upload: AtomicBool,
    progress: Progress<'a>,
}

impl Attempt<'_> {
    /// Returns the previous set's part, which a group keeps if it cannot be saved.
    fn carried(&self, group: GroupId) -> Option<(Part, SharedPart)> {
        self.base.carried(group).filter(|_| self.can_carry)
    }
}

/// Why a node has not uploaded its part.
struct Miss {
    cause: String,
    may_be_writing: bool,
}

impl Backups {
    /// Saves the data: as a scheduled set in this node's term `own`, or else as a self-contained one.
    pub(super) async fn save_data(
        &self,
        own: Option<UploadId>,
        progress: Progress<'_>,
    ) -> ApiResult<CreatedBackup> {
        let shards = self.settled_shards().await?;
        let attempt = self.start_data(own, &shards, progress).await?;
        let parts = Vec::from_iter((1..=shards.count()).map(|id| self.save_part(&attempt, GroupId(id))));
        // All uploads end before their files are discarded.
        let parts: Vec<_> = stream::iter(parts).buffered(UPLOADS).collect().await;
        let parts = parts.into_iter().collect::<ApiResult<Vec<_>>>();
        if let (Err(_), Some(upload)) = (&parts, attempt.upload) {
            self.discard(KIND, upload, None).await;
        }
        let parts = parts?;
        // Everything that the snapshots refer to was committed in the control group before they were built.
        self.control().read_barrier(BARRIER_TIMEOUT).await?;
        // A split is in the table before it changes a state.
        if self.parts.groups.shards() != shards {
            return Err(RemoteError::Split.into());
        }
        let position = SetPosition {
            epoch: self.epoch()?,
            control_index: self.control().applied().unwrap_or_default().index,
            created: attempt.created,
        };
        let splits = shards.parents().to_vec();
        let Some(upload) = attempt.upload else {
            let stale = parts
                .iter()
                .filter(|(part, _)| attempt.without_quorum.contains(&part.group));
            let stored = Stored {
                stale: stale.map(|(part, it)| (part.group, it.saved)).collect(),
                parts: parts.into_iter().map(|(part, _)| part).collect(),
                earlier: None,
                splits,
            };
            return self.write(KIND, position, &[], stored, progress).await;
        };
        let header = self.header(KIND, position)?;
        let written = self.publish(header, upload, parts, splits).await?;
        if attempt.has_failed_upload.into_inner() {
            self.discard(KIND, upload, Some(&written.manifest)).await;
        }
        // A leaf of the transparency log stays forever, so only the first set of an hour gets one.
        let hour = |set: Header| (set.incarnation, set.created.0 / HOUR_MS);
        if attempt
            .base
            .set
            .is_none_or(|previous| hour(previous.header) != hour(header))
        {
            self.record(header, &written).await?;
        }
        Ok(CreatedBackup { header, written })
    }

    /// Returns the groups that a backup set of data must have. It waits for a split, because a frozen state and a
    /// child without a state cannot be restored.
    async fn settled_shards(&self) -> ApiResult<Arc<ShardMap>> {
        self.control().read_barrier(BARRIER_TIMEOUT).await?;
        self.check_loaded()?;
        let mut table = self.parts.groups.watch_table();
        let groups = &self.parts.groups;
        let settled = table.wait_for(|table| {
            table
                .as_ref()
                .is_none_or(|it| !it.has_phase(GroupPhase::Splitting))
        });
        match tokio::time::timeout(BARRIER_TIMEOUT, settled).await {
            Ok(Ok(Some(table))) => Ok(Arc::new(table.shards())),
            Ok(Ok(None)) => Ok(Arc::new(ShardMap::initial(groups.shards().initial_count()))),
            Ok(Err(_)) | Err(_) => Err(RemoteError::Split.into()),
        }
    }

    /// Checks that every group can be saved, and marks the destination for the other nodes.
    async fn start_data<'a>(
        &self,
        own: Option<UploadId>,
        shards: &ShardMap,
        progress: Progress<'a>,
    ) -> ApiResult<Attempt<'a>> {
        let groups = &self.parts.groups;
        let (base, upload, created) = match own {
            Some(own) => {
                let (base, upload, created) = self.start_scheduled(KIND, own).await?;
                (base, Some(upload), created)
            }
            None => (Base::default(), None, self.time_of(KIND).await?),
        };
        let can_carry = base.set.as_ref().zip(own).is_some_and(|(set, own)| {
            u64::from(set.header.incarnation.0) == own.incarnation && set.splits == shards.parents()
        });
        let mut attempt = Attempt {
            base,
            upload,
            created,
            can_carry,
            without_quorum: Vec::new(),
            has_failed_upload: AtomicBool::new(false),
            progress,
        };
        let needed = (1..=shards.count())
            .map(GroupId)
            .filter(|id| attempt.carried(*id).is_none());
        let barriers = needed.map(async |id| (id, groups.with_id(id).barrier(BARRIER_TIMEOUT).await));
        for (id, barrier) in futures::future::join_all(barriers).await {
            match barrier {
                Ok(_) => {}
                Err(_) if upload.is_none() && groups.table().is_some() => attempt.without_quorum.push(id),
                // Otherwise every round would upload the other groups in full, for nothing.
                Err(error) => return Err(error.into()),
            }
        }
        let started = match upload {
            Some(_) => self.destination.start_series().await,
            None => {
                self.destination
                    .start(KIND, &Header::name_of(created, self.parts.node))
                    .await
            }
        };
        started.map_err(api_error)?;
        Ok(attempt)
    }

    /// Returns the nodes to ask for a group, in order. Each replica has other files, so the last one is asked first,
    /// and alone for as long as another would need for the whole group.
    fn uploaders(&self, attempt: &Attempt<'_>, group: GroupId) -> Vec<NodeId> {
        let own = self.parts.node;
        let nodes = self.parts.groups.nodes_of(group);
        let mut all = nodes
            .as_ref()
            .map_or(vec![own], |it| Vec::from_iter(it.holders()));
        let last = attempt
            .base
            .part(group)
            .filter(|(_, it)| nodes.is_none() || all.contains(&it.node));
        if let Some((part, last)) = last {
            let may_return =
                attempt.created.0.saturating_sub(last.saved.0) < part.snapshot.bytes() / BYTES_PER_MS;
            if may_return && attempt.carried(group).is_some() {
                return vec![last.node];
            }
            all.retain(|node| *node != last.node);
        }
        // Each group starts with another node, and a node that is joining or leaving comes last.
        let first = (group.0 as usize).checked_rem(all.len()).unwrap_or_default();
        all.rotate_left(first);
        all.sort_by_key(|node| {
            (
                nodes.as_ref().is_some_and(|it| !it.is_settled_on(*node)),
                *node != own,
            )
        });
        last.map(|(_, it)| it.node).into_iter().chain(all).collect()
    }

    async fn save_part(&self, attempt: &Attempt<'_>, group: GroupId) -> ApiResult<(Part, SharedPart)> {
        if attempt.without_quorum.contains(&group) {
            return Box::pin(self.save_stale_part(attempt, group)).await;
        }
        let mut causes = Vec::new();
        for node in self.uploaders(attempt, group) {
            let miss = match Box::pin(self.part_from(attempt, group, node)).await? {
                Ok(part) => return Ok(part),
                Err(miss) => miss,
            };
            causes.push(format!("node {node} {}", miss.cause));
            attempt.has_failed_upload.store(true, Ordering::Relaxed);
            // In a self-contained set, another replica would use the same file names.
            if miss.may_be_writing && attempt.upload.is_none() {
                break;
            }
        }
        let message = format!("group {group} was not saved: {}", causes.join("; "));
        let Some(carried) = attempt.carried(group) else {
            return Err(ApiError::new(ErrorCode::Unavailable, "BACKUP_PART", message));
        };
        tracing::warn!("{message}; the backup set has its previous part");
        Ok(carried)
    }

    /// Saves a group without a quorum. Only an earlier set can show up to which time its part is complete.
    async fn save_stale_part(&self, attempt: &Attempt<'_>, group: GroupId) -> ApiResult<(Part, SharedPart)> {
        let groups = &self.parts.groups;
        let failed = |cause: &str| {
            let advice = format!("start its nodes, or run `eunoe cluster recover-group {group}`");
            let message = format!("group {group} was not saved: it has no quorum, and {cause}; {advice}");
            ApiError::new(ErrorCode::Unavailable, "BACKUP_PART", message)
        };
        let holders = groups.nodes_of(group).unwrap_or_default().holders();
        let (Some((_, node)), _) = groups.furthest_replica(group, &holders).await else {
            return Err(failed("no replica responds"));
        };
        let uploaded = self.part_from(attempt, group, node).await?;
        let (part, shared) = uploaded.map_err(|miss| failed(&format!("node {node} {}", miss.cause)))?;
        let saved = match self.find_part(group, None).await? {
            Some(earlier) if earlier.end.index > part.index => {
                return Err(failed("an earlier backup set has more of it"));
            }
            Some(earlier) => earlier.saved,
            None => self
                .control()
                .with_view(control::genesis)??
                .map(|it| it.created)
                .unwrap_or_default(),
        };
        Ok((part, SharedPart { saved, ..shared }))
    }

    /// Has a node upload its part.
    async fn part_from(
        &self,
        attempt: &Attempt<'_>,
        group: GroupId,
        node: NodeId,
    ) -> ApiResult<Result<(Part, SharedPart), Miss>> {
        let own = self.parts.node;
        let Attempt {
            base,
            upload,
            created,
            ..
        } = attempt;
        let request = UploadPartRequest {
            group: group.0,
            name: Header::name_of(*created, own),
            upload: upload.map(|it| it.to_string()).unwrap_or_default(),
            without_quorum: attempt.without_quorum.contains(&group),
            stored: base
                .stored_by(node)
                .iter()
                .map(|hash| hash.to_vec().into())
                .collect(),
        };
        let limit = base.part(group).map_or(UPLOAD_TIMEOUT, |(part, _)| {
            PART_TIMEOUT + Duration::from_millis(part.snapshot.bytes() / (BYTES_PER_MS / 50))
        });
        let answer = match (node == own, upload) {
            // The operator gets this node's own error.
            (true, None) => Some(self.upload_replica(&request, attempt.progress).await?),
            (true, Some(_)) => self.upload_part(own, request).await?,
            (false, _) => match self.parts.peers.upload_part(node, request, limit).await {
                Ok(answer) => Some(answer),
                Err(TransportError::Unreachable | TransportError::Removed) => Some(refusal("is unreachable")),
                Err(TransportError::Refused | TransportError::Broken | TransportError::Timeout) => None,
            },
        };
        let may_be_writing = answer.is_none();
        let miss = |cause| {
            Ok(Err(Miss {
                cause,
                may_be_writing,
            }))
        };
        let answer = answer.unwrap_or_else(|| refusal("failed to upload it; see its log"));
        if !answer.refusal.is_empty() {
            return miss(answer.refusal);
        }
        let part = Part::from_wire(group, answer.index, &answer.manifest).map_err(api_error)?;
        let shared = base.describe(&part, upload.unwrap_or_default(), node, *created);
        match upload {
            Some(upload) => {
                let checked = self.destination.check_uploaded(KIND, *upload, &part, &shared);
                if checked.await.is_err() {
                    return miss("uploaded files that this node does not find".to_owned());
                }
            }
            None if node != own => (attempt.progress)(part.snapshot.bytes()),
            None => {}
        }
        Ok(Ok((part, shared)))
    }
}
