//! Runs the installation guide verbatim.

use std::path::Path;

use eunoe_tests::cluster::programs;
use tokio::process::Command;

#[tokio::test]
#[ignore = "for make test-all"]
async fn three_machines_are_installed_extended_and_upgraded_as_documented() {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/rehearse-install.sh");
    let output = Command::new(script)
        .arg(programs::dir())
        .kill_on_drop(true)
        .output()
        .await;
    let output = output.expect("run the script");
    let stdout = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{stdout}\n{errors}");
}
