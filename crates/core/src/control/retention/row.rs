//! Retention rows: tenants' rules and existing buckets.

use eunoe_types::{Bucket, DecodeError, Fault, Kid, RetentionClass, RetentionPeriods, TimeMs, limits};

use crate::encoding::{Checked, row};
use crate::{Capability, StateView, table};

/// The name of the class for conversations that specify none.
pub const DEFAULT_CLASS: &str = "default";

/// One version of a retention class's rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RetentionRow {
    /// The class name, chosen by the tenant.
    pub name: String,
    /// The retention periods.
    pub periods: RetentionPeriods,
    /// The periods before this version. The longer of the two applies for one more day: expiry is permanent,
    /// so the tenant needs time to correct a mistake.
    pub former: RetentionPeriods,
    /// When this version was set, by a majority of the nodes' clocks.
    pub time: TimeMs,
    /// Index of the transparency log leaf that records it.
    pub leaf: u64,
}

row! {
    RetentionRow {
        name: Checked(|name: &String| is_class_name(name)),
        periods,
        former,
        time,
        leaf,
    }
}

impl RetentionRow {
    /// Returns the rule that applies to a class for which none was set.
    pub fn default_rule(view: &dyn StateView) -> Result<Self, Fault> {
        let mut periods = RetentionPeriods::DEFAULT;
        if !Capability::DefaultExpiry.is_enabled(view)? {
            // Earlier cluster versions keep closed conversations indefinitely, and all replicas must expire
            // the same ones.
            periods.closed_days = None;
        }
        Ok(Self {
            name: DEFAULT_CLASS.to_owned(),
            periods,
            former: periods,
            time: TimeMs(0),
            leaf: 0,
        })
    }

    /// Returns the time from which only the new periods apply.
    pub fn in_force_from(&self) -> TimeMs {
        match self.periods.longest(self.former) == self.periods {
            true => self.time,
            false => self.time.after_days(1),
        }
    }

    /// Returns the periods that apply at `now`.
    pub fn periods_at(&self, now: TimeMs) -> RetentionPeriods {
        match now < self.in_force_from() {
            true => self.periods.longest(self.former),
            false => self.periods,
        }
    }

    /// Row key prefix of all versions of a class's rule.
    pub(in super::super) fn prefix(tenant: &Kid, class: RetentionClass) -> Vec<u8> {
        table::key(table::RETENTION, &[tenant.as_bytes(), &[class.0]])
    }

    pub(in super::super) fn key(tenant: &Kid, class: RetentionClass, version: u32) -> Vec<u8> {
        [&Self::prefix(tenant, class), &version.to_be_bytes()[..]].concat()
    }

    /// Extracts the version from a row key.
    pub(in super::super) fn version_of(key: &[u8]) -> Result<u32, DecodeError> {
        let version = key.last_chunk::<4>().ok_or(DecodeError::Truncated)?;
        Ok(u32::from_be_bytes(*version))
    }
}

/// Row key of a bucket, ordered by tenant, class and day. If a day's key was erased, the day may have a
/// second one.
pub(crate) fn bucket_key(tenant: &Kid, bucket: Bucket, kid: &Kid) -> Vec<u8> {
    [&bucket_prefix(tenant, bucket), &kid.as_bytes()[..]].concat()
}

/// Row key prefix of one day's buckets.
pub(crate) fn bucket_prefix(tenant: &Kid, bucket: Bucket) -> Vec<u8> {
    table::key(table::BUCKET, &[tenant.as_bytes(), &bucket.name()])
}

/// Row key of the latest time known to have passed.
pub(crate) fn passed_key() -> Vec<u8> {
    table::key(table::TIME_PASSED, &[])
}

pub(crate) fn passed_of(value: &[u8]) -> Result<TimeMs, DecodeError> {
    let time = value.try_into().map_err(|_| DecodeError::Truncated)?;
    Ok(TimeMs(u64::from_be_bytes(time)))
}

pub(super) fn is_class_name(name: &str) -> bool {
    (1..=limits::RETENTION_CLASS_BYTES_MAX).contains(&name.len())
}
