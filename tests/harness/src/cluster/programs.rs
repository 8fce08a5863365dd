//! Paths of the programs under test.

use std::path::PathBuf;

/// The `eunoe` of the build that this test belongs to. `eunoed` is in the same directory. The environment
/// variable `EUNOE_TEST_PROGRAMS` overrides the directory.
///
/// # Panics
///
/// If it was not built: `make test` builds both before it runs tests.
pub fn eunoe() -> PathBuf {
    program("eunoe")
}

/// `eunoed` of the same build.
///
/// # Panics
///
/// If it was not built.
pub fn eunoed() -> PathBuf {
    program("eunoed")
}

/// The program that serves test disks, which is built with the tests.
///
/// # Panics
///
/// If it was not built.
pub fn disk() -> PathBuf {
    require_file(build_dir().join("eunoe-test-disk"))
}

/// The directory of the programs under test.
///
/// # Panics
///
/// If this test does not run from a build directory.
pub fn dir() -> PathBuf {
    match std::env::var_os("EUNOE_TEST_PROGRAMS") {
        Some(dir) => PathBuf::from(dir),
        None => build_dir(),
    }
}

/// The build directory that this test belongs to.
///
/// # Panics
///
/// If this test does not run from a build directory.
pub fn build_dir() -> PathBuf {
    let test = std::env::current_exe().expect("get the path of the test executable");
    // How deep Cargo puts a test is not stable. Its lock file is next to the programs.
    test.ancestors()
        .find(|dir| dir.join(".cargo-lock").is_file())
        .expect("the test is in a build directory")
        .to_owned()
}

fn program(name: &str) -> PathBuf {
    require_file(dir().join(name))
}

pub(super) fn require_file(path: PathBuf) -> PathBuf {
    assert!(
        path.is_file(),
        "there is no {}: run the tests with `make test`",
        path.display()
    );
    path
}
