//! Retention: tenants' rules and the expiry of keys.
//!
//! No single clock decides that a time has passed. A command carries the clock readings of several nodes, and
//! a time has passed when a majority of the admitted nodes have reached it. So one fast clock cannot expire
//! data early, and one slow clock cannot delay expiry for long.

pub(crate) mod apply;
mod command;
mod confirmation;
pub(crate) mod query;
mod row;

pub use command::{Expire, KeyToExpire, PutRetention};
pub use confirmation::{ConfirmTime, time_confirmations};
pub(super) use query::bucket_of;
pub use query::{
    BucketKey, buckets, is_day_expired, newest_time, next_bucket_class, retention, retention_class,
    retention_periods, retentions,
};
pub use row::{DEFAULT_CLASS, RetentionRow};
pub(super) use row::{bucket_key, passed_of};
