//! Server and client for C2SP tlog-witness over HTTP: [`WitnessStore`] and [`serve`] run a witness, and
//! [`WitnessClient`] calls one. `eunoe-evidence` defines the messages and decides what is cosigned; this
//! crate provides the witness's storage, clock and connections.
#![forbid(unsafe_code)]

mod client;
mod server;
mod store;

pub use client::{ClientError, CosignRequestError, Cosignature, WitnessClient, WitnessUrl, WitnessUrlError};
pub use server::{BoundedListener, ServeError, serve};
pub use store::{Fork, LOG_KEYS_MAX, ORIGINS_MAX, Outcome, WitnessStore, WitnessStoreError};
