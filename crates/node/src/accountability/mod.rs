//! The controller's own duties: notifying recipients, the access ledger, breaches, documents and reports
//! (docs/design/accountability.md). Everything is stored as encrypted records.

pub mod breach;
mod documents;
mod keyed;
pub mod ledger;
mod recipients;
pub mod reports;
mod rows;
mod wording;
