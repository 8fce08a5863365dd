//! Personal data breaches (docs/design/accountability.md#breaches).

pub mod deadline;
mod drafts;
mod extent;
mod ledger_rows;
mod register;
mod report;
mod tally;
