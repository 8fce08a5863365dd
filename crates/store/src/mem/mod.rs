//! In-memory implementations of both engines, for tests and the simulator. They use no threads, clock or
//! randomness, and can inject every kind of disk fault.
//!
//! Each engine tracks durable and pending writes separately, so that a crash can lose anything the contract
//! allows it to lose. Handles from before a crash are unusable: their calls fail and their completions never
//! run.

mod log;
mod state;

pub use log::MemLog;
pub use state::{MemState, MemStates, MemView};

#[cfg(test)]
#[path = "mem_test.rs"]
mod tests;
