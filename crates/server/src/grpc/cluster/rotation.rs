//! Rotating the root on request.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{self, Command};
use eunoe_proto::cluster as proto;

use super::Cluster;

/// How often a request is proposed. One has no effect if an epoch starts before it is applied.
const ATTEMPTS: u32 = 8;

impl Cluster {
    pub(super) async fn rotate(
        &self,
        request: proto::RotateRootRequest,
    ) -> ApiResult<proto::RotateRootResponse> {
        let replaced = request.epoch;
        let replaced =
            replaced.ok_or_else(|| ApiError::invalid("epoch", "must name the epoch to be replaced"))?;
        self.check_quorum().await?;
        for _ in 0..ATTEMPTS {
            let (now, requested, pages_left) = self.control().with_view(|view| {
                let now = control::epoch(view)?.map_or(0, |now| now.epoch);
                Ok::<_, eunoe_types::Fault>((
                    now,
                    control::last_rotation(view)?,
                    control::pages_to_replace(view)?,
                ))
            })??;
            // An ordinary re-key is no rotation: most pages keep their keys, which the old root wraps.
            if let Some(requested) = requested.filter(|requested| *requested >= replaced) {
                return Ok(proto::RotateRootResponse {
                    epoch: now.max(requested + 1),
                    current: now > requested,
                    pages_left,
                });
            }
            self.propose(&Command::RotateRoot(now.max(replaced))).await?;
        }
        Err(ApiError::unknown(
            "epochs start too quickly to request a rotation; retrying is safe",
        ))
    }
}
