//! Erasure requests, re-keys, cancellation and purges.

mod brake;
mod cancel;
pub(crate) mod deferral;
mod exposure_model;
mod properties;
mod purge;
pub(crate) mod requests;
mod states;
