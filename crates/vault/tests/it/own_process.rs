//! Runs a test in a child process, when it needs an environment or a view of the file system that the main
//! test process must not have.

use std::process::Command;

/// Runs `test` again through `command`, with this binary's path appended, and panics if it fails. The caller
/// sets an environment variable in `command` to detect that it is in the child.
pub(crate) fn run_again(test: &str, mut command: Command) {
    let output = command
        .arg(std::env::current_exe().expect("this program"))
        .args(["--exact", test, "--nocapture"])
        .output()
        .expect("runs");
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{stdout}\n{stderr}");
    assert!(stdout.contains("1 passed"), "no test is named {test}: {stdout}");
}
