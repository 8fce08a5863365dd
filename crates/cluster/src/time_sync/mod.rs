//! Keeps the cluster's time current and confirms it through the control group (ADR 0017).

pub mod confirm;
pub mod keeper;
mod token_revocations;
