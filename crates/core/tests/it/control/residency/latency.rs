//! Round-trip times between nodes and site coordinates: what the transparency log records and summarises.

use std::num::NonZeroU64;

use eunoe_core::control::{
    self, Command, LimitDistance, PeerLatency, Readmit, RecordSite, Rejection, Reply, RoundTrips,
    SuspensionReason,
};
use eunoe_evidence::{Coordinates, Object};
use eunoe_merkle::{leaf_hash, root_of};
use eunoe_types::{NodeId, Realm};

use crate::control::group::{GENESIS_TIME, Group, REALM};
use crate::support::signatures::{UNSIGNED, signed, signed_by};

fn round_trips(node: u64, answers: &[(u64, u64)]) -> RoundTrips {
    RoundTrips {
        node: NodeId(node),
        answers: answers
            .iter()
            .map(|(peer, micros)| PeerLatency {
                peer: NodeId(*peer),
                micros: *micros,
                data_micros: NonZeroU64::new(*micros),
            })
            .collect(),
        time: GENESIS_TIME,
        signature: UNSIGNED,
    }
}

fn submit(group: &mut Group, report: RoundTrips) -> Reply {
    group.propose(&Command::AttestRoundTrips(signed(REALM, report)))
}

fn record(group: &mut Group, site: &str, coordinates: &str) -> Reply {
    group.propose(&Command::RecordSite(RecordSite {
        site: site.to_owned(),
        coordinates: Coordinates::parse(coordinates).expect("coordinates"),
        evidence: [0xe8; 32],
        time: GENESIS_TIME,
    }))
}

fn leaf(group: &Group, index: u64) -> Vec<u8> {
    let leaf = control::event(&group.rows, index).expect("reads");
    leaf.expect("the leaf exists")
}

/// Appends a residency summary, checks that it commits to the latency attestations, and returns the nodes
/// that signed them.
fn summarised_nodes(group: &mut Group) -> Vec<u64> {
    assert_eq!(
        group.propose(&Command::SummariseResidency(GENESIS_TIME)),
        Reply::Done
    );
    let residency = control::summarised_residency(&group.rows).expect("decodes");
    let residency = residency.expect("a summary exists");
    let attestations = residency.measured.iter().map(|index| leaf(group, *index));
    let attestations: Vec<Vec<u8>> = attestations.collect();
    let summary = leaf(group, residency.summary);
    let summary = Object::parse(&summary).expect("canonical");
    let root = root_of(attestations.iter().map(|attestation| leaf_hash(attestation)));
    match attestations.is_empty() {
        true => assert!(summary.get("measured").is_none()),
        false => assert_eq!(summary.array("measured"), Ok(root)),
    }
    let node =
        |attestation: &Vec<u8>| Object::parse(attestation).and_then(|attestation| attestation.number("node"));
    attestations
        .iter()
        .map(|attestation| node(attestation).expect("the leaf names a node"))
        .collect()
}

#[test]
fn latest_report_of_each_node_is_summarised_until_its_removal() {
    let mut group = Group::with_subjects(0);
    assert_eq!(summarised_nodes(&mut group), [0; 0]);
    for report in [
        round_trips(2, &[(1, 320)]),
        round_trips(1, &[(2, 320), (3, 9_000)]),
        round_trips(2, &[(1, 384), (3, 9_000)]),
    ] {
        assert_eq!(submit(&mut group, report), Reply::Done);
    }
    assert_eq!(summarised_nodes(&mut group), [1, 2]);
    let residency = control::summarised_residency(&group.rows).expect("decodes");
    let last = leaf(&group, residency.expect("a summary exists").measured[1]);
    let last = Object::parse(&last).expect("canonical");
    assert_eq!(last.numbers("micros"), Ok(vec![384, 9_000]));
    assert_eq!(last.numbers("peers"), Ok(vec![1, 3]));

    // The same attestation is retried after a lost reply.
    let count = control::event_count(&group.rows).expect("reads");
    assert_eq!(
        submit(&mut group, round_trips(1, &[(2, 320), (3, 9_000)])),
        Reply::Done
    );
    assert_eq!(control::event_count(&group.rows).expect("reads"), count);

    assert_eq!(group.propose(&Command::RemoveNode(NodeId(1))), Reply::Done);
    assert_eq!(summarised_nodes(&mut group), [2]);
}

