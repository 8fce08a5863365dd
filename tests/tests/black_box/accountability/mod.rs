//! Recipients, the access ledger, breaches and reports, on three nodes.

mod breach_totals;
mod breaches;
mod gaps;
mod ledger;
mod outbox;
mod page_tokens;
mod relay;
mod reports;
mod shop;
mod shutdown;
