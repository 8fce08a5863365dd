//! What a support desk needs: an inbox, assignment, labels, read markers and search (docs/design/desk.md).

pub mod activities;
pub mod changes;
mod details;
pub mod entry;
pub mod inbox;
mod index;
mod polls;
mod scans;
pub mod search;
pub mod search_index;
mod service;
pub mod services;
pub mod stale_details;
mod summaries;
mod title;
pub mod watch;

pub use service::DeskService;
