//! Applies retention rules and expires keys by them.

use eunoe_types::{Fault, KeyKind, Kid, LogPosition, NodeId, RequesterMac, RetentionClass, TimeMs, limits};

use super::command::{Expire, KeyToExpire, PutRetention};
use super::confirmation::{ConfirmTime, confirmations_key, time_confirmations};
use super::query::time_passed;
use super::query::{newest_time, retention, retention_periods};
use super::row::{DEFAULT_CLASS, RetentionRow, passed_key};
use crate::control::erasure::apply::fence;
use crate::control::erasure::command::{REASON_RETENTION, RequestErasure};
use crate::control::erasure::lookup;
use crate::control::is_moving;
use crate::control::query::{admitted, key_state};
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::row::{KeyState, KeyStateRow};
use crate::control::transparency::event::Event;
use crate::{Capability, Txn};

/// Stores a new version of a class's rule, and creates the class if it does not exist.
pub(crate) fn put(txn: &mut Txn<'_>, new: &PutRetention<'_>) -> Result<Answer, Fault> {
    if !lookup::is_in_use(txn, new.tenant)? {
        return Ok(Err(Rejection::NoSuchKey));
    }
    let Some((class, version, current)) = find(txn, &new.tenant, new.name)? else {
        return Ok(Err(Rejection::TooManyRules));
    };
    if version > 0 && current.as_ref().is_some_and(|row| row.periods == new.periods) {
        // A retry after a lost reply.
        return Ok(Ok(Reply::Done));
    }
    if new.after.is_some_and(|after| after != version) {
        return Ok(Err(Rejection::RuleVersionMismatch));
    }
    if version == limits::RETENTION_VERSIONS_MAX {
        return Ok(Err(Rejection::TooManyRules));
    }
    // From version 7, a rule may be dated after the confirmed time, so its date does not advance that time.
    let now = match Capability::ConfirmedTime.is_enabled(txn)? {
        true => passed(txn, &new.clocks)?,
        false => advance_time(txn, &new.clocks)?,
    };
    let Some(now) = now else {
        return Ok(Err(Rejection::TooFewClocks));
    };
    // Clocks may have gone back since the last command. The one-day grace period counts from the later time.
    let now = now.max(newest_time(txn)?);
    let leaf = record(txn, new, class, version + 1)?;
    // The default rule never applied to the data of an arriving tenant.
    let is_arriving = version == 0 && is_moving(txn, &new.tenant)?;
    let current = current.filter(|_| !is_arriving);
    let row = RetentionRow {
        name: new.name.to_owned(),
        periods: new.periods,
        // A new class has no data that its first rule could expire too early.
        former: current.map_or(new.periods, |row| row.periods_at(now)),
        time: now,
        leaf,
    };
    txn.put(RetentionRow::key(&new.tenant, class, version + 1), row.encode());
    Ok(Ok(Reply::Done))
}

/// Records a class's new rule in the transparency log. The class appears by number, because its name is free
/// text chosen by the tenant.
fn record(
    txn: &mut Txn<'_>,
    new: &PutRetention<'_>,
    class: RetentionClass,
    version: u32,
) -> Result<u64, Fault> {
    let tenant = key_state(txn, &new.tenant)?.ok_or_else(|| Fault::broken("an active key is missing"))?;
    let mut event = Event::new()
        .bytes("c", &tenant.commit)
        .number("class", class.0.into());
    if let Some(days) = new.periods.closed_days {
        event = event.number("closed_days", days.into());
    }
    event
        .number("message_days", new.periods.message_days.into())
        .text("t", "eunoe/retention@v1")
        .number("version", version.into())
        .record_key_event(txn)
}

/// A class, the version of its rule, and the rule itself unless the class is new.
type ClassLookup = (RetentionClass, u32, Option<RetentionRow>);

/// Returns the class with this name, or else an unused one. Returns `None` if all are in use.
fn find(txn: &Txn<'_>, tenant: &Kid, name: &str) -> Result<Option<ClassLookup>, Fault> {
    for class in (0..limits::RETENTION_CLASSES_MAX).map(RetentionClass) {
        let is_default = class == RetentionClass::default();
        match retention(txn, tenant, class)? {
            Some((version, row)) if row.name == name => return Ok(Some((class, version, Some(row)))),
            None if is_default && name == DEFAULT_CLASS => {
                return Ok(Some((class, 0, Some(RetentionRow::default_rule(txn)?))));
            }
            None if !is_default => return Ok(Some((class, 0, None))),
            Some(_) | None => {}
        }
    }
    Ok(None)
}

