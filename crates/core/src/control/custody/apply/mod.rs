//! State transitions of the `custody` capability.

pub(crate) mod grant;
pub(crate) mod holder;
pub(crate) mod node_keys;
pub(crate) mod rotation;
pub(crate) mod seal;
