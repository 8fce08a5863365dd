//! Replays the archived log onto key trees (docs/design/erasure.md#the-archive).

use eunoe_backup::Destination;
use eunoe_core::control::{self, Command};
use eunoe_raft::LoggedEntry;
use eunoe_types::{Fault, TimeMs};

use super::RestoreError;
use super::offline_control::OfflineControl;

/// How far a replay may go.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Until {
    /// To the end of the archive, which may be in a later epoch.
    End,
    /// To the next re-key, so that the key trees' own root still opens the result.
    NextEpoch,
}

/// What a replay has added.
#[derive(Clone, Copy, Default)]
pub(super) struct Replayed {
    /// The result has every decision that was acknowledged before this time. `None` if no whole segment was replayed.
    pub(super) saved: Option<TimeMs>,
    /// Whether the archive has later entries, which a gap, damage or the limit has kept out.
    pub(super) is_cut_short: bool,
}

/// Applies the archived entries that follow a state.
pub(super) async fn replay(
    destination: &Destination,
    offline: &mut OfflineControl,
    until: Until,
) -> Result<Replayed, RestoreError> {
    let genesis = control::genesis(&offline.view())?.ok_or(RestoreError::Damaged("it has no realm"))?;
    let names = destination.segments_after(&genesis, offline.index()).await?;
    let mut replayed = Replayed::default();
    'segments: for &name in &names {
        if !(name.first..=name.last).contains(&(offline.index() + 1)) {
            continue;
        }
        let Some(segment) = destination.segment(name).await? else {
            tracing::error!(%name, "a segment of the archive is damaged");
            continue;
        };
        for encoded in &segment.entries {
            let entry = LoggedEntry::decode(encoded).map_err(Fault::from)?;
            if entry.position.index <= offline.index() {
                continue;
            }
            let is_switch = |command: &[u8]| matches!(Command::decode(command), Ok(Command::SwitchEpoch(_)));
            if until == Until::NextEpoch && entry.command.as_deref().is_some_and(is_switch) {
                break 'segments;
            }
            offline.replay(entry)?;
        }
        replayed.saved = Some(segment.saved);
    }
    replayed.is_cut_short = names.iter().any(|name| name.last > offline.index());
    Ok(replayed)
}
