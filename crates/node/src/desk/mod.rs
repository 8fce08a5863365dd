//! What a support desk needs: an inbox, assignment, labels, read markers and search (docs/design/desk.md).

pub mod changes;
mod details;
pub mod entry;
pub mod inbox;
mod index;
pub mod search;
pub mod watch;
