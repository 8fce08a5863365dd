//! The command line of `eunoed`.

use std::process::Command;

#[test]
fn the_former_name_of_release_share_selects_the_same_command() {
    let [former, current] = ["hand-over", "release-share"].map(|name| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_eunoed"));
        let output = command.args([name, "--help"]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    });
    assert!(current.contains("--to <FILE>"), "{current}");
    assert_eq!(former, current);
}
