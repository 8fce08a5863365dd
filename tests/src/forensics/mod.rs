//! Determines what a copy of a node's files reveals. It collects every encrypted page and row that was ever
//! written there and decrypts what the given roots allow, trying each generation with each key found.

mod files;

pub use files::{Key, NodeCopy, copy_dir, envelopes, roots};
