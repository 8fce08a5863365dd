//! Saves the data groups of a scheduled set. A group that cannot be saved keeps its part of the previous set.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use eunoe_backup::{Base, Header, Part, SharedPart, UploadId};
use eunoe_core::control::BackupSetKind;
use eunoe_proto::peer::{UploadPartRequest, UploadPartResponse};
use eunoe_raft::{GroupHandle, PinnedSnapshot};
use eunoe_types::{ErrorCode, GroupId, NodeId, TimeMs};
use futures::stream::{self, StreamExt as _};

use super::count_uploaded;
use super::retention::HOUR_MS;
use crate::api_error::{ApiError, ApiResult};
use crate::backup::parts::{UPLOAD_TIMEOUT, refusal};
use crate::backup::{BARRIER_TIMEOUT, Backups, SetPosition, UPLOADS, api_error};
use crate::groups::RemoteError;

const KIND: BackupSetKind = BackupSetKind::Data;
/// How long a group without a quorum delays the others, for each of its replicas.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(3);
/// The assumed speed of a whole group's upload, in bytes per millisecond.
const BYTES_PER_MS: u64 = 50_000;
/// A replica gets this long for its part, and the time for all of it at a fiftieth of that speed.
const PART_TIMEOUT: Duration = Duration::from_mins(10);

/// A set that is being written.
struct Attempt {
    base: Base,
    upload: UploadId,
    created: TimeMs,
    /// Whether the previous set has the same groups, of the same incarnation.
    can_carry: bool,
    /// Whether a node may have uploaded files that the set does not name.
    has_failed_upload: AtomicBool,
}

impl Attempt {
    fn carried(&self, group: GroupId) -> Option<(Part, SharedPart)> {
        self.base.carried(group).filter(|_| self.can_carry)
    }
}

impl Backups {
    pub(super) async fn save_scheduled_data(&self, own: UploadId) -> ApiResult<()> {
        let groups = &self.parts.groups;
        let shards = self.settled_shards().await?;
        let (base, upload, created) = self.start_scheduled(KIND, own).await?;
        let previous = base
            .set
            .as_ref()
            .filter(|set| u64::from(set.header.incarnation.0) == own.incarnation);
        let is_hourly = previous.is_none_or(|set| set.header.created.0 / HOUR_MS != created.0 / HOUR_MS);
        let attempt = Attempt {
            can_carry: previous.is_some_and(|set| set.splits == shards.parents()),
            has_failed_upload: AtomicBool::new(false),
            base,
            upload,
            created,
        };
        let ids = Vec::from_iter((1..=shards.count()).map(GroupId));
        // Otherwise every round would upload the other groups in full, for nothing.
        for id in ids.iter().filter(|id| attempt.carried(**id).is_none()) {
            groups.with_id(*id).barrier(BARRIER_TIMEOUT).await?;
        }
        self.destination.start_series().await.map_err(api_error)?;
        let parts = Vec::from_iter(ids.into_iter().map(|id| self.save_part(&attempt, id)));
        // All uploads end before their files are discarded.
        let parts: Vec<_> = stream::iter(parts).buffered(UPLOADS).collect().await;
        let parts = match parts.into_iter().collect::<ApiResult<Vec<_>>>() {
            Ok(parts) => parts,
            Err(error) => {
                self.discard(KIND, upload, None).await;
                return Err(error);
            }
        };
        // Everything that the snapshots refer to was committed in the control group before they were built.
        self.control().read_barrier(BARRIER_TIMEOUT).await?;
        if groups.shards() != shards {
            return Err(RemoteError::Split.into());
        }
        let index = self.control().applied().unwrap_or_default().index;
        let header = self.header(
            KIND,
            SetPosition {
                epoch: self.epoch()?,
                control_index: index,
                created,
            },
        )?;
        let written = self
            .publish(header, upload, parts, shards.parents().to_vec())
            .await?;
        if attempt.has_failed_upload.into_inner() {
            self.discard(KIND, upload, Some(&written.manifest)).await;
        }
        // A leaf of the transparency log stays forever.
        match is_hourly {
            true => self.record(header, &written).await,
            false => Ok(()),
        }
    }

