//! Code shared by the repository checks and the black-box tests. The tests themselves are in `tests/`.

pub mod chats;
pub mod collector;
pub mod dependency_rules;
pub mod disk;
pub mod exposition;
pub mod forensics;
pub mod packages;
pub mod random;
pub mod scan;
pub mod sources;

/// The cluster harness, and the part of it that only tests need.
pub mod cluster {
    pub mod keys;

    pub use eunoe_harness::cluster::*;
}

use std::path::PathBuf;

pub use eunoe_harness::wait;

/// The root of the workspace.
///
/// # Panics
///
/// If this package was moved out of the workspace's root.
pub fn workspace_root() -> PathBuf {
    let tests = PathBuf::from(env!("CARGO_MANIFEST_DIR"));
    tests
        .parent()
        .expect("the package is in the workspace")
        .to_owned()
}
