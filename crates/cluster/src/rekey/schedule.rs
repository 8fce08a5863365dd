//! Selects the fenced keys that the next re-key erases.

use std::collections::BTreeSet;

use eunoe_core::StateView;
use eunoe_core::control::{self, ErasureRow, ErasureState, Stage};
use eunoe_types::{ErasureId, Fault, Kid, limits};

use super::backlog::{FenceTimers, Now};

/// Number of held erasures read per batch.
const PAGE: usize = 1_024;

/// Returns the keys to erase `now`, by this node's clocks. Once one erasure has waited long enough, newer
/// ones are included too, except those still on hold.
pub(super) fn due(
    view: &dyn StateView,
    waiting: &mut FenceTimers,
    now: Now,
) -> Result<Option<Vec<Kid>>, Fault> {
    load_new_holds(view, waiting, now)?;
    let mut candidates = control::erasures_in_progress(view, Stage::Due, None, limits::EPOCH_ERASURES_MAX)?;
    candidates.extend(waiting.expired_holds(now.instant, limits::EPOCH_ERASURES_MAX));
    // Oldest first: erasures released from a hold are older and would otherwise starve behind a stream of new
    // ones.
    candidates.sort_unstable();
    // An erasure whose hold was removed still has its timer.
    candidates.dedup();
    waiting.observe(now.instant, candidates.iter().map(|(fence, _)| *fence));
    let mut is_due = false;
    let mut keys = Vec::new();
    let mut finished = BTreeSet::new();
    for (fence, id) in candidates {
        let row = erasure_in_progress(view, &id)?;
        if row.state != ErasureState::Fenced {
            // It was on hold, and has since been re-keyed or cancelled.
            finished.insert((fence, id));
            continue;
        }
        if row.expanding > 0 {
            continue;
        }
        let capacity = limits::EPOCH_ERASURES_MAX - keys.len();
        keys.extend(control::keys_of_erasure(view, &id, capacity)?);
        is_due |= row.urgent || waiting.has_waited(fence, row.fenced.0, now);
        if keys.len() == limits::EPOCH_ERASURES_MAX {
            is_due = true;
            break;
        }
    }
    waiting.remove_holds(&finished);
    Ok((is_due && !keys.is_empty()).then_some(keys))
}

fn erasure_in_progress(view: &dyn StateView, id: &ErasureId) -> Result<ErasureRow, Fault> {
    control::erasure(view, id)?
        .ok_or_else(|| Fault::broken("an erasure in progress is missing from the state"))
}

/// Loads the holds added or shortened since the last call.
fn load_new_holds(view: &dyn StateView, waiting: &mut FenceTimers, now: Now) -> Result<(), Fault> {
    waiting.note_shortened(control::holds_shortened(view)?);
    loop {
        let page = control::erasures_in_progress(view, Stage::Held, waiting.last_hold(), PAGE)?;
        for hold in &page {
            let row = erasure_in_progress(view, &hold.1)?;
            waiting.hold(*hold, row.fenced.0, row.hold_s, now);
        }
        if page.len() < PAGE {
            return Ok(());
        }
    }
}
