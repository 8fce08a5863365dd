//! This node's signing keys, and the last checkpoint that it cosigned.

pub mod attester;
pub mod cosigned;
