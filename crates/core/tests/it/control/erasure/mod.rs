//! Erasure requests, re-keys, cancellation and purges.

mod brake;
mod cancel;
mod exposure_model;
mod properties;
mod purge;
pub(crate) mod requests;
mod states;
