//! The live chat on Eunoe and on PostgreSQL.

pub(crate) mod backups;
pub(crate) mod cities;
mod comparison;
mod competition;
mod groups;
pub(crate) mod overload;
mod postgres;
mod postgres_batches;
mod postgres_wal;
pub(crate) mod purge;
pub(crate) mod quick;
pub(crate) mod scale;
mod table;
mod work;

pub(crate) use comparison::{Comparison, LIGHT_RATES, run, with_own_connections};
pub(crate) use groups::{GroupCosts, group_costs};
pub(crate) use table::cell;
