//! Conformance suites for every storage engine. The same suites run against the production engines and the
//! in-memory ones.
//!
//! A suite panics at the first violated guarantee. It needs only a harness that opens an engine in a location
//! that the harness owns, and reopens it as after a clean shutdown. The fault suites need a harness that can
//! also inject crashes and disk faults.

mod faults;
mod log;
mod model;
mod state;

pub use faults::{LogFaults, StateFaults, log_fault_suite, state_fault_suite};
pub use log::{LogHarness, log_suite};
pub use model::{LogStep, check_log_steps};
pub use state::{StateHarness, state_suite};
