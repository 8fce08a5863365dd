//! Memory that holds secrets: wiped when freed, never printed, compared in constant time.

mod arena;
#[cfg(feature = "key-observer")]
pub(crate) mod observer;
mod secret_bytes;
mod secret_key;
mod stack;

pub use arena::{ArenaError, KeyArena, LockedKey, Locking};
pub use secret_bytes::SecretBytes;
pub use secret_key::SecretKey;
pub use stack::wiped_after;
