//! The witness's client and state store.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

mod ask;
mod keeper;
