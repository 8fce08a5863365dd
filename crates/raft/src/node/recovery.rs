//! Repairs states after a power failure that openraft does not expect.
//!
//! Entries are applied once they are committed, possibly by a majority that excludes this node. The flushed
//! state may therefore be ahead of the synced log. openraft then purges the log up to the state, but makes
//! two assumptions: that the log has no conflicting entries at indexes the state has passed, and that a
//! snapshot covers everything purged.

use std::io;

use eunoe_types::Fault;
use openraft::storage::RaftLogStorage as _;

use crate::log_store::LogStore;
use crate::state::StateMachine;
use crate::types::LogId;

/// Reconciles a group's log, state and snapshot before openraft opens them.
pub(super) async fn reconcile(log: &mut LogStore, machine: &StateMachine) -> Result<(), Fault> {
    let log_state = log.get_log_state().await.map_err(reconcile_fault)?;
    let Some(applied) = machine.last_applied()? else {
        // openraft restores the missing state from an existing snapshot.
        return match machine.last_snapshot() < log_state.last_purged_log_id {
            true => Err(Fault::broken(
                "a group has no state and its log is already purged: the state is lost",
            )),
            false => Ok(()),
        };
    };
    let last = log_state.last_log_id.as_ref();
    if last.is_some_and(|last| is_superseded(last, &applied)) {
        log.truncate_before(applied.index)
            .await
            .map_err(reconcile_fault)?;
    }
    let purged = if last < Some(&applied) {
        Some(applied)
    } else {
        log_state.last_purged_log_id
    };
    if machine.last_snapshot() < purged {
        machine.build_snapshot().await?;
    }
    Ok(())
}

fn reconcile_fault(error: io::Error) -> Fault {
    Fault::io("reconcile a log with its state", error)
}

/// Whether a log that ends at `last` has entries of an older term at indexes where others were committed and
/// applied.
fn is_superseded(last: &LogId, applied: &LogId) -> bool {
    last < applied && last.index >= applied.index
}
