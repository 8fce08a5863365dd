//! `scripts/test/capabilities.sh`, which selects the scripted tests of `make check`.

use std::process::Command;

use eunoe_tests::workspace_root;

#[test]
fn a_file_selects_the_scripted_tests_of_its_capability() {
    let all = "accountability chat desk erasure faults links rights round_trips";
    for (file, expected) in [
        ("crates/desk/src/title.rs", "desk"),
        ("crates/rights/src/erasure/request.rs", "erasure rights"),
        ("crates/server/src/grpc/accountability.rs", "accountability"),
        ("proto/eunoe/rights/v1/case.proto", "rights"),
        ("tests/tests/scripted/rights/consent.rs", "rights"),
        ("crates/chat/src/gate/resolver.rs", all),
        ("tests/tests/common/desk.rs", all),
        ("tests/sim/README.md", ""),
        ("tests/tests/black_box/desk/ticket.rs", ""),
    ] {
        assert!(workspace_root().join(file).exists(), "{file} has moved");
        let mut script = Command::new(workspace_root().join("scripts/test/capabilities.sh"));
        let output = script.arg(file).output().expect("run the script");
        assert!(output.status.success(), "{output:?}");
        let printed = String::from_utf8_lossy(&output.stdout);
        assert_eq!(Vec::from_iter(printed.lines()).join(" "), expected, "{file}");
    }
}
