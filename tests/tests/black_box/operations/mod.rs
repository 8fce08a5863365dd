//! Installation, lifecycle, telemetry, upgrades and vaults.

mod install;
mod lifecycle;
mod telemetry;
pub(crate) mod upgrade;
mod vaults;
