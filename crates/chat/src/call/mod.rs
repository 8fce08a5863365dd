//! What all client calls share: the node's groups and keys, and the limits on callers.

pub mod caller;
mod context;
pub mod keyed;
pub mod moves;
pub mod permits;
mod quota;
mod random_id;
pub mod requester;
pub mod rows;
mod tenants;

pub use context::CallContext;
pub use random_id::random_id;
pub mod cluster_tag;
