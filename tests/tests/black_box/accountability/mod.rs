//! Recipients, the access ledger, breaches and reports, on three nodes.

mod breaches;
mod gaps;
mod ledger;
mod relay;
mod reports;
mod shutdown;
