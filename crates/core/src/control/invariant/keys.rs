//! Invariants of keys, the key hierarchy, and erasures.

use eunoe_types::{DecodeError, ErasureId, Kid, limits};

use super::super::retention::bucket_key;
use super::super::row::{KeyState, KeyStateRow};
use super::epoch_row;
use crate::control::custody::destruction::DestructionStatus;
use crate::control::erasure::deferral::Deferral;
use crate::control::erasure::purge::unpurged_key;
use crate::control::erasure::row::{
    ErasureRow, ErasureState, child_key, destroyed_key, erasure_of_key, expand_key, fenced_key,
    key_of_erasure, rekeyed_key,
};
use crate::control::rights::adoption::{ADOPTED, adopter_key};
use crate::control::scan::prefixed;
use crate::invariant::Invariant as Rule;
use crate::invariant::checks::{Pass, Unchecked, part, related_row, row_exists};
use crate::{StateView, table};

fn key_row(view: &dyn StateView, kid: &Kid) -> Result<Option<KeyStateRow>, Unchecked> {
    Ok(related_row(view, &KeyStateRow::key(kid), KeyStateRow::decode)?)
}

fn erasure_row(view: &dyn StateView, id: &ErasureId) -> Result<Option<ErasureRow>, Unchecked> {
    Ok(related_row(view, &ErasureRow::key(id), ErasureRow::decode)?)
}

pub(super) fn key_state(
    pass: &mut Pass,
    view: &dyn StateView,
    kid: &Kid,
    value: &[u8],
) -> Result<(), Unchecked> {
    let key = KeyStateRow::decode(value)?;
    let is_valid = match &key.state {
        KeyState::Active => true,
        KeyState::Fenced { erasure, index } => {
            let row = erasure_row(view, erasure)?;
            row.is_some_and(|row| has_fenced_keys(&row) && row.left > 0)
                && row_exists(view, &fenced_key(*index, kid))?
                && row_exists(view, &key_of_erasure(erasure, kid))?
        }
        KeyState::Erased { epoch } => {
            let is_past_epoch = epoch_row(view)?.is_some_and(|row| *epoch < row.epoch);
            (is_past_epoch || key.key_commit == KeyStateRow::NO_COMMITMENT) && key.parent.is_none()
        }
    };
    pass.expect(is_valid, Rule::KeyStates);
    if let Some(parent) = &key.parent {
        let known = row_exists(view, &child_key(parent, kid))?;
        pass.expect(known && has_valid_parent(view, &key, parent)?, Rule::KeyParents);
        if let Some(bucket) = key.bucket {
            let listed = row_exists(view, &bucket_key(parent, bucket, kid))?;
            pass.expect(listed, Rule::BucketsListed);
        }
    }
    Ok(())
}

/// Whether the erasure is in a state in which it has fenced keys.
fn has_fenced_keys(row: &ErasureRow) -> bool {
    matches!(row.state, ErasureState::Fenced | ErasureState::Cancelling { .. })
}

/// Checks that an active key's parent is active, still has children to fence, or is being reinstated.
fn has_valid_parent(view: &dyn StateView, key: &KeyStateRow, parent: &Kid) -> Result<bool, Unchecked> {
    let Some(above) = key_row(view, parent)? else {
        return Ok(false);
    };
    Ok(match (key.state, above.state) {
        (KeyState::Fenced { .. } | KeyState::Erased { .. }, _) | (_, KeyState::Active) => true,
        (KeyState::Active, KeyState::Erased { .. }) => false,
        (KeyState::Active, KeyState::Fenced { erasure, .. }) => {
            let row = erasure_row(view, &erasure)?;
            let is_reinstating = row.is_some_and(|row| matches!(row.state, ErasureState::Cancelling { .. }));
            is_reinstating || row_exists(view, &expand_key(&erasure, parent))?
        }
    })
}

pub(super) fn child(
    pass: &mut Pass,
    view: &dyn StateView,
    key: &[u8],
    value: &[u8],
) -> Result<(), Unchecked> {
    let parent = Kid(part(key, 0)?);
    let child = Kid(part(key, 16)?);
    let known = match value == ADOPTED {
        true => row_exists(view, &adopter_key(&child, &parent))?,
        false => key_row(view, &child)?.is_some_and(|row| row.parent == Some(parent)),
    };
    pass.expect(known, Rule::KeyParents);
    Ok(())
}

