//! State transitions for erasure: fences, cancellation, re-keys and purges.

pub(crate) mod brake;
pub(crate) mod cancel;
pub(crate) mod deferral;
pub(crate) mod drop_keys;
pub(crate) mod epoch;
pub(crate) mod fence;
pub(crate) mod full_rekey;
mod overlap;
pub(crate) mod purge;
