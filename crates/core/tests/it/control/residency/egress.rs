//! What the transparency log records about egress: external sinks, and reads by country.

use eunoe_core::control::{
    self, Command, CountReads, EgressCommand, Instrument, RecordSink, RecordTransfer, Rejection, Reply,
    SinkKind,
};
use eunoe_core::placement::Country;
use eunoe_evidence::Object;
use eunoe_types::NodeId;

use crate::control::group::{GENESIS_TIME, Group};

fn country(code: &str) -> Country {
    Country::from_lower_case(code).expect("a valid country code")
}

fn submit(group: &mut Group, command: EgressCommand) -> Reply {
    group.propose(&Command::Egress(command))
}

fn sink(kind: SinkKind, site: &str) -> EgressCommand {
    EgressCommand::Sink(RecordSink {
        kind,
        site: site.to_owned(),
        time: GENESIS_TIME,
    })
}

fn transfer(code: &str, instrument: Option<Instrument>) -> EgressCommand {
    EgressCommand::Transfer(RecordTransfer {
        country: country(code),
        instrument,
        evidence: [0xe5; 32],
        time: GENESIS_TIME,
    })
}

fn reads(node: u64, reads: &[(Option<Country>, u64)]) -> EgressCommand {
    EgressCommand::Reads(CountReads {
        node: NodeId(node),
        reads: reads.to_vec(),
    })
}

#[test]
fn r6_sinks_are_logged_once_and_must_be_at_allowed_sites() {
    let mut group = Group::with_subjects(0);
    let before = control::event_count(&group.rows).expect("reads");
    let is_recorded =
        |group: &Group, kind| control::is_sink_recorded(&group.rows, kind, "de/fra/fra2").expect("reads");
    assert!(!is_recorded(&group, SinkKind::Vault));
    for _ in 0..2 {
        assert_eq!(
            submit(&mut group, sink(SinkKind::Vault, "de/fra/fra2")),
            Reply::Done
        );
    }
    assert!(is_recorded(&group, SinkKind::Vault) && !is_recorded(&group, SinkKind::Telemetry));
    let same_site = submit(&mut group, sink(SinkKind::Telemetry, "de/fra/fra2"));
    assert_eq!(same_site, Reply::Done);
    assert_eq!(control::event_count(&group.rows).expect("reads"), before + 2);
    for (site, rejection) in [
        ("us/iad/iad1", Rejection::SiteNotAllowed),
        ("Frankfurt", Rejection::SiteMalformed),
    ] {
        let reply = submit(&mut group, sink(SinkKind::Telemetry, site));
        assert_eq!(reply, Reply::Rejected(rejection));
    }
}

#[test]
fn transfer_instrument_applies_to_a_country_until_withdrawn() {
    let mut group = Group::with_subjects(0);
    let before = control::event_count(&group.rows).expect("reads");
    let recorded = |group: &Group| control::transfers(&group.rows).expect("decodes");
    for (command, expected) in [
        (transfer("us", Some(Instrument::Clauses)), &["us"][..]),
        (transfer("in", Some(Instrument::Rules)), &["in", "us"]),
        (transfer("in", Some(Instrument::Rules)), &["in", "us"]),
        (transfer("us", None), &["in"]),
        (transfer("us", None), &["in"]),
    ] {
        assert_eq!(submit(&mut group, command), Reply::Done);
        let expected: Vec<Country> = expected.iter().map(|code| country(code)).collect();
        assert_eq!(recorded(&group), expected);
    }
    assert_eq!(control::event_count(&group.rows).expect("reads"), before + 3);
}

#[test]
fn reads_are_summarised_by_country_and_rounded_down_to_hundreds() {
    let mut group = Group::with_subjects(0);
    let swiss = Some(country("ch"));
    let german = Some(country("de"));
    for command in [
        reads(1, &[(None, 70), (swiss, 60), (german, 99)]),
        reads(2, &[(None, 40), (swiss, 60)]),
    ] {
        assert_eq!(submit(&mut group, command), Reply::Done);
    }
    let unknown = submit(&mut group, reads(9, &[(None, 1)]));
    assert_eq!(unknown, Reply::Rejected(Rejection::NoSuchNode));

    assert_eq!(
        group.propose(&Command::SummariseResidency(GENESIS_TIME)),
        Reply::Done
    );
    let residency = control::summarised_residency(&group.rows).expect("decodes");
    let summary = residency.expect("a summary exists").summary;
    let leaf = control::event(&group.rows, summary).expect("reads");
    let leaf = leaf.expect("the leaf exists");
    let summary = Object::parse(&leaf).expect("canonical");
    assert_eq!(summary.text("readers"), Ok("none CH"));
    assert_eq!(summary.numbers("reads"), Ok(vec![100, 100]));
}
