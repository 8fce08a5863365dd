//! A node is admitted with approvals from a majority of the others. A report lists the approvers, and is
//! valid only if there are enough.

use std::assert_matches;

use eunoe_evidence::{
    APPROVAL_VALIDITY_MS, Approvals, AttestationError, Contradiction, Problem, ResidencyError,
};

use crate::log_fixture::{LogFixture, attest_key, base64, node_keys, restored, signed};
use crate::monitors::run_monitor;
use crate::residency::{admitted, report, shown, suspended};

const SITE: &str = "fr/par/par1";
/// The time at which node 4 is admitted.
const ADMITTED: u64 = 4;

/// Builds an approval of node 4's certificate in the name of `approver`, signed with the key of `signer`.
fn approval_signed_by(signer: u64, approver: u64, key: u8, site: &str, time: u64) -> String {
    let certificate = base64(&[0xce; 32]);
    let spki = base64(&[key; 32]);
    let head = format!(r#"{{"candidate":4,"certificate":"{certificate}","node":{approver},"#);
    let tail =
        format!(r#""site":"{site}","spki_sha256":"{spki}","t":"eunoe/node-judged@v1","time":{time}}}"#);
    signed(&attest_key(signer), "node-judged", &head, &tail)
}

fn approval(approver: u64) -> String {
    approval_signed_by(approver, approver, 4, SITE, ADMITTED)
}

/// Builds the admission of a node that needs approval from more than half of `approvers` nodes.
fn admitted_of(approvers: u64, node: u64) -> String {
    admitted(node, SITE).replace(r#"{"node""#, &format!(r#"{{"judges":{approvers},"node""#))
}

fn removed(node: u64) -> String {
    format!(r#"{{"node":{node},"t":"eunoe/node-removed@v1"}}"#)
}

/// Three nodes with their keys, followed by `later_entries`.
fn after(later_entries: Vec<String>) -> Vec<String> {
    let mut entries = vec![r#"{"policy":"EU27","t":"eunoe/policy@v1"}"#.to_owned()];
    entries.extend((1..=3).map(|node| admitted(node, "de/fra/fra1")));
    entries.extend((1..=3).map(|node| node_keys(node, &attest_key(node))));
    entries.extend(later_entries);
    entries
}

fn refusal(later_entries: Vec<String>) -> ResidencyError {
    report(&after(later_entries)).unwrap_err()
}

#[test]
fn report_lists_the_approvers_of_a_node() {
    let later_entries = vec![approval(1), approval(3), admitted_of(3, 4)];
    let residency = shown(&report(&after(later_entries)).unwrap());
    let verdicts = Approvals {
        by: vec![1, 3],
        of: 3,
    };
    assert_eq!(residency.nodes[&4].verdicts, Some(verdicts));
    assert_eq!(residency.nodes[&1].verdicts, None, "it bootstrapped the cluster");
    // No approval is required until the log contains one.
    let residency = shown(&report(&after(vec![admitted(4, SITE)])).unwrap());
    assert_eq!(residency.nodes[&4].verdicts, None);
}

#[test]
fn too_few_approvals_fail_the_report() {
    let admission = || admitted_of(3, 4);
    let other = |key, site, time| {
        vec![
            approval(1),
            approval_signed_by(2, 2, key, site, time),
            admission(),
        ]
    };
    let late = ADMITTED + APPROVAL_VALIDITY_MS;
    assert!(report(&after(other(4, SITE, late))).is_ok());
    for (name, later_entries) in [
        ("one of three", vec![approval(1), admission()]),
        ("one of them twice", vec![approval(1), approval(1), admission()]),
        ("another key", other(5, SITE, ADMITTED)),
        ("another site", other(4, "fr/par/par2", ADMITTED)),
        ("another day", other(4, SITE, late + 1)),
        (
            "one is suspended",
            vec![approval(1), approval(2), suspended(2, 4), admission()],
        ),
        (
            "one was suspended already",
            vec![suspended(2, 4), approval(1), approval(2), admission()],
        ),
        (
            "one is removed",
            vec![approval(1), approval(2), removed(2), admission()],
        ),
        (
            "admitted without requiring approvals",
            vec![approval(1), approval(2), admitted(4, SITE)],
        ),
    ] {
        let error = refusal(later_entries);
        assert_eq!(error.clause(), "verdicts", "{name}");
        let expected = Contradiction::NotJudged(4);
        assert_matches!(
            error, ResidencyError::Contradiction { error, .. } if error == expected,
            "{name}"
        );
    }
}

#[test]
fn approval_must_be_signed_by_its_node() {
    let forged = approval_signed_by(1, 2, 4, SITE, ADMITTED);
    let error = refusal(vec![approval(1), forged.clone(), admitted_of(3, 4)]);
    let node = 2;
    let signature = AttestationError::Signature;
    assert_eq!(
        error,
        ResidencyError::Word {
            node,
            error: signature
        }
    );
    // A monitor also detects the forgery, and raises no alarm for a genuine approval.
    let (monitor, problems) = run_monitor(&LogFixture::in_full().and(approval(1)));
    assert_eq!((problems, monitor.summary().unknown), (Vec::new(), 0));
    let (_, problems) = run_monitor(&LogFixture::in_full().and(forged));
    assert_eq!(
        problems,
        [Problem::Forged {
            node,
            error: signature
        }]
    );
}

#[test]
fn first_node_of_a_new_incarnation_needs_no_approval() {
    let mut later_entries = vec![approval(1), restored(2)];
    later_entries.extend((1..=3).map(removed));
    later_entries.push(admitted(5, SITE));
    let residency = shown(&report(&after(later_entries.clone())).unwrap());
    assert_eq!(residency.nodes[&5].verdicts, None);
    later_entries.push(admitted(6, SITE));
    let error = refusal(later_entries);
    assert_eq!(error.clause(), "verdicts");
}

/// Builds a step of node 4's change to `key`.
fn key_entry(role: &str, key: u8) -> String {
    let judges = if role == "announced" { r#""judges":3,"# } else { "" };
    let key = base64(&[key; 32]);
    format!(r#"{{{judges}"node":4,"spki_sha256":"{key}","t":"eunoe/node-key-{role}@v1","time":9}}"#)
}

#[test]
fn a_node_changes_only_to_the_last_key_that_a_majority_approved() {
    let approved = |approver, key| approval_signed_by(approver, approver, key, SITE, 8);
    let announced = |key| vec![approved(1, key), approved(2, key), key_entry("announced", key)];
    let changed = |key| vec![key_entry("changed", key)];
    let history = |steps: &[Vec<String>]| [vec![admitted(4, SITE)], steps.concat()].concat();

    let residency = shown(&report(&after(history(&[announced(7), announced(8), changed(8)]))).unwrap());
    let node = &residency.nodes[&4];
    assert_eq!(node.spki_sha256, [8; 32]);
    let changes = node.key_changes.iter();
    let changes = changes.map(|one| (one.previous_spki_sha256[0], one.spki_sha256[0], one.used_ms));
    assert_eq!(changes.collect::<Vec<_>>(), [(4, 7, None), (4, 8, Some(9))]);
    assert_eq!(node.key_changes[1].verdicts.by, [1, 2]);

    for steps in [
        vec![changed(7)],
        vec![vec![approved(1, 7), approved(2, 8), key_entry("announced", 7)]],
        vec![announced(7), announced(8), changed(7)],
        vec![announced(7), changed(7), changed(7)],
    ] {
        let refused = refusal(history(&steps));
        let is_expected = matches!(
            refused,
            ResidencyError::Contradiction {
                error: Contradiction::NotJudged(4),
                ..
            }
        );
        assert!(is_expected, "{refused}");
    }
}
