//! `apply` of retention: a tenant's rules, and the end of keys whose time is over.
//!
//! Nobody's clock decides alone that a time has passed: a command brings what the clocks of several nodes say, and what more
//! than half of the admitted nodes say has passed. A clock that is ahead ends nothing early by that, one that is behind keeps
//! nothing for long.

pub(crate) mod apply;
mod command;
pub(crate) mod query;
mod row;

pub use command::{Expire, Expired, PutRetention};
pub(super) use query::bucket_of;
pub use query::{
    BucketKey, buckets, is_day_over, newest_time, next_bucket_class, retention, retention_class,
    retention_periods, retentions,
};
pub use row::{DEFAULT_CLASS, RetentionRow};
pub(super) use row::{bucket_key, passed_of};
