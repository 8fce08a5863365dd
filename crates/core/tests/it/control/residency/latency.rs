//! Round-trip times between nodes and site coordinates: what the transparency log records and summarises.

use std::num::NonZeroU64;

use eunoe_core::VERSION_2;
use eunoe_core::control::{
    self, Answered, Command, LimitDistance, Readmit, RecordSite, Rejection, Reply, RoundTrips,
    SuspensionReason,
};
use eunoe_evidence::{Coordinates, Object};
use eunoe_merkle::{leaf_hash, root_of};
use eunoe_types::{NodeId, Realm};

use crate::control::group::{BEGUN, Group, REALM};
use crate::support::signatures::{UNSIGNED, signed, signed_by};

fn answered(node: u64, answers: &[(u64, u64)]) -> RoundTrips {
    RoundTrips {
        node: NodeId(node),
        answers: answers
            .iter()
            .map(|(peer, micros)| Answered {
                peer: NodeId(*peer),
                micros: *micros,
                data_micros: NonZeroU64::new(*micros),
            })
            .collect(),
        time: BEGUN,
        signature: UNSIGNED,
    }
}

fn say(group: &mut Group, said: RoundTrips) -> Reply {
    group.propose(&Command::Measured(signed(REALM, said)))
}

fn record(group: &mut Group, site: &str, coordinates: &str) -> Reply {
    group.propose(&Command::RecordSite(RecordSite {
        site: site.to_owned(),
        coordinates: Coordinates::parse(coordinates).expect("coordinates"),
        evidence: [0xe8; 32],
        time: BEGUN,
    }))
}

fn leaf(group: &Group, index: u64) -> Vec<u8> {
    let leaf = control::event(&group.rows, index).expect("reads");
    leaf.expect("the leaf exists")
}

/// Appends a residency summary, checks that it commits to the latency attestations, and returns the nodes
/// that signed them.
fn summed(group: &mut Group) -> Vec<u64> {
    assert_eq!(group.propose(&Command::SumUpPlaces(BEGUN)), Reply::Done);
    let places = control::summed_places(&group.rows).expect("decodes");
    let places = places.expect("a summary exists");
    let words = places.measured.iter().map(|index| leaf(group, *index));
    let words: Vec<Vec<u8>> = words.collect();
    let summary = leaf(group, places.summary);
    let summary = Object::parse(&summary).expect("canonical");
    let root = root_of(words.iter().map(|word| leaf_hash(word)));
    match words.is_empty() {
        true => assert!(summary.get("measured").is_none()),
        false => assert_eq!(summary.array("measured"), Ok(root)),
    }
    let node = |word: &Vec<u8>| Object::parse(word).and_then(|word| word.number("node"));
    words
        .iter()
        .map(|word| node(word).expect("the leaf names a node"))
        .collect()
}

#[test]
fn the_last_word_of_each_node_is_summed_up_until_it_is_removed() {
    let mut group = Group::with_subjects(0);
    assert_eq!(summed(&mut group), [0; 0]);
    for said in [
        answered(2, &[(1, 320)]),
        answered(1, &[(2, 320), (3, 9_000)]),
        answered(2, &[(1, 384), (3, 9_000)]),
    ] {
        assert_eq!(say(&mut group, said), Reply::Done);
    }
    assert_eq!(summed(&mut group), [1, 2]);
    let places = control::summed_places(&group.rows).expect("decodes");
    let last = leaf(&group, places.expect("a summary exists").measured[1]);
    let last = Object::parse(&last).expect("canonical");
    assert_eq!(last.numbers("micros"), Ok(vec![384, 9_000]));
    assert_eq!(last.numbers("peers"), Ok(vec![1, 3]));

    // The same attestation is retried after a lost reply.
    let count = control::event_count(&group.rows).expect("reads");
    assert_eq!(say(&mut group, answered(1, &[(2, 320), (3, 9_000)])), Reply::Done);
    assert_eq!(control::event_count(&group.rows).expect("reads"), count);

    assert_eq!(group.propose(&Command::RemoveNode(NodeId(1))), Reply::Done);
    assert_eq!(summed(&mut group), [2]);
}

