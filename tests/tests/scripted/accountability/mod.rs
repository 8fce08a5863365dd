//! Recipients, breaches and the listings of a DPO.

mod breach_totals;
mod outbox;
mod page_tokens;
