//! What clients and operators do, and what they record in the history.

mod attachments;
pub(crate) mod clients;
pub(crate) mod desk;
mod edits;
pub(crate) mod erasures;
pub(crate) mod ledger;
mod names;
pub(crate) mod request;
mod retention;
pub(crate) mod rights;
pub(crate) mod search;
