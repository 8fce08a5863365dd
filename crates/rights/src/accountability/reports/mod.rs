//! The record of processing, the checks of a tenant, and the evidence pack.

mod checks;
pub mod finding;
mod measures;
mod pack;
mod record;
mod state;
