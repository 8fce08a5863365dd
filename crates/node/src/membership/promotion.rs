//! Makes a learner a voter. Its vault protects the data only once it has a share of the root.

use std::time::Duration;

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::peer::outcome::GroupChange;
use eunoe_cluster::rekey::recipients::Candidates;
use eunoe_core::control;
use eunoe_types::NodeId;
use tokio::time::{sleep, timeout};

use super::changes::{CHANGE_TIMEOUT, change_all};

/// How long the leader may take to reshare the root.
const SHARE_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Promotes a node in every group, and waits for its share if one can be dealt.
///
/// # Errors
///
/// If a group did not promote it. A missing share is no error, because after the loss of several vaults, several
/// nodes must be promoted before any gets one.
#[boxed]
pub async fn promote(shared: &NodeContext, id: NodeId) -> ApiResult<()> {
    change_all(shared, &GroupChange::Promote(id)).await?;
    let _shared_or_not = timeout(SHARE_TIMEOUT, await_share(shared, id)).await;
    Ok(())
}

/// Returns `None` if the node cannot get a share now.
async fn await_share(shared: &NodeContext, id: NodeId) -> Option<()> {
    let control = shared.groups().ok()?.control().clone();
    control.read_barrier(CHANGE_TIMEOUT).await.ok()?;
    loop {
        let candidates = Candidates::find(shared, &[]).await.ok()?;
        let state = candidates.states.iter().find(|state| state.node == id);
        let is_kept = state.map_or_else(|| shared.keeps_share(), |state| state.holds_share) == Some(true);
        let commitments = control.with_view(control::root).ok()?.ok()??.commitments?;
        if is_kept && commitments.stored_by.contains(&id) {
            return Some(());
        }
        let has_root =
            shared.keyring.unsealed().is_ok() || candidates.states.iter().any(|state| state.unsealed);
        if !has_root || !candidates.are_enough() || !candidates.present.contains(&id) {
            return None;
        }
        sleep(POLL_INTERVAL).await;
    }
}
