//! `eunoed`: the I/O shell around [`eunoe_node`]. It provides the gRPC services, TLS, the peer transport,
//! disks, telemetry export, start-up and restore, and publishes the transparency log.
//!
//! This is a library so that the binary stays small and tests can start a node in-process.

pub mod admin;
pub mod audit_trail;
mod data_files;
mod descriptors;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
pub mod grpc;
pub mod json;
pub mod oidc;
pub mod peer;
pub mod process;
pub mod reload;
pub mod restore;
pub mod revocation;
pub mod runtime;
pub mod serve;
pub mod telemetry;
pub mod tls;
mod transparency;
mod web;
