//! Completes a change of voters that was interrupted between its two log entries. A swap among an odd number of
//! voters has two entries, and so has every change of voters that a leader of release 0.3.0 or earlier started.
//!
//! The group then needs majorities of both its old and its new voters. The second entry leaves only the new
//! ones, so it needs no node that the group does not need already.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use eunoe_types::GroupId;
use openraft::ChangeMembers;
use tokio::sync::Mutex;

use super::Leadership;
use crate::state::machine::GroupRaft;
use crate::{Node, watch};

/// Whenever this node leads with a joint configuration, tries to end it after each `delay`. A change that
/// is still running holds `change_lock` and is left alone.
pub(crate) async fn complete_interrupted_changes(
    group: GroupId,
    raft: GroupRaft,
    change_lock: Arc<Mutex<()>>,
    mut leadership: watch::Receiver<Leadership>,
    delay: Duration,
) {
    while leadership.wait_for(leads_joint).await.is_ok() {
        tokio::time::sleep(delay).await;
        if !leads_joint(&leadership.borrow()) {
            continue;
        }
        let Ok(_guard) = change_lock.try_lock() else {
            continue;
        };
        // Changes apply to the new voters, so an empty one only drops the old set.
        let nothing = ChangeMembers::<u64, Node>::AddVoterIds(BTreeSet::new());
        let keeps_former = leadership.borrow().members.is_swapping();
        if raft.change_membership(nothing, keeps_former).await.is_ok() {
            tracing::info!(%group, "completed an interrupted change of voters");
        }
    }
}

fn leads_joint(now: &Leadership) -> bool {
    now.is_leader && now.members.is_changing()
}
