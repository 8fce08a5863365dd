//! The failure of a verification.

use std::fmt::Display;

/// Why evidence is not valid.
#[derive(Debug, thiserror::Error)]
#[error("{clause}: {problem}")]
pub struct Unproved {
    /// The check that failed.
    pub clause: &'static str,
    /// Why it failed.
    pub problem: String,
}

impl Unproved {
    pub(crate) fn new(clause: &'static str, problem: impl Display) -> Self {
        let problem = problem.to_string();
        Self { clause, problem }
    }
}
