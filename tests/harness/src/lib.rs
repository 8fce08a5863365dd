//! Runs clusters of real `eunoed` processes for the black-box tests and the benchmarks.

pub mod cluster;
pub mod delay;
pub mod processes;
pub mod wait;
