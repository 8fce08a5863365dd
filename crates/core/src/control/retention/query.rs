//! Queries on retention rules and on buckets in expiry order, and the check that a time has passed.

use eunoe_types::{Bucket, Day, DecodeError, Fault, Kid, RetentionClass, RetentionPeriods, TimeMs, limits};

use super::row::{DEFAULT_CLASS, RetentionRow, bucket_key, bucket_prefix, passed_key, passed_of};
use crate::control::scan::range;
use crate::state_view::decoded;
use crate::{Row, StateView, table};

/// The key of a bucket that is not erased.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BucketKey {
    /// The bucket's class and day.
    pub bucket: Bucket,
    /// The key's id.
    pub kid: Kid,
}

/// Returns the latest rule of a tenant's class with its version, or `None` if it has no rule.
pub fn retention(
    view: &dyn StateView,
    tenant: &Kid,
    class: RetentionClass,
) -> Result<Option<(u32, RetentionRow)>, Fault> {
    let prefix = RetentionRow::prefix(tenant, class);
    let newest = range(view, &prefix, &table::after_prefix(&prefix), true, 1)?.pop();
    let read = |(key, row): Row| Ok((RetentionRow::version_of(&key)?, RetentionRow::decode(&row)?));
    newest.map(read).transpose()
}

/// Returns the latest time that a majority of the nodes' clocks are known to have reached.
pub fn newest_time(view: &dyn StateView) -> Result<TimeMs, Fault> {
    Ok(decoded(view, &passed_key(), passed_of)?.unwrap_or_default())
}

/// Whether a tenant's bucket has expired as of [`newest_time`], even if its key still exists.
pub fn is_day_expired(view: &dyn StateView, tenant: &Kid, bucket: Bucket) -> Result<bool, Fault> {
    let now = newest_time(view)?;
    // The default message retention is the same in all cluster versions. This runs for every message, so it
    // avoids reading the version.
    let rule = retention(view, tenant, bucket.class)?;
    let periods = rule.map_or(RetentionPeriods::DEFAULT, |(_, rule)| rule.periods_at(now));
    Ok(periods.end_of_day(bucket.day) <= now)
}

/// Returns the retention periods of a class at `now`.
pub fn retention_periods(
    view: &dyn StateView,
    tenant: &Kid,
    class: RetentionClass,
    now: TimeMs,
) -> Result<RetentionPeriods, Fault> {
    let rule = match retention(view, tenant, class)? {
        Some((_, rule)) => rule,
        None => RetentionRow::default_rule(view)?,
    };
    Ok(rule.periods_at(now))
}

/// Returns all classes of a tenant with their rule versions, the default class first. Version 0 is the rule
/// that applies if none was set.
pub fn retentions(
    view: &dyn StateView,
    tenant: &Kid,
) -> Result<Vec<(RetentionClass, u32, RetentionRow)>, Fault> {
    let mut found = Vec::new();
    for class in (0..limits::RETENTION_CLASSES_MAX).map(RetentionClass) {
        match retention(view, tenant, class)? {
            Some((version, row)) => found.push((class, version, row)),
            None if class == RetentionClass::default() => {
                found.push((class, 0, RetentionRow::default_rule(view)?));
            }
            // Class numbers have no gaps.
            None => break,
        }
    }
    Ok(found)
}

/// Returns the class with this name.
pub fn retention_class(
    view: &dyn StateView,
    tenant: &Kid,
    name: &str,
) -> Result<Option<RetentionClass>, Fault> {
    if name == DEFAULT_CLASS {
        return Ok(Some(RetentionClass::default()));
    }
    let found = retentions(view, tenant)?.into_iter();
    Ok(found
        .into_iter()
        .find(|(_, _, row)| row.name == name)
        .map(|(class, ..)| class))
}

/// Returns the next tenant and class after `after` that has buckets.
pub fn next_bucket_class(
    view: &dyn StateView,
    after: Option<(Kid, RetentionClass)>,
) -> Result<Option<(Kid, RetentionClass)>, Fault> {
    let from = after.map_or_else(
        || vec![table::BUCKET],
        |(tenant, class)| table::after_prefix(&table::key(table::BUCKET, &[tenant.as_bytes(), &[class.0]])),
    );
    let next = range(view, &from, &table::after_prefix(&[table::BUCKET]), false, 1)?.pop();
    next.map(|(key, _)| {
        let (tenant, key) = bucket_of(&key)?;
        Ok((tenant, key.bucket.class))
    })
    .transpose()
}

/// Returns the buckets of a tenant's class in day order, starting after `after`.
pub fn buckets(
    view: &dyn StateView,
    tenant: Kid,
    class: RetentionClass,
    after: Option<&BucketKey>,
    rows_max: usize,
) -> Result<Vec<BucketKey>, Fault> {
    let first = Bucket { class, day: Day(0) };
    let from = after.map_or_else(
        || bucket_prefix(&tenant, first),
        |last| [&bucket_key(&tenant, last.bucket, &last.kid)[..], &[0]].concat(),
    );
    let to = table::after_prefix(&table::key(table::BUCKET, &[tenant.as_bytes(), &[class.0]]));
    let found = range(view, &from, &to, false, rows_max)?;
    found.iter().map(|(key, _)| Ok(bucket_of(key)?.1)).collect()
}

/// Parses a row key of the bucket table.
pub(crate) fn bucket_of(key: &[u8]) -> Result<(Kid, BucketKey), DecodeError> {
    let mut d = eunoe_types::Decoder::new(key.get(1..).unwrap_or_default());
    let tenant = Kid(d.array()?);
    let bucket = Bucket {
        class: RetentionClass(d.u8()?),
        day: Day(u32::from_be_bytes(d.array()?)),
    };
    let kid = Kid(d.array()?);
    d.finish()?;
    Ok((tenant, BucketKey { bucket, kid }))
}

/// Returns the latest time that a majority of `nodes` nodes have reached, given the known readings.
pub fn time_passed(mut clocks: Vec<TimeMs>, nodes: usize) -> Option<TimeMs> {
    clocks.sort_unstable_by(|one, other| other.cmp(one));
    clocks.get(nodes / 2).copied()
}
