//! The parts of a backup set whose groups this node does not store. A replica of each uploads it.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use eunoe_backup::{BackupError, Header, Part, Source};
use eunoe_boxed::boxed;
use eunoe_core::ShardMap;
use eunoe_core::control::{self, GroupPhase, GroupReplicas};
use eunoe_proto::peer::{UploadPartRequest, UploadPartResponse};
use eunoe_raft::{PinnedSnapshot, TransportError};
use eunoe_types::{ErrorCode, GroupId, NodeId, TimeMs};

use super::{BARRIER_TIMEOUT, Backups, api_error};
use crate::api_error::{ApiError, ApiResult};
use crate::groups::RemoteError;

/// How long one replica may take to upload its part.
pub(super) const UPLOAD_TIMEOUT: Duration = Duration::from_hours(12);

impl Backups {
    /// Returns the groups that a backup set of data must have. It waits for a split, because a frozen state and a
    /// child without a state cannot be restored.
    pub(super) async fn settled_shards(&self) -> ApiResult<Arc<ShardMap>> {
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

    /// Has a replica upload a group's part of the backup set `name`.
    pub(super) async fn request_part(
        &self,
        name: &str,
        group: GroupId,
        nodes: &GroupReplicas,
        written: &AtomicU64,
    ) -> ApiResult<Part> {
        let mut replicas = Vec::from_iter(nodes.holders());
        // Each group starts with another node, and a node that is joining or leaving comes last.
        let first = (group.0 as usize).checked_rem(replicas.len()).unwrap_or_default();
        replicas.rotate_left(first);
        replicas.sort_by_key(|node| !nodes.is_settled_on(*node));
        let mut causes = Vec::new();
        for node in replicas {
            let request = UploadPartRequest {
                group: group.0,
                name: name.to_owned(),
                ..UploadPartRequest::default()
            };
            match self.parts.peers.upload_part(node, request, UPLOAD_TIMEOUT).await {
                Ok(answer) if answer.refusal.is_empty() => {
                    let part = Part::from_wire(group, answer.index, &answer.manifest).map_err(api_error)?;
                    written.fetch_add(part.snapshot.bytes(), Ordering::Relaxed);
                    return Ok(part);
                }
                Ok(answer) => causes.push(format!("node {node} {}", answer.refusal)),
                Err(TransportError::Unreachable | TransportError::Removed) => {
                    causes.push(format!("node {node} is unreachable"))
                }
                // It may still be writing, so no other replica may use the same file names.
                Err(TransportError::Refused | TransportError::Broken | TransportError::Timeout) => {
                    causes.push(format!("the upload from node {node} failed; see its log"));
                    break;
                }
            }
        }
        let message = format!("group {group} was not saved: {}", causes.join("; "));
        Err(ApiError::new(ErrorCode::Unavailable, "BACKUP_PART", message))
    }

    /// Returns the groups that have no quorum, if the cluster can save them from one replica.
    pub(super) async fn without_quorum(&self, shards: &ShardMap) -> ApiResult<Vec<GroupId>> {
        let groups = &self.parts.groups;
        if groups.table().is_none() {
            return Ok(Vec::new());
        }
        let lacks_it = async |id| {
            groups
                .with_id(id)
                .barrier(BARRIER_TIMEOUT)
                .await
                .is_err()
                .then_some(id)
        };
        let found = futures::future::join_all((1..=shards.count()).map(GroupId).map(lacks_it)).await;
        Ok(found.into_iter().flatten().collect())
    }

    /// Has the furthest replica of a group without a quorum upload its part. Returns it with the time up to which it is
    /// complete, which only an earlier set can show.
    pub(super) async fn request_stale_part(&self, name: &str, group: GroupId) -> ApiResult<(Part, TimeMs)> {
        let groups = &self.parts.groups;
        let own = self.parts.node;
        let failed = |cause: &str| {
            let advice = format!("start its nodes, or run `eunoe cluster recover-group {group}`");
            let message = format!("group {group} was not saved: it has no quorum, and {cause}; {advice}");
            ApiError::new(ErrorCode::Unavailable, "BACKUP_PART", message)
        };
        let holders = groups.nodes_of(group).unwrap_or_default().holders();
        let (Some((_, node)), _) = groups.furthest_replica(group, &holders).await else {
            return Err(failed("no replica responds"));
        };
        let request = UploadPartRequest {
            group: group.0,
            name: name.to_owned(),
            without_quorum: true,
            ..UploadPartRequest::default()
        };
        let answer = match node == own {
            true => self.upload_part(own, request).await?,
            false => self
                .parts
                .peers
                .upload_part(node, request, UPLOAD_TIMEOUT)
                .await
                .ok(),
        };
        let answer = answer.unwrap_or_else(|| refusal("failed to upload it"));
        if !answer.refusal.is_empty() {
            return Err(failed(&format!("node {node} {}", answer.refusal)));
        }
        let part = Part::from_wire(group, answer.index, &answer.manifest).map_err(api_error)?;
        match self.find_part(group, None).await? {
            Some(earlier) if earlier.end.index > part.index => {
                Err(failed("an earlier backup set has more of it"))
            }
            Some(earlier) => Ok((part, earlier.saved)),
            None => Ok((
                part,
                self.control()
                    .with_view(control::genesis)??
                    .map(|it| it.created)
                    .unwrap_or_default(),
            )),
        }
    }

    /// Uploads this node's replica for the backup set that `from` has started. `None` if the upload failed.
    #[boxed]
    pub async fn upload_part(
        &self,
        from: NodeId,
        request: UploadPartRequest,
    ) -> ApiResult<Option<UploadPartResponse>> {
        let name = &request.name;
        let group = GroupId(request.group);
        let (Some(replica), true) = (
            self.parts.groups.replica(group),
            Header::parse_name(name).is_some_and(|(_, node)| node == from),
        ) else {
            return Ok(Some(refusal("has no replica of it")));
        };
        if self.check_site().is_err() {
            return Ok(Some(refusal(
                "has a backup destination that the placement policy does not allow",
            )));
        }
        if !request.upload.is_empty() {
            return self.upload_scheduled_part(&replica, &request).await;
        }
        if !matches!(self.destination.has_started(name).await, Ok(true)) {
            return Ok(Some(refusal(
                "does not find the backup set: all nodes need the same backup destination",
            )));
        }
        let upload = |pinned: PinnedSnapshot| async move {
            let source = Source {
                group,
                index: pinned.index(),
                snapshot: pinned.files(),
            };
            self.destination.write_part(name, &source).await
        };
        let pinned = match request.without_quorum {
            true => self.snapshot_as_applied(&replica).await,
            false => self.snapshot(&replica).await,
        };
        self.answer_with(pinned, upload).await
    }

    /// Uploads a snapshot of a replica, and describes it. `None` if the upload failed.
    pub(super) async fn answer_with<F: Future<Output = Result<(), BackupError>>>(
        &self,
        pinned: ApiResult<PinnedSnapshot>,
        upload: impl FnOnce(PinnedSnapshot) -> F,
    ) -> ApiResult<Option<UploadPartResponse>> {
        let pinned = match pinned {
            Ok(pinned) => pinned,
            Err(error) if error.fault.is_some() => return Err(error),
            Err(_) => return Ok(Some(refusal("could not build a current snapshot"))),
        };
        let answer = UploadPartResponse {
            index: pinned.index(),
            manifest: pinned.files().manifest().encode().into(),
            refusal: String::new(),
        };
        match upload(pinned).await.map_err(api_error) {
            Ok(()) => Ok(Some(answer)),
            Err(error) if error.fault.is_some() => Err(error),
            Err(error) => {
                self.note_error(&error);
                Ok(None)
            }
        }
    }
}

/// The answer of a node that has written nothing.
pub fn refusal(cause: &str) -> UploadPartResponse {
    UploadPartResponse {
        refusal: cause.to_owned(),
        ..UploadPartResponse::default()
    }
}
