//! Uploads this node's replica of a group, as a part of a backup set of data.

use std::collections::BTreeSet;
use std::time::Duration;

use eunoe_backup::{Header, Source, UploadId};
use eunoe_boxed::boxed;
use eunoe_core::control::BackupSetKind;
use eunoe_proto::peer::{UploadPartRequest, UploadPartResponse};
use eunoe_types::{GroupId, NodeId};

use super::{Backups, Progress, api_error, count_uploaded};
use crate::api_error::ApiResult;

/// How long a group without a quorum delays the others in a scheduled set, for each of its replicas.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(3);

impl Backups {
    /// Uploads a part of the backup set that `from` has started. `None` if the upload failed.
    #[boxed]
    pub async fn upload_part(
        &self,
        from: NodeId,
        request: UploadPartRequest,
    ) -> ApiResult<Option<UploadPartResponse>> {
        if Header::parse_name(&request.name).is_none_or(|(_, node)| node != from) {
            return Ok(Some(refusal("got the name of another node's backup set")));
        }
        match self.upload_replica(&request, &count_uploaded).await {
            Err(error) if error.fault.is_none() => {
                self.note_error(&error);
                Ok(None)
            }
            answer => answer.map(Some),
        }
    }

    /// Uploads the files that the set lacks, and describes the part.
    pub(super) async fn upload_replica(
        &self,
        request: &UploadPartRequest,
        progress: Progress<'_>,
    ) -> ApiResult<UploadPartResponse> {
        let group = GroupId(request.group);
        // The handle keeps a replica that moves away from being deleted during the upload.
        let Some(replica) = self.parts.groups.replica(group) else {
            return Ok(refusal("has no replica of it"));
        };
        if self.check_site().is_err() {
            return Ok(refusal(
                "has a backup destination that the placement policy does not allow",
            ));
        }
        let upload = UploadId::parse(&request.upload);
        // The leader then uploads the part itself, instead of waiting for a call that hangs.
        if upload.is_some() && !self.control().leadership().is_leader && self.parts.health.failure().is_some()
        {
            return Ok(refusal("cannot use its backup destination"));
        }
        let is_started = match upload {
            Some(_) => self.destination.has_series().await,
            None => self.destination.has_started(&request.name).await,
        };
        if !matches!(is_started, Ok(true)) {
            return Ok(refusal(
                "does not find the backup set: all nodes need the same backup destination",
            ));
        }
        if upload.is_some() && replica.read_barrier(QUORUM_TIMEOUT).await.is_err() {
            return Ok(refusal("reaches no quorum of the group"));
        }
        let pinned = match request.without_quorum {
            true => self.snapshot_as_applied(&replica).await,
            false => self.snapshot(&replica).await,
        };
        let pinned = match pinned {
            Ok(pinned) => pinned,
            Err(error) if error.fault.is_some() => return Err(error),
            Err(_) => return Ok(refusal("could not build a current snapshot")),
        };
        let source = Source {
            group,
            index: pinned.index(),
            snapshot: pinned.files(),
        };
        let stored = BTreeSet::from_iter(request.stored.iter().filter_map(|hash| hash[..].try_into().ok()));
        let uploaded = match upload {
            Some(upload) => {
                self.destination
                    .upload_files(BackupSetKind::Data, upload, source.snapshot, &stored, progress)
                    .await
            }
            None => {
                self.destination
                    .write_part(&request.name, &source, progress)
                    .await
            }
        };
        uploaded.map_err(api_error)?;
        Ok(UploadPartResponse {
            index: source.index,
            manifest: source.snapshot.manifest().encode().into(),
            refusal: String::new(),
        })
    }
}

/// The answer of a node that has written nothing.
pub fn refusal(cause: &str) -> UploadPartResponse {
    UploadPartResponse {
        refusal: cause.to_owned(),
        ..UploadPartResponse::default()
    }
}
