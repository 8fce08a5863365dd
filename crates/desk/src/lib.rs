//! What a support desk needs: an inbox, assignment, labels, read markers and search (docs/design/desk.md).

pub mod activities;
pub mod changes;
mod details;
pub mod entry;
mod feed;
mod follower;
pub mod inbox;
mod index;
pub mod latest;
mod polls;
mod position;
pub mod report;
mod round;
mod rounds;
mod scans;
pub mod search;
pub mod search_index;
mod service;
pub mod services;
pub mod stale_details;
mod summaries;
mod title;
mod turns;
pub mod watch;
mod watch_changes;

pub use service::DeskService;
