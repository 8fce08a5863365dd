//! Legal holds. The control group stores them without names, so that they work without keys.

mod calls;
pub(crate) mod expired_days;
mod waiting;
