//! What all client calls share: the node's groups and keys, and the limits on callers.

pub mod caller;
mod context;
pub(crate) mod keyed;
pub(crate) mod permits;
mod quota;
mod random_id;
pub mod requester;
pub(crate) mod rows;
mod tenants;

pub(crate) use context::CallContext;
pub(crate) use random_id::random_id;
