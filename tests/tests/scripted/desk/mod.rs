//! The inbox, notes, searches and summaries of the support desk.

mod access;
mod history;
mod inbox;
mod search;
mod summaries;
