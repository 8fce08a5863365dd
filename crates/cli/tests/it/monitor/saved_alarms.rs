//! The monitor recognises a saved alarm by its code and fields, or by the text that an earlier release saved.

use std::fs;

use eunoe_evidence::merkle::root_of;
use serde_json::{Value, json};

use super::{AuditorDir, Finished, assert_alarm, assert_no_alarm, grant_to_unadmitted_node, leaves, log};

fn save_alarms(auditor: &AuditorDir, alarms: &str) {
    let state = auditor.0.path().join("memory");
    fs::create_dir_all(&state).unwrap();
    fs::write(state.join("alarms"), alarms).unwrap();
}

/// Runs the monitor on a log with these entries, and returns its alarms.
fn alarms(auditor: &AuditorDir, entries: &[String]) -> Value {
    let Finished { code, text } = auditor.watch(entries, &["--output", "json"]);
    assert_eq!(code, Some(3), "{text}");
    let failure: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(failure["error"]["clause"], "alarm", "{text}");
    failure["error"]["alarms"].clone()
}

/// A log whose entries from index 3 on each raise an alarm.
fn log_with_alarms(count: usize) -> Vec<String> {
    [log(&[1, 2]), vec![grant_to_unadmitted_node(); count]].concat()
}

fn not_admitted(entry: u64) -> Value {
    let problem = "node 9 is given a root key or a share, but it is not admitted";
    let message = format!("entry {entry}: NODE_NOT_ADMITTED: {problem}");
    json!({"entry": entry, "code": "NODE_NOT_ADMITTED", "fields": {"node": "9"}, "message": message})
}

#[test]
fn an_alarm_is_matched_by_code_and_fields_whatever_its_text() {
    let auditor = AuditorDir::new();
    save_alarms(
        &auditor,
        r#"acknowledged {"entry":3,"code":"NODE_NOT_ADMITTED","fields":{"node":"9"},"message":"other"}
acknowledged {"entry":4,"code":"NODE_NOT_ADMITTED","fields":{"node":"8"},"message":"other"}
acknowledged {"entry":4,"code":"NODE_RETIRED","fields":{"node":"9"},"message":"other"}
"#,
    );
    assert_eq!(alarms(&auditor, &log_with_alarms(2)), json!([not_admitted(4)]));
}

#[test]
fn alarms_of_an_earlier_release_keep_their_status() {
    let auditor = AuditorDir::new();
    save_alarms(
        &auditor,
        "acknowledged entry 3: node 9 is given a root or a share and is not admitted\n\
         open entry 4: node 9 is given a root or a share and is not admitted\n\
         open entry 70: a second genesis\n\
         acknowledged entry 71: a second genesis\n",
    );
    let entries = log_with_alarms(3);
    let not_found_again = json!({"code": "EARLIER_RELEASE", "message": "entry 70: a second genesis"});
    let expected = json!([not_admitted(4), not_found_again, not_admitted(5)]);
    // The second run reads what the first one saved.
    for _ in 0..2 {
        assert_eq!(alarms(&auditor, &entries), expected);
    }
    assert_no_alarm(auditor.watch(&entries, &["--acknowledge"]));
    assert_eq!(auditor.read("memory/alarms").lines().count(), 5);
}

#[test]
fn a_fork_acknowledged_in_an_earlier_release_hides_no_other_fork() {
    let auditor = AuditorDir::new();
    assert_no_alarm(auditor.watch(&log(&[1, 2]), &[]));
    let forked = log(&[1, 3]);
    let [a, b, c, d, e, f, g, h, ..] = root_of(leaves(&forked));
    let root = u64::from_be_bytes([a, b, c, d, e, f, g, h]);
    let problem =
        "the first 3 entries are others than those of a checkpoint that was seen: the log is forked";
    let line = format!("acknowledged entry 2: {problem}; here their root begins with {root:016x}\n");
    save_alarms(&auditor, &line);
    for _ in 0..2 {
        assert_no_alarm(auditor.watch(&forked, &[]));
    }
    assert_alarm(auditor.watch(&log(&[1, 4]), &[]), "entry 2: LOG_FORKED: ");
}

#[test]
fn an_acknowledged_alarm_stays_so_if_an_earlier_release_stores_it_again() {
    let auditor = AuditorDir::new();
    save_alarms(
        &auditor,
        r#"acknowledged {"entry":3,"code":"NODE_NOT_ADMITTED","fields":{"node":"9"},"message":"other"}
open entry 3: node 9 is given a root or a share and is not admitted
"#,
    );
    assert_no_alarm(auditor.watch(&log_with_alarms(1), &[]));
    assert_eq!(auditor.read("memory/alarms").lines().count(), 1);
}

#[test]
fn a_damaged_alarm_is_an_error() {
    let auditor = AuditorDir::new();
    save_alarms(&auditor, "open {\"entry\":3}\n");
    let Finished { code, text } = auditor.watch(&log(&[1]), &[]);
    assert!(code == Some(1) && text.contains("line 1 is damaged"), "{text}");
}
