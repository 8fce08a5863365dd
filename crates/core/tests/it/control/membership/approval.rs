//! Admission approval. From cluster version 4, a node is admitted only if a majority of the other nodes
//! approve its certificate.

use eunoe_core::control::{self, Command, Judged, Rejection, Reply, Word};
use eunoe_core::{VERSION_3, VERSION_4};
use eunoe_types::{NodeId, TimeMs};

use crate::control::group::{BEGUN, Group, REALM, node};
use crate::control::residency::suspension::{readmit, suspend};
use crate::support::signatures::{UNSIGNED, signed, signed_by};

const DAY: u64 = 24 * 3_600_000;
const NOT_JUDGED: Reply = Reply::Rejected(Rejection::NotJudged);

fn begun() -> Group {
    let mut group = Group::begun();
    assert_eq!(group.propose(&Command::RaiseVersion(VERSION_4)), Reply::Done);
    group
}

/// Returns an unsigned approval of a new node's certificate.
fn judged(judge: u64, new: u64) -> Judged {
    let new = node(new);
    Judged {
        node: NodeId(judge),
        candidate: new.id,
        certificate: [0xce; 32],
        spki_sha256: new.spki_sha256,
        site: new.site,
        time: BEGUN,
        signature: UNSIGNED,
    }
}

fn say(group: &mut Group, said: Judged) -> Reply {
    group.propose(&Command::JudgeNode(signed(REALM, said)))
}

/// Makes each of `approvers` approve a new node.
fn speak(group: &mut Group, judges: &[u64], new: u64) {
    for judge in judges {
        assert_eq!(say(group, judged(*judge, new)), Reply::Done, "node {judge}");
    }
}

fn admit(group: &mut Group, new: u64) -> Reply {
    let (time, node) = (BEGUN, node(new));
    group.propose(&Command::AdmitNode { time, node })
}

fn leaves(group: &Group) -> u64 {
    control::event_count(&group.rows).expect("decodes")
}

fn last_leaf(group: &Group) -> String {
    let leaf = control::event(&group.rows, leaves(group) - 1).expect("reads");
    String::from_utf8(leaf.expect("the leaf exists")).expect("ASCII")
}

