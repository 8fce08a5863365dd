//! Requests for data that another erasure has fenced (docs/design/erasure.md#several-requests). One for the same target
//! joins that erasure. One for a part of it takes that part over, so that it neither waits nor makes the rest final.

use eunoe_types::{ErasureId, Fault, KeyKind, Kid, RequesterMac, TimeMs};

use super::{brake, cancel};
use crate::control::erasure::command::{REASON_SUBJECT_REQUEST, RequestErasure};
use crate::control::erasure::deferral::has_deferrals;
use crate::control::erasure::query::erasure;
use crate::control::erasure::row::{ErasureRow, ErasureState, superseded_key};
use crate::control::query::key_state;
use crate::control::row::KeyState;
use crate::{Capability, Txn};

impl ErasureRow {
    /// Whether it has a hold, and none of its keys is erased.
    pub fn is_waiting(&self) -> bool {
        self.state == ErasureState::Fenced && self.hold_s > 0 && self.left == self.keys
    }

    /// Returns the seconds of its hold that are left at a time.
    pub fn hold_left_s(&self, now: TimeMs) -> u32 {
        let elapsed_s = now.0.saturating_sub(self.fenced.0.0).div_ceil(1_000);
        self.hold_s
            .saturating_sub(u32::try_from(elapsed_s).unwrap_or(u32::MAX))
    }
}

/// Whether a request with an erasure's id is that of another requester. No one person may hasten a tenant's erasure.
pub(super) fn joins(txn: &Txn<'_>, request: &RequestErasure, row: &ErasureRow) -> Result<bool, Fault> {
    let capability = match row.kind == KeyKind::Subject.tag() && request.reason == REASON_SUBJECT_REQUEST {
        true => Capability::JoinedErasures,
        false if row.target == row.tenant => return Ok(false),
        false => Capability::WaitingErasures,
    };
    Ok(row.state == ErasureState::Fenced
        && row.requester != request.requester
        && capability.is_enabled(txn)?)
}

/// Makes a fenced erasure keep the promise of a second request: it is no later, and cannot be cancelled.
pub(super) fn join(txn: &mut Txn<'_>, request: &RequestErasure, mut row: ErasureRow) -> Result<(), Fault> {
    let id = &request.id;
    // A hold counts from the fence.
    let elapsed_s = request.time.0.saturating_sub(row.fenced.0.0) / 1_000;
    let hold_s = match request.hold_s {
        0 => 0,
        hold_s => u32::try_from(elapsed_s + u64::from(hold_s)).unwrap_or(u32::MAX),
    };
    row.urgent |= request.urgent;
    // The later request has no erasure of its own, so this one supersedes itself.
    match has_deferrals(txn)? {
        true => cancel::supersede(txn, id, id)?,
        false => txn.put(superseded_key(id), id.0.to_vec()),
    }
    brake::shorten_hold(txn, id, row, hold_s)
}

/// Returns the waiting erasure of a person that has fenced a key, other than as its target.
fn covering(txn: &Txn<'_>, kid: &Kid) -> Result<Option<(ErasureId, ErasureRow)>, Fault> {
    let Some(KeyState::Fenced { erasure: id, .. }) = key_state(txn, kid)?.map(|key| key.state) else {
        return Ok(None);
    };
    let row = erasure(txn, &id)?
        .filter(|row| row.is_waiting() && row.kind == KeyKind::Subject.tag() && row.target != *kid);
    let is_enabled = Capability::WaitingErasures.is_enabled(txn)?;
    Ok(row.filter(|_| is_enabled).map(|row| (id, row)))
}

/// Returns the erasure from which a caller's request takes over one of the keys that it names.
pub(super) fn donor(
    txn: &Txn<'_>,
    request: &RequestErasure,
    kid: &Kid,
) -> Result<Option<(ErasureId, ErasureRow)>, Fault> {
    let is_asked = request.requester != RequesterMac::default() && !request.two_people;
    Ok(covering(txn, kid)?.filter(|(_, row)| is_asked && !request.same_name_keys.contains(&row.target)))
}

/// Makes a new erasure keep the promises of its donors: it is no later, and cannot be cancelled before them.
pub(super) fn inherit(
    txn: &mut Txn<'_>,
    request: &RequestErasure,
    row: &mut ErasureRow,
) -> Result<(), Fault> {
    for kid in request.same_name_keys.iter().chain([&request.target]) {
        if let Some((id, donor)) = donor(txn, request, kid)? {
            row.hold_s = row.hold_s.min(donor.hold_left_s(request.time));
            row.urgent |= donor.urgent;
            cancel::supersede(txn, &request.id, &id)?;
        }
    }
    Ok(())
}

/// Whether the erasure `id` takes over a fenced key that it reaches.
pub(super) fn takes_over(txn: &Txn<'_>, id: &ErasureId, kid: &Kid) -> Result<bool, Fault> {
    Ok(match covering(txn, kid)? {
        Some((donor, _)) => donor != *id && cancel::superseding(txn, id)?.contains(&donor),
        None => false,
    })
}
