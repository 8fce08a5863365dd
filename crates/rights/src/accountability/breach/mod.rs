//! Personal data breaches (docs/design/accountability.md#breaches).

pub mod deadline;
mod drafts;
mod extent;
mod register;
mod report;
mod tally;
