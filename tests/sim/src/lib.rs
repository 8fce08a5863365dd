//! A deterministic single-threaded cluster simulator, and a checker for its behaviour.
//!
//! [`history`] holds what clients observed, as recorded by the code that runs them. [`oracle`] checks a
//! history against the API's guarantees, without knowing how they are implemented.
#![forbid(unsafe_code)]

pub mod history;
pub mod oracle;
pub mod world;

/// The allocator of `eunoed`. Simulated nodes allocate as often as real ones, and the C library's is slower.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
