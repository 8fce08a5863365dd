//! State transitions of the `membership` capability.

pub(crate) mod approval;
pub(crate) mod lifecycle;
pub(crate) mod recovery;
