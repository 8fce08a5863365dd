//! A node is admitted with approvals from a majority of the others. A report lists the approvers, and is
//! valid only if there are enough.

use eunoe_evidence::{AttestationError, Contradiction, Problem, ResidencyError, VERDICT_MS, Verdicts};

use crate::log_fixture::{Story, attest_key, base64, node_keys, restored, signed};
use crate::monitors::watched;
use crate::residency::{admitted, report, shown, suspended};

const SITE: &str = "fr/par/par1";
/// The time at which node 4 is admitted.
const ADMITTED: u64 = 4;

/// Builds an approval of node 4's certificate in the name of `approver`, signed with the key of `signer`.
fn judged_by(signer: u64, judge: u64, (key, site, time): (u8, &str, u64)) -> String {
    let (certificate, spki) = (base64(&[0xce; 32]), base64(&[key; 32]));
    let head = format!(r#"{{"candidate":4,"certificate":"{certificate}","node":{judge},"#);
    let tail =
        format!(r#""site":"{site}","spki_sha256":"{spki}","t":"eunoe/node-judged@v1","time":{time}}}"#);
    signed(&attest_key(signer), "node-judged", &head, &tail)
}

fn judged(judge: u64) -> String {
    judged_by(judge, judge, (4, SITE, ADMITTED))
}

/// Builds the admission of a node that needs approval from more than half of `approvers` nodes.
fn admitted_of(judges: u64, node: u64) -> String {
    admitted(node, SITE).replace(r#"{"node""#, &format!(r#"{{"judges":{judges},"node""#))
}

fn removed(node: u64) -> String {
    format!(r#"{{"node":{node},"t":"eunoe/node-removed@v1"}}"#)
}

/// Three nodes with their keys, followed by `later_entries`.
fn after(said: Vec<String>) -> Vec<String> {
    let mut entries = vec![r#"{"policy":"EU27","t":"eunoe/policy@v1"}"#.to_owned()];
    entries.extend((1..=3).map(|node| admitted(node, "de/fra/fra1")));
    entries.extend((1..=3).map(|node| node_keys(node, &attest_key(node))));
    entries.extend(said);
    entries
}

fn refusal(said: Vec<String>) -> ResidencyError {
    report(&after(said)).unwrap_err()
}

#[test]
fn a_report_names_those_who_spoke_for_a_node() {
    let said = vec![judged(1), judged(3), admitted_of(3, 4)];
    let residency = shown(&report(&after(said)).unwrap());
    let verdicts = Verdicts {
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
fn a_node_for_which_too_few_spoke_fails_the_report() {
    let admission = || admitted_of(3, 4);
    let other = |what| vec![judged(1), judged_by(2, 2, what), admission()];
    let late = ADMITTED + VERDICT_MS;
    assert!(report(&after(other((4, SITE, late)))).is_ok());
    for (name, said) in [
        ("one of three", vec![judged(1), admission()]),
        ("one of them twice", vec![judged(1), judged(1), admission()]),
        ("another key", other((5, SITE, ADMITTED))),
        ("another site", other((4, "fr/par/par2", ADMITTED))),
        ("another day", other((4, SITE, late + 1))),
        (
            "one is suspended",
            vec![judged(1), judged(2), suspended(2, 4), admission()],
        ),
        (
            "one was suspended already",
            vec![suspended(2, 4), judged(1), judged(2), admission()],
        ),
        (
            "one is removed",
            vec![judged(1), judged(2), removed(2), admission()],
        ),
        (
            "admitted without requiring approvals",
            vec![judged(1), judged(2), admitted(4, SITE)],
        ),
    ] {
        let error = refusal(said);
        assert_eq!(error.clause(), "verdicts", "{name}");
        let expected = Contradiction::NotJudged(4);
        assert!(
            matches!(error, ResidencyError::Contradiction { error, .. } if error == expected),
            "{name}"
        );
    }
}

#[test]
fn a_verdict_is_the_word_of_its_node() {
    let forged = judged_by(1, 2, (4, SITE, ADMITTED));
    let error = refusal(vec![judged(1), forged.clone(), admitted_of(3, 4)]);
    let (node, signature) = (2, AttestationError::Signature);
    assert_eq!(
        error,
        ResidencyError::Word {
            node,
            error: signature
        }
    );
    // A monitor also detects the forgery, and raises no alarm for a genuine approval.
    let (monitor, problems) = watched(&Story::in_full().and(judged(1)));
    assert_eq!((problems, monitor.summary().unknown), (Vec::new(), 0));
    let (_, problems) = watched(&Story::in_full().and(forged));
    assert_eq!(
        problems,
        [Problem::Forged {
            node,
            error: signature
        }]
    );
}

#[test]
fn who_begins_a_new_life_of_the_data_finds_nobody_who_could_speak_for_him() {
    let mut said = vec![judged(1), restored(2)];
    said.extend((1..=3).map(removed));
    said.push(admitted(5, SITE));
    let residency = shown(&report(&after(said.clone())).unwrap());
    assert_eq!(residency.nodes[&5].verdicts, None);
    said.push(admitted(6, SITE));
    let error = refusal(said);
    assert_eq!(error.clause(), "verdicts");
}
