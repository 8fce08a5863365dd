//! Formats an erasure as JSON and as text. The JSON is a stable interface: fields may be added, but never
//! changed.

use eunoe_cli_common::encoding::hex;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::{insert_time, short};
use eunoe_cli_common::output::{self, Output, list};
use eunoe_client::erasure_types::{Erasure, ErasureGrade, ErasureState};
use eunoe_client::types::Timestamp;
use serde_json::{Map, Value, json};

/// Prints an erasure on one line.
pub fn print(output: Output, erasure: &Erasure) -> Result<(), Failure> {
    output::result(output, &erasure_json(erasure).into(), || erasure_text(erasure))
}

/// `REQUESTED`, `FENCED`, `REKEYED`, `DESTROYED`, `CANCELLING` or `CANCELLED`.
pub fn status(state: ErasureState) -> &'static str {
    short(state.as_str_name(), "ERASURE_STATE_")
}

/// Names what an erasure covers.
pub fn kind(erasure: &Erasure) -> &'static str {
    short(erasure.kind().as_str_name(), "ERASURE_KIND_")
}

/// Returns `EVIDENCE`, `THRESHOLD` or `FULL`, as in the receipt, or `None` before the erasure is DESTROYED.
pub fn grade(erasure: &Erasure) -> Option<&'static str> {
    let grade = erasure.grade();
    (grade != ErasureGrade::Unspecified).then(|| short(grade.as_str_name(), "ERASURE_GRADE_"))
}

/// The status of one stage of an erasure.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// The stage is complete.
    Done,
    /// The stage is still to come.
    Pending,
    /// The erasure was cancelled before this stage.
    Cancelled,
}

/// Returns the status of access, keys, roots and files. It claims nothing beyond what the state guarantees.
pub fn stages(erasure: &Erasure) -> [Stage; 4] {
    let state = erasure.state();
    let is_cancelled = matches!(state, ErasureState::Cancelling | ErasureState::Cancelled);
    let done = [
        state >= ErasureState::Fenced,
        state >= ErasureState::Rekeyed,
        state >= ErasureState::Destroyed,
        // Unreadable ciphertext is purged on its own schedule, independently of the other stages.
        erasure.purge_time.is_some(),
    ];
    done.map(|is_done| match is_done {
        _ if is_cancelled => Stage::Cancelled,
        true => Stage::Done,
        false => Stage::Pending,
    })
}

fn stages_json(erasure: &Erasure) -> Value {
    let [access, keys, roots, files] = stages(erasure).map(|stage| match stage {
        Stage::Done => "DONE",
        Stage::Pending => "PENDING",
        Stage::Cancelled => "CANCELLED",
    });
    json!([
        {"leg": "ACCESS", "state": access},
        {"leg": "KEYS", "state": keys},
        {"leg": "ROOTS", "state": roots},
        {"leg": "FILES", "state": files, "missing": erasure.unpurged_nodes},
    ])
}

/// Explains the messages that destroying the keys does not cover, if there are any.
pub fn redacted_text(erasure: &Erasure) -> Option<String> {
    let count = erasure.redacted_messages;
    (count > 0).then(|| {
        format!(
            "Messages redacted instead of destroyed: {count}. An earlier release stored them without the \
             person's key, so older backups keep them until their conversation is erased or they expire"
        )
    })
}

/// Formats everything that the cluster reports. The grade, epoch and times are omitted until they are set.
pub(crate) fn erasure_json(erasure: &Erasure) -> Map<String, Value> {
    let mut object = Map::new();
    let mut insert = |name: &str, value: Value| object.insert(name.to_owned(), value);
    insert("request", erasure.id.clone().into());
    insert("kind", kind(erasure).into());
    insert("status", status(erasure.state()).into());
    if let Some(grade) = grade(erasure) {
        insert("grade", grade.into());
    }
    let reason = short(erasure.reason().as_str_name(), "ERASURE_REASON_");
    insert("reason", reason.into());
    insert("legs", stages_json(erasure));
    insert("missing", erasure.missing_nodes.clone().into());
    insert("keys", erasure.keys.into());
    insert("keys_left", erasure.keys_left.into());
    if let Some(epoch) = erasure.epoch {
        insert("epoch", epoch.into());
    }
    insert("commitment", hex(&erasure.commitment).into());
    if erasure.braked {
        insert("braked", true.into());
    }
    if erasure.deferred {
        insert("deferred", true.into());
    }
    insert_time(&mut object, "requested_at_ms", erasure.request_time.as_ref());
    insert_time(&mut object, "fenced_at_ms", erasure.fence_time.as_ref());
    insert_time(&mut object, "hold_ends_at_ms", erasure.hold_end_time.as_ref());
    insert_time(&mut object, "cancelled_at_ms", erasure.cancel_time.as_ref());
    insert_time(&mut object, "rekeyed_at_ms", erasure.rekey_time.as_ref());
    insert_time(&mut object, "destroyed_at_ms", erasure.destroy_time.as_ref());
    insert_time(&mut object, "purged_at_ms", erasure.purge_time.as_ref());
    insert_redacted(&mut object, erasure);
    object
}