#[test]
fn a_node_is_admitted_if_most_speak_for_it() {
    let mut group = begun();
    for judges in [vec![], vec![1], vec![1]] {
        speak(&mut group, &judges, 4);
        let before = group.rows.clone();
        assert_eq!(admit(&mut group, 4), NOT_JUDGED);
        assert_eq!(group.rows, before);
    }
    speak(&mut group, &[3], 4);
    assert_eq!(admit(&mut group, 4), Reply::Done);
    assert!(last_leaf(&group).starts_with(r#"{"judges":3,"node":4,"site""#));

    // Neither a retry after a lost reply nor the readmission of a leaving node needs new approvals.
    assert_eq!(admit(&mut group, 4), Reply::Done);
    assert_eq!(group.propose(&Command::LetLeave(NodeId(4))), Reply::Done);
    assert_eq!(admit(&mut group, 4), Reply::Done);
    let again = say(&mut group, judged(1, 4));
    assert_eq!(again, Reply::Rejected(Rejection::NodeIdUsed));
    // With four members, three approvals are required.
    speak(&mut group, &[1, 2], 5);
    assert_eq!(admit(&mut group, 5), NOT_JUDGED);
    speak(&mut group, &[3], 5);
    assert_eq!(admit(&mut group, 5), Reply::Done);
}

#[test]
fn a_verdict_is_of_one_key_at_one_site_for_a_day() {
    let wrong: [fn(&mut Judged); 4] = [
        |said| said.spki_sha256 = [9; 32],
        |said| said.site = "de/fra/fra2".to_owned(),
        |said| said.time = TimeMs(BEGUN.0 - DAY - 1),
        // A clock that is far ahead cannot produce an approval that stays valid indefinitely.
        |said| said.time = TimeMs(BEGUN.0 + DAY + 1),
    ];
    for change in wrong {
        let mut group = begun();
        speak(&mut group, &[1], 4);
        let mut said = judged(2, 4);
        change(&mut said);
        assert_eq!(say(&mut group, said), Reply::Done);
        assert_eq!(admit(&mut group, 4), NOT_JUDGED);
        // A node's latest approval is the one that counts.
        speak(&mut group, &[2], 4);
        assert_eq!(admit(&mut group, 4), Reply::Done);
    }
    let mut group = begun();
    let outside = Judged {
        site: "us/iad/iad1".to_owned(),
        ..judged(1, 4)
    };
    let reply = say(&mut group, outside);
    assert_eq!(reply, Reply::Rejected(Rejection::SiteOutside));
}

#[test]
fn a_suspended_node_counts_in_the_whole_and_its_word_does_not() {
    let mut group = begun();
    speak(&mut group, &[1, 2], 4);
    assert_eq!(suspend(&mut group, 2), Reply::Done);
    assert_eq!(admit(&mut group, 4), NOT_JUDGED);
    let refused = say(&mut group, judged(2, 4));
    assert_eq!(refused, Reply::Rejected(Rejection::NoSuchNode));
    assert_eq!(readmit(&mut group, 2, BEGUN), Reply::Done);
    assert_eq!(
        admit(&mut group, 4),
        NOT_JUDGED,
        "suspension discards the node's earlier approval"
    );
    speak(&mut group, &[2], 4);
    assert_eq!(admit(&mut group, 4), Reply::Done);
}

#[test]
fn a_removed_node_is_no_judge_any_more() {
    let mut group = begun();
    speak(&mut group, &[1, 2], 4);
    assert_eq!(group.propose(&Command::RemoveNode(NodeId(2))), Reply::Done);
    assert_eq!(admit(&mut group, 4), NOT_JUDGED);
    let refused = say(&mut group, judged(2, 4));
    assert_eq!(refused, Reply::Rejected(Rejection::NoSuchNode));
    speak(&mut group, &[3], 4);
    assert_eq!(admit(&mut group, 4), Reply::Done);
}

#[test]
fn recovery_holders_are_judged_and_judge_nobody() {
    let mut group = begun();
    let recovery = Command::AdmitRecovery {
        time: BEGUN,
        node: node(4),
    };
    assert_eq!(group.propose(&recovery), NOT_JUDGED);
    speak(&mut group, &[1, 2], 4);
    assert_eq!(group.propose(&recovery), Reply::Done);
    group.register(4);
    let refused = say(&mut group, judged(4, 5));
    assert_eq!(refused, Reply::Rejected(Rejection::NoSuchNode));
    // The majority is two of three: the recovery holder does not count as a fourth member.
    speak(&mut group, &[1, 2], 5);
    assert_eq!(admit(&mut group, 5), Reply::Done);
}

#[test]
fn no_leader_speaks_for_another_judge() {
    let mut group = begun();
    speak(&mut group, &[1], 4);
    let before = group.rows.clone();
    for forged in [judged(2, 4), signed_by(NodeId(1), REALM, judged(2, 4))] {
        let reply = group.propose(&Command::JudgeNode(forged));
        assert_eq!(reply, Reply::Rejected(Rejection::NotSigned));
    }
    assert_eq!(group.rows, before);
}

#[test]
fn the_same_word_adds_nothing_for_half_a_day() {
    let mut group = begun();
    speak(&mut group, &[1], 4);
    let before = group.rows.clone();
    let later = |ms| Judged {
        // A renewed certificate for the same key.
        certificate: [0xcf; 32],
        time: TimeMs(BEGUN.0 + ms),
        ..judged(1, 4)
    };
    assert_eq!(say(&mut group, later(DAY / 2)), Reply::Done);
    assert_eq!(group.rows, before);
    let renewed = signed(REALM, later(DAY / 2 + 1));
    let leaf = renewed.leaf(Some(renewed.signature()));
    assert_eq!(say(&mut group, renewed), Reply::Done);
    assert_eq!(last_leaf(&group).into_bytes(), leaf);
}

#[test]
fn a_node_speaks_for_sixteen_new_ones_at_once() {
    let mut group = begun();
    let new = 10..=26;
    for (after, new) in (0..).zip(new.clone()) {
        for judge in [1, 2] {
            let said = Judged {
                time: TimeMs(BEGUN.0 + after),
                ..judged(judge, new)
            };
            assert_eq!(say(&mut group, said), Reply::Done);
        }
    }
    // The approvals of the last candidate evicted those of the first.
    assert_eq!(admit(&mut group, *new.start()), NOT_JUDGED);
    assert_eq!(admit(&mut group, new.start() + 1), Reply::Done);
}

#[test]
fn before_the_fourth_version_nobody_is_asked() {
    let mut group = Group::begun();
    assert_eq!(group.propose(&Command::RaiseVersion(VERSION_3)), Reply::Done);
    let early = say(&mut group, judged(1, 4));
    assert_eq!(early, Reply::Rejected(Rejection::WrongVersion));
    assert_eq!(control::judges(&group.rows, NodeId(4)).expect("reads"), None);
    assert_eq!(admit(&mut group, 4), Reply::Done);
    assert!(last_leaf(&group).starts_with(r#"{"node":4,"#));

    assert_eq!(group.propose(&Command::RaiseVersion(VERSION_4)), Reply::Done);
    let judges = |new| control::judges(&group.rows, NodeId(new)).expect("reads");
    assert_eq!(judges(5), Some((1..=4).map(NodeId).collect()));
    assert_eq!(judges(4), None, "node 4 is already a member");
}
