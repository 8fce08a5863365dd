//! Installation, lifecycle, telemetry, upgrades and vaults.

mod authority;
mod install;
mod key_servers;
mod lifecycle;
mod outages;
mod reflection;
mod setup;
mod telemetry;
pub(crate) mod upgrade;
mod vaults;
