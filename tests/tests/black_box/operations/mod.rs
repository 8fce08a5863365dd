//! Installation, lifecycle, telemetry, upgrades and vaults.

mod authority;
mod install;
pub(crate) mod key_servers;
mod lifecycle;
mod outages;
mod overload;
pub(crate) mod quota;
mod recommended;
mod reflection;
mod runbook;
mod scrub;
mod setup;
mod telemetry;
mod unix;
pub(crate) mod upgrade;
pub(crate) mod vaults;
