//! The public gRPC services. They validate and convert requests and responses, and contain none of the
//! store's logic.

mod abort;
mod accountability;
mod api;
mod append;
mod audit;
mod auth;
mod backups;
mod chat;
mod cluster;
mod convert;
mod desk;
mod dispatch;
mod erasure;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod gate;
mod input;
mod link;
mod methods;
mod own;
mod policy;
mod reflection;
mod response;
mod rights;
mod service;
mod status;
mod tails;
mod transfers;

pub use accountability::Accountability;
pub(crate) use api::Api;
pub use audit::Audits;
pub use chat::Chat;
pub use cluster::{Cluster, ClusterContext};
pub use desk::Desk;
pub use erasure::Erasures;
pub use gate::{Gate, Gated, Roles};
pub use methods::{audit_of, roles};
pub(crate) use methods::{method_names, services};
pub use policy::Policies;
pub(crate) use reflection::reflection;
pub(crate) use response::past_deadline;
pub use rights::Rights;
pub(crate) use status::LEADER;
pub use status::to_status;
