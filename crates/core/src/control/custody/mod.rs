//! Custody of the root: its shares, their holders, node keys, attestations and the seal.

pub(crate) mod apply;
pub(crate) mod attestation;
pub(crate) mod destruction;
pub(crate) mod node_keys;
pub(crate) mod rotation;
pub(crate) mod row;
pub(crate) mod seal;
pub(crate) mod share_keys;
