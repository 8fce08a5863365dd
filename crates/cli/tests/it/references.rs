//! Every command that takes a subject reference warns about a confusable spelling, without printing it.

use std::process::Command;

use serde_json::{Value, json};

/// Returns the lines with warnings. The command fails after them, because it has no cluster.
fn warnings(line: &str, reference: &str) -> Vec<String> {
    let dir = tempfile::tempdir().unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_eunoe"))
        .current_dir(dir.path())
        .args(["--tenant", "acme", "--context", "missing.toml"])
        .args(line.split(' '))
        .arg(reference)
        .output()
        .unwrap();
    let errors = String::from_utf8(output.stderr).unwrap();
    assert!(output.stdout.is_empty() && !errors.contains("imke"), "{errors}");
    let lines = errors.lines().filter(|line| line.contains("warning"));
    lines.map(str::to_owned).collect()
}

#[test]
fn every_command_warns_about_a_confusable_reference() {
    for (line, field) in [
        ("append --ref r --from visitor --text x --author", "--author"),
        ("attach put file --ref r --from visitor --author", "--author"),
        ("conversation create --visitor", "--visitor"),
        ("conversation create --visitor v --agent", "--agent"),
        ("conversation create --visitor v --bot", "--bot"),
        ("conversation list --subject", "--subject"),
        ("subject erase", "subject"),
        ("dev token --role subject --subject", "--subject"),
    ] {
        let expected = format!("eunoe: warning: {field}: starts or ends with white space");
        assert_eq!(warnings(line, "imke "), [expected], "{line}");
        assert!(warnings(line, "imke").is_empty(), "{line}");
    }
}

#[test]
fn two_spellings_in_one_command_give_a_warning_in_json() {
    let lines = warnings(
        "--output json conversation create --visitor imke --visitor",
        "IMKE",
    );
    let message = "differs from an earlier reference only in case or invisibly";
    assert_eq!(
        serde_json::from_str::<Value>(&lines.concat()).unwrap(),
        json!({"warning": {"field": "--visitor", "message": message}})
    );
}
