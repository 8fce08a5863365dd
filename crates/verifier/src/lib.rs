//! The verdicts on receipts and residency reports: reads the files as people save them, has `eunoe-evidence`
//! verify them, and words the result.
//!
//! `eunoe verify` calls this crate directly, and the console runs it in the browser as WebAssembly, so both
//! give the same verdict. After a change, rebuild the console's copy with `scripts/web/verifier.sh`.

pub mod annex;
pub mod cosigners;
#[cfg(target_arch = "wasm32")]
mod exports;
pub mod receipt;
pub mod residency;
pub mod saved;
mod statement;
mod submission;
pub mod text;
mod unproved;

pub use submission::{FILE_BYTES_MAX, Submission};
pub use unproved::Unproved;
