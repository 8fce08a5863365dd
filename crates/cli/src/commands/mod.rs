//! The commands, with one module for each top-level command or group of related commands.

pub(crate) mod accountability;
pub(crate) mod audit;
pub(crate) mod chat;
pub(crate) mod cluster;
mod coverage;
pub(crate) mod dev;
pub(crate) mod erasure;
pub(crate) mod export;
pub(crate) mod kubernetes;
pub(crate) mod residency;
pub(crate) mod retention;
pub(crate) mod rights;
pub(crate) mod setup;
pub(crate) mod tenant;
pub(crate) mod tenant_export;
pub(crate) mod tenant_move;
pub(crate) mod verify;
pub(crate) mod witness;
