//! The inbox, notes, searches and summaries of the support desk.

mod access;
mod changes;
mod history;
mod inbox;
mod search;
mod summaries;
mod watch;
