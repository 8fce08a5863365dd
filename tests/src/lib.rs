//! Code shared by the repository checks and the black-box tests. The tests themselves are in `tests/`.

pub mod chats;
pub mod cluster;
pub mod collector;
pub mod dependency_rules;
pub mod disk;
pub mod exposition;
pub mod forensics;
pub mod packages;
pub mod random;
pub mod scan;
pub mod sources;
pub mod wait;

use std::path::PathBuf;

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
