//! The statements that the console shows for the golden files of `eunoe-evidence`.

use eunoe_verifier::Submission;
use serde_json::Value;

const RECEIPT: &str = include_str!("../../evidence/tests/it/golden/threshold.eunoe-receipt");
const POLICY: &str = include_str!("../../evidence/tests/it/golden/receipt-policy");
const OTHER_POLICY: &str = include_str!("../../evidence/tests/it/golden/policy");
const TICKET: &str = include_str!("../../evidence/tests/it/golden/erasure-ticket");

fn checked(change: impl FnOnce(&mut Submission)) -> Value {
    let mut submission = Submission {
        evidence: RECEIPT.into(),
        policy: POLICY.into(),
        ..Submission::default()
    };
    change(&mut submission);
    submission.check()
}

#[test]
fn only_a_ticket_proves_whose_data_was_erased() {
    let alone = checked(|_| {});
    assert_eq!(alone["status"], "valid");
    assert!(alone["notProved"].to_string().contains("whose data was erased"));
    let opened = checked(|submission| submission.ticket = Some(TICKET.into()));
    assert!(opened["proved"].to_string().contains("visitor 4711"));
    assert!(!opened["notProved"].to_string().contains("whose data was erased"));
}

#[test]
fn files_saved_on_windows_give_the_same_statement() {
    let saved = checked(|submission| {
        let receipt = format!("\u{feff}{RECEIPT}\r\n");
        submission.evidence = receipt.encode_utf16().flat_map(u16::to_le_bytes).collect();
        submission.policy = POLICY.replace('\n', "\r\n").into();
    });
    assert_eq!(saved, checked(|_| {}));
}

#[test]
fn a_failed_check_proves_nothing() {
    for statement in [
        checked(|submission| submission.evidence[RECEIPT.len() / 2] ^= 1),
        checked(|submission| submission.evidence.clear()),
        checked(|submission| submission.policy = OTHER_POLICY.into()),
        checked(|submission| submission.nonce = Some(vec![0; 32])),
        checked(|submission| submission.annex = Some(b"{}".to_vec())),
        checked(|submission| submission.require_purged = true),
        checked(|submission| submission.require_complete = true),
    ] {
        assert_eq!(statement["status"], "invalid", "{statement}");
        assert_eq!(statement["proved"], Value::Array(Vec::new()));
    }
}

#[test]
fn a_check_that_cannot_run_is_not_ignored() {
    for statement in [
        checked(|submission| submission.within_km = Some(100)),
        checked(|submission| submission.nonce = Some(b"short".to_vec())),
        checked(|submission| {
            submission.evidence = br#"{"format":"eunoe/residency-report@v1"}"#.to_vec();
            submission.require_purged = true;
        }),
    ] {
        assert_eq!(statement["status"], "unusable", "{statement}");
    }
}
