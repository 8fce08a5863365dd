//! The public services: requests are checked and converted here, and answers converted back. No rule of the store
//! is in this module.

mod abort;
mod append;
mod audit;
mod auth;
mod backups;
mod chat;
mod cluster;
mod convert;
mod erasure;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod gate;
mod input;
mod policy;
mod removal;
mod response;
mod roots;
mod status;
mod transfers;

pub use audit::Audits;
pub use auth::roles;
pub use chat::Chat;
pub use cluster::{Cluster, Operator};
pub use erasure::Erasures;
pub use gate::{Gate, Gated, Roles};
pub use policy::Policies;
pub use status::to_status;
