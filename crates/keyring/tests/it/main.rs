//! Keyrings, re-keys, leases and shares. `../memory.rs` scans its own process, so it is a separate binary.

mod disclosure;
mod epochs;
mod fences;
mod keyring;
mod lease;
mod models;
mod returns;
mod search_index;
mod secrecy;
mod shares;
mod support;
mod verify;
