//! State transitions of the `keys` capability.

pub(crate) mod create;
pub(crate) mod pages;
