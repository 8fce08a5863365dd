//! Erasure: fences, cancellation, re-keys and purges.

pub(crate) mod apply;
pub(crate) mod brake;
pub(crate) mod command;
pub(crate) mod deferral;
pub(crate) mod epoch_command;
pub(crate) mod full_rekey;
pub(crate) mod lookup;
pub(crate) mod purge;
pub(crate) mod query;
pub(crate) mod row;