/// Inserts the number of messages that destroying the keys does not cover, unless it is 0.
pub fn insert_redacted(object: &mut Map<String, Value>, erasure: &Erasure) {
    if erasure.redacted_messages > 0 {
        object.insert("redacted_messages".to_owned(), erasure.redacted_messages.into());
    }
}

/// Formats an erasure as one line of text.
pub fn erasure_text(erasure: &Erasure) -> String {
    let since = match erasure.state() {
        ErasureState::Fenced => &erasure.fence_time,
        ErasureState::Rekeyed => &erasure.rekey_time,
        ErasureState::Destroyed => &erasure.destroy_time,
        ErasureState::Cancelling | ErasureState::Cancelled => &erasure.cancel_time,
        ErasureState::Requested | ErasureState::Unspecified => &erasure.request_time,
    };
    let since = since.as_ref().map(Timestamp::to_string).unwrap_or_default();
    let grade = grade(erasure)
        .map(|grade| format!(" ({grade})"))
        .unwrap_or_default();
    let held = match (erasure.state(), &erasure.hold_end_time) {
        (ErasureState::Fenced, Some(end)) if erasure.braked => {
            format!(", beyond the tenant's budget, so held until {end} unless a DPO releases it")
        }
        (ErasureState::Fenced, Some(end)) => format!(", held until {end}"),
        _ if erasure.deferred => ", deferred (see `eunoe hold deferred`)".to_owned(),
        _ => String::new(),
    };
    let missing = match erasure.missing_nodes.as_slice() {
        [] => String::new(),
        nodes => format!(", may still be held by nodes {}", list(nodes)),
    };
    let purged = match &erasure.purge_time {
        Some(time) => format!(", PURGED from all files {time} (except on removed nodes)"),
        None => String::new(),
    };
    let redacted = redacted_text(erasure).map(|text| format!(". {text}"));
    let redacted = redacted.unwrap_or_default();
    format!(
        "{}  {}  {}{grade}  {since}  {} of {} keys left{held}{missing}{purged}{redacted}",
        erasure.id,
        kind(erasure),
        status(erasure.state()),
        erasure.keys_left,
        erasure.keys,
    )
}

#[cfg(test)]
mod tests {
    use eunoe_client::erasure_types::{ErasureKind, ErasureReason};

    use super::*;

    fn erasure(state: ErasureState) -> Erasure {
        let at = |seconds| Some(Timestamp { seconds, nanos: 0 });
        let mut erasure = Erasure {
            id: "0e".repeat(16),
            kind: ErasureKind::Subject.into(),
            state: state.into(),
            reason: ErasureReason::SubjectRequest.into(),
            request_time: at(1),
            keys: 5,
            keys_left: 5,
            commitment: vec![0xc0; 2].into(),
            ..Default::default()
        };
        if state >= ErasureState::Fenced {
            erasure.fence_time = at(2);
        }
        if state >= ErasureState::Rekeyed {
            erasure.rekey_time = at(3);
            erasure.epoch = Some(7);
            erasure.keys_left = 0;
            erasure.missing_nodes = vec![2, 3];
        }
        if state >= ErasureState::Destroyed {
            erasure.destroy_time = at(4);
            erasure.missing_nodes = vec![3];
            erasure.unpurged_nodes = vec![3];
            erasure.set_grade(ErasureGrade::Threshold);
        }
        erasure
    }

    fn json_of(state: ErasureState) -> String {
        Value::from(erasure_json(&erasure(state))).to_string()
    }

