//! The live chat on Eunoe and on PostgreSQL.

mod agents;
pub(crate) mod backups;
pub(crate) mod cities;
mod comparison;
mod competition;
mod eunoe;
mod groups;
pub(crate) mod overload;
mod postgres;
mod postgres_batches;
mod postgres_wal;
pub(crate) mod purge;
pub(crate) mod quick;
pub(crate) mod scale;
mod subscribers;
mod table;
mod work;

pub(crate) use comparison::{Comparison, LIGHT_RATES, run, with_own_connections};
pub(crate) use eunoe::Population;
pub(crate) use groups::{GroupCosts, group_costs};
pub(crate) use subscribers::Subscribers;
pub(crate) use table::cell;
