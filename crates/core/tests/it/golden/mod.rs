//! Golden bytes of everything that the state machines store or replicate. Changing an encoding fails these
//! tests. Such a change needs a new format version and a decoder for the old one; updating the golden table
//! is never enough.

mod addresses;
mod admission;
mod audit_events;
mod backup_rule;
mod brake;
mod control_commands;
mod control_rows;
pub(crate) mod data_commands;
mod data_rows;
mod deferral;
mod desk;
mod egress;
mod leaders;
mod ledger_gaps;
mod purge_rounds;
mod removal;
mod replicas;
mod replies;
mod residency;
mod retention;
mod revocation;
mod rights;
mod splits;
mod tls_key;
mod vault_copies;
mod visibility;