/// Starts erasures of expired keys.
pub(crate) fn expire(txn: &mut Txn<'_>, at: LogPosition, command: &Expire) -> Result<Answer, Fault> {
    let Some(now) = advance_time(txn, &command.clocks)? else {
        return Ok(Err(Rejection::TooFewClocks));
    };
    for key in &command.keys {
        if let Some((tenant, class)) = expired_key_class(txn, key, now)? {
            let request = RequestErasure {
                id: key.id,
                target: key.target,
                tenant,
                requester: RequesterMac::default(),
                two_people: false,
                reason: REASON_RETENTION,
                urgent: false,
                hold_s: 0,
                same_name_keys: Vec::new(),
                nonce: None,
                time: now,
            };
            // It is just as good if another erasure has already fenced the key.
            let rule = retention(txn, &tenant, class)?.map(|(_, row)| row.leaf);
            let _fenced_or_taken = fence::request_by_rule(txn, at, &request, rule)?;
        }
    }
    Ok(Ok(Reply::Done))
}

/// Replaces the stored time with that of the majority's clocks, even if it is earlier.
pub(crate) fn confirm_time(txn: &mut Txn<'_>, command: &ConfirmTime) -> Result<Answer, Fault> {
    if !Capability::ConfirmedTime.is_enabled(txn)? {
        return Ok(Err(Rejection::WrongVersion));
    }
    if command.after != time_confirmations(txn)? {
        return Ok(Err(Rejection::WrongAttempt));
    }
    let Some(now) = passed(txn, &command.clocks)? else {
        return Ok(Err(Rejection::TooFewClocks));
    };
    txn.put(passed_key(), now.0.to_be_bytes().to_vec());
    let confirmations = command.after.saturating_add(1);
    txn.put(confirmations_key(), confirmations.to_be_bytes().to_vec());
    Ok(Ok(Reply::Done))
}

/// Returns the latest time that a majority of the admitted nodes' clocks have reached, and stores it if it is
/// newer.
fn advance_time(txn: &mut Txn<'_>, clocks: &[(NodeId, TimeMs)]) -> Result<Option<TimeMs>, Fault> {
    let now = passed(txn, clocks)?;
    if let Some(now) = now
        && newest_time(txn)? < now
    {
        txn.put(passed_key(), now.0.to_be_bytes().to_vec());
    }
    Ok(now)
}

fn passed(txn: &Txn<'_>, clocks: &[(NodeId, TimeMs)]) -> Result<Option<TimeMs>, Fault> {
    let admitted = admitted(txn)?;
    // If a node is listed twice, its first reading counts.
    let clock_of = |node: &NodeId| clocks.iter().find(|(id, _)| id == node);
    let times = admitted.iter().filter_map(clock_of).map(|(_, time)| *time);
    Ok(time_passed(times.collect(), admitted.len()))
}

/// Returns the tenant and class of a key if it is active and has expired.
fn expired_key_class(
    txn: &Txn<'_>,
    key: &KeyToExpire,
    now: TimeMs,
) -> Result<Option<(Kid, RetentionClass)>, Fault> {
    let row = key_state(txn, &key.target)?.filter(|row| row.state == KeyState::Active);
    let Some(row) = row else { return Ok(None) };
    let Some(tenant) = tenant_of(txn, &row)? else {
        return Ok(None);
    };
    let end = match (row.bucket, key.closed) {
        (Some(bucket), None) => {
            let end = retention_periods(txn, &tenant, bucket.class, now)?.end_of_day(bucket.day);
            Some((end, bucket.class))
        }
        (None, Some((class, closed))) if row.kind == KeyKind::Conv.tag() => {
            let end = retention_periods(txn, &tenant, class, now)?.end_of_closed(closed);
            end.map(|end| (end, class))
        }
        _ => None,
    };
    Ok(end
        .filter(|(end, _)| *end <= now)
        .map(|(_, class)| (tenant, class)))
}

/// Returns a key's topmost ancestor.
fn tenant_of(txn: &Txn<'_>, row: &KeyStateRow) -> Result<Option<Kid>, Fault> {
    let mut top = None;
    let mut next = row.parent;
    // The hierarchy is tenant, subject, conversation.
    for _ in 0..lookup::DEPTH {
        let Some(kid) = next else { break };
        (top, next) = (Some(kid), key_state(txn, &kid)?.and_then(|row| row.parent));
    }
    Ok(top)
}
