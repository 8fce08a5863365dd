//! Recipients, the access ledger, breaches and reports, on three nodes.

mod breaches;
mod ledger;
mod outbox;
mod page_tokens;
mod relay;
mod reports;
mod shop;
mod shutdown;
