//! What an import stores and reports when lines are changed, rejected or unusual.

use std::fs::File;
use std::path::Path;

use serde_json::{Value, json};

use super::{Cluster, chat};

fn lines(output: &[u8]) -> Vec<Value> {
    let text = std::str::from_utf8(output).unwrap();
    text.lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

fn conversation(texts: &[&str]) -> String {
    let turns: Vec<_> = texts
        .iter()
        .map(|text| json!({"from": "visitor", "text": text}))
        .collect();
    json!({"id": "g", "turns": turns}).to_string()
}

#[test]
fn a_changed_line_stores_nothing() {
    let cluster = Cluster::start();
    cluster.counts(&cluster.file(&conversation(&["a", "b", "c"])), &[]);
    cluster.store.append_directly("g", "other");
    for (texts, turn) in [
        (&["a", "c", "d", "e"][..], 2),
        (&["new", "a", "b", "c"][..], 1),
        (&["a", "x", "c", "d", "e"][..], 2),
    ] {
        let output = cluster.import(&cluster.file(&conversation(texts)), &[]);
        assert_eq!(output.status.code(), Some(1));
        let error = &lines(&output.stderr)[0]["error"];
        assert_eq!(error["reason"], "REQUEST_ID_REUSED");
        let expected = format!("line 1: turn {turn} differs from what was imported: error from the node");
        assert_eq!(error["message"], expected);
        assert_eq!(cluster.store.texts("g"), ["a", "b", "c", "other"]);
    }
    let grown = cluster.file(&conversation(&["a", "b", "c", "d", "e"]));
    assert_eq!(cluster.counts(&grown, &[]), [0, 2, 3, 0]);
    assert_eq!(cluster.store.texts("g"), ["a", "b", "c", "other", "d", "e"]);
}

#[test]
fn a_rejected_line_is_skipped_and_named() {
    let cluster = Cluster::start();
    cluster.store.refuse("c0 1");
    let text: String = (0..400).map(|n| chat(&format!("c{n}"), 5)).collect();
    let output = cluster.import(&cluster.file(&text), &["--skip-bad"]);
    assert!(output.status.success());
    let skipped = lines(&output.stderr);
    assert_eq!(skipped.len(), 1);
    assert_eq!(skipped[0]["skipped"]["message"], "line 1: error from the node");
    assert_eq!(lines(&output.stdout)[0]["skipped"], 1);
    cluster.store.assert_in_order(1_995);
}

#[test]
fn a_failed_import_reports_what_it_stored() {
    let cluster = Cluster::start();
    cluster.store.refuse("c0 1");
    let text: String = (0..400).map(|n| chat(&format!("c{n}"), 40)).collect();
    let output = cluster.import(&cluster.file(&text), &[]);
    assert_eq!(output.status.code(), Some(1));
    let summary = &lines(&output.stdout)[0];
    let count = |name: &str| usize::try_from(summary[name].as_u64().unwrap()).unwrap();
    cluster.store.assert_in_order(count("messages"));
    assert_eq!(count("messages"), (count("conversations") - 1) * 40);
}

#[test]
fn skipping_every_line_is_a_failure() {
    let cluster = Cluster::start();
    let output = cluster.import(&cluster.file("id;text\n1;hello\n"), &["--skip-bad"]);
    assert_eq!(output.status.code(), Some(1));
    let errors = lines(&output.stderr);
    assert_eq!(errors[0]["skipped"]["line"], 1);
    assert_eq!(errors[1]["skipped"]["line"], 2);
    assert_eq!(errors[2]["error"]["message"], "every line was skipped");
}

#[test]
fn a_dash_reads_standard_input() {
    let cluster = Cluster::start();
    let input = File::open(cluster.file(&chat("a", 3))).unwrap();
    let output = cluster
        .command("json", Path::new("-"))
        .stdin(input)
        .output()
        .unwrap();
    assert!(output.status.success());
    cluster.store.assert_in_order(3);
}

#[test]
fn unknown_keys_repairs_and_confusable_references_are_reported() {
    let cluster = Cluster::start();
    let file = cluster.file(concat!(
        r#"{"id":1,"visitor":"quill","channel":"web","turns":[{"from":"bot","text":"x\ud83d","mood":1}]}"#,
        "\n",
        r#"{"id":2,"visitor":"Quill","turns":[{"from":"visitor","text":"","mood":2}]}"#,
    ));
    let refused = cluster.import(&file, &["--ignore", "channel"]);
    assert_eq!(lines(&refused.stderr)[0]["error"]["field"], "turns[].mood");
    assert_eq!(cluster.store.conversations(), (0, 0));
    let ignore = ["--ignore", "channel,mood"];
    let summary = &lines(&cluster.import(&file, &ignore).stdout)[0];
    assert_eq!(summary["unknown_keys"], json!({"channel": 1, "turns[].mood": 2}));
    let warnings = summary["warnings"].as_array().unwrap().iter();
    let warnings: Value = warnings
        .map(|warning| json!([warning["field"], warning["lines"]]))
        .collect();
    assert_eq!(warnings, json!([["line", [1]], ["visitor", [2]]]));
    assert_eq!(cluster.store.texts("1"), ["x\u{fffd}"]);
    let output = cluster.command("text", &file).args(ignore).output().unwrap();
    let errors = String::from_utf8(output.stderr).unwrap();
    assert!(
        errors.contains("only in case") && !errors.contains("uill"),
        "{errors}"
    );
}

#[test]
fn chats_with_the_same_first_message_need_a_reference() {
    let cluster = Cluster::start();
    let import = |customer: &str, extra: &[&str]| {
        let text = format!("14/01/21, 09:00 - Shop: New lamps\n14/01/21, 09:30 - {customer}: One, please\n");
        cluster.import(
            &cluster.file(&text),
            &[&["--agent", "Shop", "--timezone", "UTC"], extra].concat(),
        )
    };
    assert!(import("Ida", &[]).status.success());
    assert!(String::from_utf8_lossy(&import("Lev", &[]).stderr).contains("set --ref"));
    assert!(import("Lev", &["--ref", "lev"]).status.success());
    assert_eq!(cluster.store.texts("lev"), ["New lamps", "One, please"]);
}
