//! Tests of the control state machine.

mod audit_events;
mod backup_rule;
mod backups;
mod custody;
pub(crate) mod erasure;
pub(crate) mod generate;
pub(crate) mod group;
mod key_creation;
mod ledger_gaps;
mod log_keys;
mod malformed;
mod membership;
mod properties;
pub(crate) mod replicas;
mod residency;
mod retention;
pub(crate) mod rights;
mod time;
mod transparency;
mod vault_copies;
mod version_19;
