//! State transitions for custody: root grants, holders, node keys, rotation and the seal.

pub(crate) mod grant;
pub(crate) mod holder;
pub(crate) mod node_keys;
pub(crate) mod rotation;
pub(crate) mod seal;
pub(crate) mod share_keys;
