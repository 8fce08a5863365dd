//! State transitions of the `erasure` capability.

pub(crate) mod cancel;
pub(crate) mod epoch;
pub(crate) mod fence;
pub(crate) mod full_rekey;
pub(crate) mod purge;
