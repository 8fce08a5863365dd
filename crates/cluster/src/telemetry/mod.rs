//! Records metrics and spans through one allow-list of attributes. The server exports them.

pub mod attribute;
pub mod metrics;
pub mod trace;