    /// Returns the nodes to ask for a group, in order. Each replica has other files, so the last one is asked first,
    /// and alone for as long as another would need for the whole group.
    fn uploaders(&self, attempt: &Attempt, group: GroupId) -> Vec<NodeId> {
        let own = self.parts.node;
        let nodes = self.parts.groups.nodes_of(group);
        let is_holder = |node: &NodeId| nodes.as_ref().is_none_or(|nodes| nodes.is_holder(*node));
        let last = attempt.base.part(group).filter(|(_, it)| is_holder(&it.node));
        let mut all = Vec::from_iter(last.map(|(_, it)| it.node));
        let may_return = last.is_some_and(|(part, it)| {
            attempt.created.0.saturating_sub(it.saved.0) < part.snapshot.bytes() / BYTES_PER_MS
        });
        if !(may_return && attempt.carried(group).is_some()) {
            let holders = nodes.iter().flat_map(|nodes| nodes.holders());
            for node in [own].into_iter().filter(is_holder).chain(holders) {
                if !all.contains(&node) {
                    all.push(node);
                }
            }
        }
        all
    }

    async fn save_part(&self, attempt: &Attempt, group: GroupId) -> ApiResult<(Part, SharedPart)> {
        let mut causes = Vec::new();
        for node in self.uploaders(attempt, group) {
            match Box::pin(self.part_from(attempt, group, node)).await? {
                Ok(part) => return Ok(part),
                Err(cause) => causes.push(format!("node {node} {cause}")),
            }
            attempt.has_failed_upload.store(true, Ordering::Relaxed);
        }
        let message = format!("group {group} was not saved: {}", causes.join("; "));
        let Some(carried) = attempt.carried(group) else {
            return Err(ApiError::new(ErrorCode::Unavailable, "BACKUP_PART", message));
        };
        tracing::warn!("{message}; the backup set has its previous part");
        Ok(carried)
    }

    /// Has a node upload its part. Returns why it did not.
    async fn part_from(
        &self,
        attempt: &Attempt,
        group: GroupId,
        node: NodeId,
    ) -> ApiResult<Result<(Part, SharedPart), String>> {
        let own = self.parts.node;
        let base = &attempt.base;
        let upload = attempt.upload;
        let request = UploadPartRequest {
            group: group.0,
            name: Header::name_of(attempt.created, own),
            upload: upload.to_string(),
            without_quorum: false,
            stored: base
                .stored_by(node)
                .iter()
                .map(|hash| hash.to_vec().into())
                .collect(),
        };
        let limit = base.part(group).map_or(UPLOAD_TIMEOUT, |(part, _)| {
            PART_TIMEOUT + Duration::from_millis(part.snapshot.bytes() / (BYTES_PER_MS / 50))
        });
        let answer = match node == own {
            true => self.upload_part(own, request).await?,
            false => self.parts.peers.upload_part(node, request, limit).await.ok(),
        };
        let answer = answer.unwrap_or_else(|| refusal("is unreachable, or failed to upload; see its log"));
        if !answer.refusal.is_empty() {
            return Ok(Err(answer.refusal));
        }
        let part = Part::from_wire(group, answer.index, &answer.manifest).map_err(api_error)?;
        let shared = base.describe(&part, upload, node, attempt.created);
        Ok(
            match self
                .destination
                .check_uploaded(KIND, upload, &part, &shared)
                .await
            {
                Ok(()) => Ok((part, shared)),
                Err(_) => Err("uploaded files that this node does not find".to_owned()),
            },
        )
    }

    /// Uploads the new files of this node's replica. `None` if the upload failed.
    pub(in crate::backup) async fn upload_scheduled_part(
        &self,
        replica: &GroupHandle,
        request: &UploadPartRequest,
    ) -> ApiResult<Option<UploadPartResponse>> {
        // The leader then uploads the part itself, instead of waiting for a call that hangs.
        if !self.control().leadership().is_leader && self.parts.health.failure().is_some() {
            return Ok(Some(refusal("cannot use its backup destination")));
        }
        let (Some(upload), Ok(true)) = (
            UploadId::parse(&request.upload),
            self.destination.has_series().await,
        ) else {
            return Ok(Some(refusal(
                "does not find the scheduled backups: all nodes need the same backup destination",
            )));
        };
        if replica.read_barrier(QUORUM_TIMEOUT).await.is_err() {
            return Ok(Some(refusal("reaches no quorum of the group")));
        }
        let stored = BTreeSet::from_iter(request.stored.iter().filter_map(|hash| hash[..].try_into().ok()));
        let upload = |pinned: PinnedSnapshot| async move {
            self.destination
                .upload_files(KIND, upload, pinned.files(), &stored, &count_uploaded)
                .await
        };
        self.answer_with(self.snapshot(replica).await, upload).await
    }
}