pub(super) fn fenced(pass: &mut Pass, view: &dyn StateView, key: &[u8]) -> Result<(), Unchecked> {
    let at = u64::from_be_bytes(part(key, 0)?);
    let kid = Kid(part(key, 8)?);
    let state = key_row(view, &kid)?.map(|row| row.state);
    let is_fenced = matches!(state, Some(KeyState::Fenced { index, .. }) if index == at);
    pass.expect(is_fenced, Rule::KeyStates);
    Ok(())
}

pub(super) fn erasure(
    pass: &mut Pass,
    view: &dyn StateView,
    id: &ErasureId,
    value: &[u8],
) -> Result<(), Unchecked> {
    let row = ErasureRow::decode(value)?;
    let is_listed = match row.state == ErasureState::Deferred {
        true => related_row(view, &Deferral::key(&row.target), Deferral::decode)?
            .is_some_and(|it| it.request.id == *id),
        false => view
            .get(&erasure_of_key(&row.tenant, row.number))?
            .is_some_and(|listed| listed == id.0),
    };
    pass.expect(is_listed, Rule::ErasuresListed);
    let target = key_row(view, &row.target)?.map(|key| key.state);
    let target_matches = match (row.state, target) {
        (_, None) => false,
        (ErasureState::Deferred, Some(key)) => !matches!(key, KeyState::Erased { .. }),
        (
            ErasureState::Requested | ErasureState::Cancelling { .. } | ErasureState::Cancelled { .. },
            Some(_),
        ) => true,
        (_, Some(KeyState::Erased { .. })) => true,
        (_, Some(KeyState::Fenced { erasure, .. })) => erasure == *id,
        (_, Some(KeyState::Active)) => false,
    };
    let is_rekeyed = row.is_rekeyed();
    let counts = match row.state {
        ErasureState::Requested | ErasureState::Deferred => is_rekeyed && row.keys == 0 && row.fenced.1 == 0,
        ErasureState::Fenced | ErasureState::Cancelling { .. } => {
            let is_plausible = row.left > 0 && row.left <= row.keys && row.fenced.1 > 0;
            is_plausible && row_exists(view, &row.in_progress_key(id))?
        }
        ErasureState::Cancelled { .. } => is_rekeyed,
        ErasureState::Rekeyed { epoch, .. } => {
            is_rekeyed && is_past(view, epoch)? && row_exists(view, &rekeyed_key(epoch, id))?
        }
        ErasureState::Destroyed { epoch, full, .. } => {
            let waits = row_exists(view, &destroyed_key(epoch, id))?;
            is_rekeyed && is_past(view, epoch)? && waits == full.is_none()
        }
    };
    pass.expect(
        target_matches && counts && expands(view, id, &row)?,
        Rule::ErasureStates,
    );
    let waits = row.last_erased > 0 && row.purged.is_none();
    let listed = row_exists(view, &unpurged_key(row.last_erased, id))?;
    pass.expect(waits == listed, Rule::ErasedListed);
    if let ErasureState::Destroyed { epoch, .. } = row.state {
        let is_destroyed = epoch < DestructionStatus::read(view)?.destroyed_before();
        pass.expect(is_destroyed, Rule::DestroyedByAll);
    }
    Ok(())
}

pub(super) fn deferral(
    pass: &mut Pass,
    view: &dyn StateView,
    key: &[u8],
    value: &[u8],
) -> Result<(), Unchecked> {
    let target = Kid(part(key, 0)?);
    let row = erasure_row(view, &Deferral::decode(value)?.request.id)?;
    let is_deferred = row.is_some_and(|row| row.state == ErasureState::Deferred && row.target == target);
    pass.expect(is_deferred, Rule::ErasuresListed);
    Ok(())
}

fn is_past(view: &dyn StateView, epoch: u64) -> Result<bool, Unchecked> {
    Ok(epoch_row(view)?.is_some_and(|row| epoch < row.epoch))
}

/// Whether `row.expanding` equals the number of keys with unfenced children. For very many keys, checks only
/// that both counts reach the scan limit.
fn expands(view: &dyn StateView, id: &ErasureId, row: &ErasureRow) -> Result<bool, Unchecked> {
    let prefix = table::key(table::EXPAND, &[id.as_bytes()]);
    let found = prefixed(view, &prefix, limits::EXPAND_KEYS_MAX)?.len();
    Ok(found as u64 == row.expanding.min(limits::EXPAND_KEYS_MAX as u64))
}

