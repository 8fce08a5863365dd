//! Erasure requests, re-keys, cancellation and purges.

mod cancel;
mod properties;
mod purge;
mod reach;
pub(crate) mod requests;
mod states;
