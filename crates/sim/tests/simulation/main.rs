//! The oracle, and simulated clusters that it checks.

mod oracle;
mod seeds;