pub(super) fn erasure_of(
    pass: &mut Pass,
    view: &dyn StateView,
    key: &[u8],
    value: &[u8],
) -> Result<(), Unchecked> {
    let tenant = Kid(part(key, 0)?);
    let number = u64::from_be_bytes(part(key, 16)?);
    let id = ErasureId::try_from(value).map_err(|_| DecodeError::Truncated)?;
    let row = erasure_row(view, &id)?;
    let named = row.is_some_and(|row| (row.tenant, row.number) == (tenant, number));
    let follows = match number.checked_sub(1) {
        Some(before) => row_exists(view, &erasure_of_key(&tenant, before))?,
        None => true,
    };
    pass.expect(named && follows, Rule::ErasuresListed);
    Ok(())
}

pub(super) fn expand(pass: &mut Pass, view: &dyn StateView, key: &[u8]) -> Result<(), Unchecked> {
    let id = ErasureId(part(key, 0)?);
    let parent = Kid(part(key, 16)?);
    let expanding = erasure_row(view, &id)?.is_some_and(|row| row.expanding > 0);
    let state = key_row(view, &parent)?.map(|row| row.state);
    let belongs = matches!(state, Some(KeyState::Fenced { erasure, .. }) if erasure == id);
    pass.expect(expanding && belongs, Rule::ErasureStates);
    Ok(())
}

pub(super) fn of_erasure(pass: &mut Pass, view: &dyn StateView, key: &[u8]) -> Result<(), Unchecked> {
    let id = ErasureId(part(key, 0)?);
    let kid = Kid(part(key, 16)?);
    let state = key_row(view, &kid)?.map(|row| row.state);
    let belongs = matches!(state, Some(KeyState::Fenced { erasure, .. }) if erasure == id);
    pass.expect(belongs, Rule::KeyStates);
    Ok(())
}

pub(super) fn in_progress(pass: &mut Pass, view: &dyn StateView, key: &[u8]) -> Result<(), Unchecked> {
    let id = ErasureId(part(key, 9)?);
    let row = erasure_row(view, &id)?;
    let waits = row.is_some_and(|row| has_fenced_keys(&row) && row.in_progress_key(&id) == key);
    pass.expect(waits, Rule::ErasureStates);
    Ok(())
}

/// Checks that both erasures exist, and that only the later one prevents cancelling the earlier one.
pub(super) fn superseded(
    pass: &mut Pass,
    view: &dyn StateView,
    key: &[u8],
    value: &[u8],
) -> Result<(), Unchecked> {
    let earlier = erasure_row(view, &ErasureId(part(key, 0)?))?;
    let is_fenced = earlier.is_some_and(|row| row.state == ErasureState::Fenced);
    if value.is_empty() {
        return Err(DecodeError::Truncated.into());
    }
    for later in value.chunks(size_of::<ErasureId>()) {
        let later = ErasureId::try_from(later).map_err(|_| DecodeError::Truncated)?;
        pass.expect(
            is_fenced && erasure_row(view, &later)?.is_some(),
            Rule::ErasureStates,
        );
    }
    Ok(())
}

pub(super) fn rekeyed(pass: &mut Pass, view: &dyn StateView, key: &[u8]) -> Result<(), Unchecked> {
    let last = u64::from_be_bytes(part(key, 0)?);
    let id = ErasureId(part(key, 8)?);
    let state = erasure_row(view, &id)?.map(|row| row.state);
    let waits = matches!(state, Some(ErasureState::Rekeyed { epoch, .. }) if epoch == last);
    pass.expect(waits, Rule::ErasureStates);
    Ok(())
}

pub(super) fn destroyed(pass: &mut Pass, view: &dyn StateView, key: &[u8]) -> Result<(), Unchecked> {
    let last = u64::from_be_bytes(part(key, 0)?);
    let id = ErasureId(part(key, 8)?);
    let state = erasure_row(view, &id)?.map(|row| row.state);
    let waits = matches!(state, Some(ErasureState::Destroyed { epoch, full: None, .. }) if epoch == last);
    pass.expect(waits, Rule::ErasureStates);
    Ok(())
}
