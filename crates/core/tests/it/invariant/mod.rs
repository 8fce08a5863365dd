//! Invariant tests: every command history preserves them, and each invariant detects exactly its own
//! violations.

mod properties;
mod violations;
