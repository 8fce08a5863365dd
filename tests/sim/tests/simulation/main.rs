//! The oracle, and simulated clusters that it checks.

mod model;
mod oracle;
mod seeds;
