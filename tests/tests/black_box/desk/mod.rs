//! The support desk and moving a tenant's history, on three nodes.

mod history;
mod search_index;
mod ticket;
mod watch;