    #[test]
    fn json_reports_only_completed_stages_as_done() {
        assert_eq!(
            json_of(ErasureState::Requested),
            r#"{"commitment":"c0c0","keys":5,"keys_left":5,"kind":"SUBJECT","legs":[{"leg":"ACCESS","state":"PENDING"},{"leg":"KEYS","state":"PENDING"},{"leg":"ROOTS","state":"PENDING"},{"leg":"FILES","missing":[],"state":"PENDING"}],"missing":[],"reason":"SUBJECT_REQUEST","request":"0e0e0e0e0e0e0e0e0e0e0e0e0e0e0e0e","requested_at_ms":1000,"status":"REQUESTED"}"#
        );
        assert_eq!(
            json_of(ErasureState::Destroyed),
            r#"{"commitment":"c0c0","destroyed_at_ms":4000,"epoch":7,"fenced_at_ms":2000,"grade":"THRESHOLD","keys":5,"keys_left":0,"kind":"SUBJECT","legs":[{"leg":"ACCESS","state":"DONE"},{"leg":"KEYS","state":"DONE"},{"leg":"ROOTS","state":"DONE"},{"leg":"FILES","missing":[3],"state":"PENDING"}],"missing":[3],"reason":"SUBJECT_REQUEST","rekeyed_at_ms":3000,"request":"0e0e0e0e0e0e0e0e0e0e0e0e0e0e0e0e","requested_at_ms":1000,"status":"DESTROYED"}"#
        );
    }

    #[test]
    fn each_state_completes_one_stage() {
        let done = |state| {
            let stages = erasure_json(&erasure(state))["legs"].clone();
            let stages = stages.as_array().unwrap().clone();
            let done = stages.iter().filter(|stage| stage["state"] == "DONE");
            done.map(|stage| stage["leg"].as_str().unwrap().to_owned())
                .collect::<Vec<_>>()
        };
        assert!(done(ErasureState::Unspecified).is_empty());
        assert_eq!(done(ErasureState::Fenced), ["ACCESS"]);
        assert_eq!(done(ErasureState::Rekeyed), ["ACCESS", "KEYS"]);
    }

    #[test]
    fn holds_and_cancellations_show_their_times() {
        let at = |seconds| Some(Timestamp { seconds, nanos: 0 });
        let mut shown = erasure(ErasureState::Fenced);
        shown.hold_end_time = at(9);
        assert_eq!(
            erasure_text(&shown),
            "0e0e0e0e0e0e0e0e0e0e0e0e0e0e0e0e  SUBJECT  FENCED  1970-01-01T00:00:02Z  5 of 5 keys left, held until 1970-01-01T00:00:09Z"
        );
        assert_eq!(erasure_json(&shown)["hold_ends_at_ms"], 9_000);
        shown.set_state(ErasureState::Cancelled);
        shown.cancel_time = at(5);
        shown.keys_left = 0;
        assert_eq!(
            erasure_text(&shown),
            "0e0e0e0e0e0e0e0e0e0e0e0e0e0e0e0e  SUBJECT  CANCELLED  1970-01-01T00:00:05Z  0 of 5 keys left"
        );
        let json = erasure_json(&shown);
        assert_eq!(
            (&json["cancelled_at_ms"], &json["status"]),
            (&5_000.into(), &"CANCELLED".into())
        );
        let stages = json["legs"].as_array().unwrap();
        assert!(stages.iter().all(|stage| stage["state"] == "CANCELLED"));
    }

    #[test]
    fn messages_that_no_key_covers_are_counted_and_explained() {
        let mut shown = erasure(ErasureState::Destroyed);
        shown.redacted_messages = 3;
        assert_eq!(erasure_json(&shown)["redacted_messages"], 3);
        assert!(erasure_text(&shown).contains("Messages redacted instead of destroyed: 3."));
    }

    #[test]
    fn a_purge_claims_nothing_of_removed_nodes() {
        let mut shown = erasure(ErasureState::Destroyed);
        shown.purge_time = Some(Timestamp::default());
        let end = "PURGED from all files 1970-01-01T00:00:00Z (except on removed nodes)";
        assert!(erasure_text(&shown).ends_with(end));
    }

    #[test]
    fn text_output_is_one_line() {
        assert_eq!(
            erasure_text(&erasure(ErasureState::Fenced)),
            "0e0e0e0e0e0e0e0e0e0e0e0e0e0e0e0e  SUBJECT  FENCED  1970-01-01T00:00:02Z  5 of 5 keys left"
        );
        assert_eq!(
            erasure_text(&erasure(ErasureState::Destroyed)),
            "0e0e0e0e0e0e0e0e0e0e0e0e0e0e0e0e  SUBJECT  DESTROYED (THRESHOLD)  1970-01-01T00:00:04Z  0 of 5 keys left, may still be held by nodes 3"
        );
    }
}
