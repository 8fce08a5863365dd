//! Checks of keys, files and state from outside the nodes.

pub(crate) mod ciphertext;
mod majorities;
pub(crate) mod roots;
pub(crate) mod states;
