//! The replicated settings that the control group's leader sets once: the default brake, and with `recommended = true`
//! the replica table.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::groups::Groups;
use eunoe_cluster::node_error::NodeError;
use eunoe_core::control::{self, Brake, BrakeCommand, Command, ReplicaSettings};
use tokio::time::sleep;

use crate::replicas::operator::set_replicas;

const INTERVAL: Duration = Duration::from_secs(1);

/// Runs until the settings exist, or the node stops.
pub(crate) async fn apply(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    while let Ok(groups) = shared.groups() {
        let control = groups.control();
        let lacks_brake =
            shared.config.erasure.default_brake && !control.with_view(control::is_brake_decided)??;
        let lacks_table = shared.config.recommended && groups.table().is_none();
        if !lacks_brake && !lacks_table {
            break;
        }
        let leadership = control.leadership();
        if leadership.is_leader && lacks_brake {
            log_delay("the brake", set_brake(&groups).await);
        }
        // A restore starts with one voter, and adds the others later.
        let replicas = usize::from(ReplicaSettings::default().replicas);
        if leadership.is_leader && lacks_table && leadership.members.voters.len() >= replicas {
            log_delay(
                "the replica table",
                set_replicas(&shared, |settings| settings).await,
            );
        }
        drop(groups);
        sleep(INTERVAL).await;
    }
    Ok(())
}

async fn set_brake(groups: &Groups) -> ApiResult<()> {
    let command = Command::Brake(BrakeCommand::Recommend(Brake::RECOMMENDED));
    groups.propose_control(command.encode().into()).await?;
    Ok(())
}

/// A node may be down. The doctor reports a setting that stays missing.
fn log_delay(setting: &str, result: ApiResult<()>) {
    if let Err(error) = result {
        tracing::debug!(
            setting,
            reason = error.reason,
            "cannot set a recommended setting yet"
        );
    }
}
