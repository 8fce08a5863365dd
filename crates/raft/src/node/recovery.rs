//! Repairs a log that openraft does not expect after a power failure.
//!
//! Entries are applied once they are committed, possibly by a majority that excludes this node. The flushed
//! state may therefore be ahead of the synced log. openraft then purges the log up to the state, but
//! assumes that the log has no conflicting entries at indexes the state has passed.

use std::io;

use eunoe_types::Fault;
use openraft::storage::RaftLogStorage as _;

use crate::log_store::LogStore;
use crate::state::StateMachine;
use crate::types::LogId;

/// Reconciles a group's log with its state before openraft opens them.
pub(super) async fn reconcile(log: &mut LogStore, machine: &StateMachine) -> Result<(), Fault> {
    let log_state = log.get_log_state().await.map_err(reconcile_fault)?;
    let Some(applied) = machine.last_applied()? else {
        return Ok(());
    };
    let last = log_state.last_log_id.as_ref();
    if last.is_some_and(|last| is_superseded(last, &applied)) {
        log.truncate_before(applied.index)
            .await
            .map_err(reconcile_fault)?;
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
