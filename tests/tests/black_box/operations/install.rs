//! Runs the installation guide and the restore verbatim, on emulated machines.

use std::path::Path;

use eunoe_tests::cluster::programs;
use tokio::process::Command;

async fn rehearse(script: &str) {
    let script = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../scripts")
        .join(script);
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

#[tokio::test]
#[ignore = "for make test-all"]
async fn three_machines_are_installed_extended_and_upgraded_as_documented() {
    rehearse("rehearse-install.sh").await;
}

#[tokio::test]
#[ignore = "for make test-all"]
async fn the_user_eunoe_restores_twice_onto_the_same_machines() {
    rehearse("rehearse-restore.sh").await;
}