#[test]
fn measurement_must_be_signed_by_its_node_and_name_only_members() {
    let mut group = Group::with_subjects(0);
    let before = group.rows.clone();
    let report = round_trips(1, &[(2, 320)]);
    for forged in [
        report.clone(),
        signed_by(NodeId(2), REALM, report.clone()),
        signed(Realm([2; 16]), report),
    ] {
        let reply = group.propose(&Command::AttestRoundTrips(forged));
        assert_eq!(reply, Reply::Rejected(Rejection::NotSigned));
    }
    for unknown in [round_trips(9, &[(1, 320)]), round_trips(1, &[(2, 320), (9, 320)])] {
        let reply = submit(&mut group, unknown);
        assert_eq!(reply, Reply::Rejected(Rejection::NoSuchNode));
    }
    assert_eq!(group.rows, before);
}

#[test]
fn site_has_the_coordinates_of_its_latest_record() {
    let mut group = Group::with_subjects(0);
    let recorded = |group: &Group| {
        let found = control::coordinates(&group.rows, "de/fra/fra1").expect("decodes");
        found.map(|found| found.to_string())
    };
    assert_eq!(recorded(&group), None);
    let before = control::event_count(&group.rows).expect("reads");
    for position in ["50.110,8.682", "50.110,8.682", "50.120,8.740"] {
        assert_eq!(record(&mut group, "de/fra/fra1", position), Reply::Done);
        assert_eq!(recorded(&group).as_deref(), Some(position));
    }
    assert_eq!(control::event_count(&group.rows).expect("reads"), before + 2);

    for (site, rejection) in [
        ("us/iad/iad1", Rejection::SiteNotAllowed),
        ("Frankfurt", Rejection::SiteMalformed),
    ] {
        let reply = record(&mut group, site, "39.044,-77.487");
        assert_eq!(reply, Reply::Rejected(rejection));
    }
}

fn limit(km: u64) -> Command<'static> {
    Command::LimitDistance(LimitDistance {
        km,
        time: GENESIS_TIME,
    })
}

fn suspended(group: &Group) -> Vec<NodeId> {
    control::suspended(&group.rows).expect("decodes")
}

#[test]
fn node_is_suspended_if_a_majority_reports_it_beyond_the_distance_limit() {
    let mut group = Group::with_subjects(0);
    assert_eq!(
        group.propose(&limit(1_000)),
        Reply::Rejected(Rejection::WrongVersion),
        "not all nodes support the distance limit yet"
    );
    group.propose(&Command::RaiseVersion(2));
    assert_eq!(group.propose(&limit(1_000)), Reply::Done);
    assert_eq!(
        control::distance_limit(&group.rows).expect("decodes"),
        Some(1_000)
    );

    // 600 µs bounds the distance to 90 km, and 30,000 µs to 4,500 km.
    for report in [
        round_trips(1, &[(2, 600), (3, 600)]),
        round_trips(2, &[(1, 600), (3, 30_000)]),
        round_trips(3, &[(1, 30_000), (2, 30_000)]),
    ] {
        submit(&mut group, report);
    }
    assert_eq!(
        suspended(&group),
        [],
        "only one node of three reports the violation"
    );
    submit(&mut group, round_trips(1, &[(2, 600), (3, 30_000)]));
    assert_eq!(suspended(&group), [NodeId(3)]);
    let row = control::suspension(&group.rows, NodeId(3)).expect("decodes");
    let row = row.expect("the node is suspended");
    assert_eq!(row.reason, SuspensionReason::Far);
    group.propose(&Command::SummariseResidency(GENESIS_TIME));
    let residency = control::summarised_residency(&group.rows)
        .expect("decodes")
        .expect("a summary exists");
    let summary = leaf(&group, residency.summary);
    let summary = Object::parse(&summary).expect("canonical");
    assert_eq!(
        summary.array("measured"),
        Ok(row.evidence),
        "the suspension's evidence is the summarised measurements"
    );

    let readmit = Command::Readmit(Readmit {
        node: NodeId(3),
        evidence: [0xe6; 32],
        time: GENESIS_TIME,
    });
    assert_eq!(group.propose(&readmit), Reply::Rejected(Rejection::NodeTooFar));
    submit(&mut group, round_trips(2, &[(1, 600), (3, 600)]));
    assert_eq!(
        suspended(&group),
        [NodeId(3)],
        "only an operator can readmit the node"
    );
    assert_eq!(group.propose(&readmit), Reply::Done);
    assert_eq!(suspended(&group), []);

    let both_report_far = |group: &mut Group| {
        for (node, other) in [(1, 2), (2, 1)] {
            submit(group, round_trips(node, &[(other, 600), (3, 30_000)]));
        }
    };
    assert_eq!(group.propose(&limit(0)), Reply::Done);
    both_report_far(&mut group);
    assert_eq!(suspended(&group), [], "a limit of 0 disables the check");
    group.propose(&limit(1_000));
    assert_eq!(
        suspended(&group),
        [],
        "the measurements were taken under a different limit"
    );
    both_report_far(&mut group);
    assert_eq!(suspended(&group), [NodeId(3)]);
}