#[test]
fn a_measurement_is_taken_from_its_node_and_of_nodes_alone() {
    let mut group = Group::with_subjects(0);
    let before = group.rows.clone();
    let said = answered(1, &[(2, 320)]);
    for forged in [
        said.clone(),
        signed_by(NodeId(2), REALM, said.clone()),
        signed(Realm([2; 16]), said),
    ] {
        let reply = group.propose(&Command::Measured(forged));
        assert_eq!(reply, Reply::Rejected(Rejection::NotSigned));
    }
    for unknown in [answered(9, &[(1, 320)]), answered(1, &[(2, 320), (9, 320)])] {
        let reply = say(&mut group, unknown);
        assert_eq!(reply, Reply::Rejected(Rejection::NoSuchNode));
    }
    assert_eq!(group.rows, before);
}

#[test]
fn a_site_is_where_its_last_record_says() {
    let mut group = Group::with_subjects(0);
    let known = |group: &Group| {
        let found = control::coordinates(&group.rows, "de/fra/fra1").expect("decodes");
        found.map(|found| found.to_string())
    };
    assert_eq!(known(&group), None);
    let before = control::event_count(&group.rows).expect("reads");
    for place in ["50.110,8.682", "50.110,8.682", "50.120,8.740"] {
        assert_eq!(record(&mut group, "de/fra/fra1", place), Reply::Done);
        assert_eq!(known(&group).as_deref(), Some(place));
    }
    assert_eq!(control::event_count(&group.rows).expect("reads"), before + 2);

    for (site, rejection) in [
        ("us/iad/iad1", Rejection::SiteOutside),
        ("Frankfurt", Rejection::SiteMalformed),
    ] {
        let reply = record(&mut group, site, "39.044,-77.487");
        assert_eq!(reply, Reply::Rejected(rejection));
    }
}

#[test]
fn a_node_that_most_find_too_far_away_is_suspended_if_an_operator_wants_it() {
    let mut group = Group::with_subjects(0);
    let limit = |km| Command::LimitDistance(LimitDistance { km, time: BEGUN });
    let suspended = |group: &Group| control::suspended(&group.rows).expect("decodes");
    assert_eq!(
        group.propose(&limit(1_000)),
        Reply::Rejected(Rejection::WrongVersion),
        "not all nodes support the distance limit yet"
    );
    group.propose(&Command::RaiseVersion(VERSION_2));
    assert_eq!(group.propose(&limit(1_000)), Reply::Done);
    assert_eq!(
        control::distance_limit(&group.rows).expect("decodes"),
        Some(1_000)
    );

    // 600 µs bounds the distance to 90 km, and 30,000 µs to 4,500 km.
    for said in [
        answered(1, &[(2, 600), (3, 600)]),
        answered(2, &[(1, 600), (3, 30_000)]),
        answered(3, &[(1, 30_000), (2, 30_000)]),
    ] {
        say(&mut group, said);
    }
    assert_eq!(
        suspended(&group),
        [],
        "only one node of three reports the violation"
    );
    say(&mut group, answered(1, &[(2, 600), (3, 30_000)]));
    assert_eq!(suspended(&group), [NodeId(3)]);
    let row = control::suspension(&group.rows, NodeId(3)).expect("decodes");
    let row = row.expect("the node is suspended");
    assert_eq!(row.reason, SuspensionReason::Far);
    group.propose(&Command::SumUpPlaces(BEGUN));
    let places = control::summed_places(&group.rows)
        .expect("decodes")
        .expect("a summary exists");
    let summary = leaf(&group, places.summary);
    let summary = Object::parse(&summary).expect("canonical");
    assert_eq!(
        summary.array("measured"),
        Ok(row.evidence),
        "the suspension's evidence is the summarised measurements"
    );

    let readmit = Command::Readmit(Readmit {
        node: NodeId(3),
        evidence: [0xe6; 32],
        time: BEGUN,
    });
    assert_eq!(group.propose(&readmit), Reply::Rejected(Rejection::NodeFar));
    say(&mut group, answered(2, &[(1, 600), (3, 600)]));
    assert_eq!(
        suspended(&group),
        [NodeId(3)],
        "only an operator can readmit the node"
    );
    assert_eq!(group.propose(&readmit), Reply::Done);
    assert_eq!(suspended(&group), []);

    let both_say_so = |group: &mut Group| {
        for (node, other) in [(1, 2), (2, 1)] {
            say(group, answered(node, &[(other, 600), (3, 30_000)]));
        }
    };
    assert_eq!(group.propose(&limit(0)), Reply::Done);
    both_say_so(&mut group);
    assert_eq!(suspended(&group), [], "a limit of 0 disables the check");
    group.propose(&limit(1_000));
    assert_eq!(
        suspended(&group),
        [],
        "the measurements were taken under a different limit"
    );
    both_say_so(&mut group);
    assert_eq!(suspended(&group), [NodeId(3)]);
}
