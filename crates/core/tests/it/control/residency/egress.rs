//! What the transparency log records about egress: external sinks, and reads by country.

use eunoe_core::control::{
    self, Command, CountReads, Instrument, NoteSink, Outside, RecordTransfer, Rejection, Reply, SinkKind,
};
use eunoe_core::placement::Country;
use eunoe_evidence::Object;
use eunoe_types::NodeId;

use crate::control::group::{BEGUN, Group};

fn country(code: &str) -> Country {
    Country::from_lower_case(code).expect("a valid country code")
}

fn say(group: &mut Group, said: Outside) -> Reply {
    group.propose(&Command::Outside(said))
}

fn sink(kind: SinkKind, site: &str) -> Outside {
    Outside::Sink(NoteSink {
        kind,
        site: site.to_owned(),
        time: BEGUN,
    })
}

fn transfer(code: &str, instrument: Option<Instrument>) -> Outside {
    Outside::Transfer(RecordTransfer {
        country: country(code),
        instrument,
        evidence: [0xe5; 32],
        time: BEGUN,
    })
}

fn reads(node: u64, reads: &[(Option<Country>, u64)]) -> Outside {
    Outside::Reads(CountReads {
        node: NodeId(node),
        reads: reads.to_vec(),
    })
}

#[test]
fn r6_what_nodes_send_to_is_in_the_log_once_and_never_outside() {
    let mut group = Group::with_subjects(0);
    let before = control::event_count(&group.rows).expect("reads");
    let knows = |group: &Group, kind| control::knows_sink(&group.rows, kind, "de/fra/fra2").expect("reads");
    assert!(!knows(&group, SinkKind::Vault));
    for _ in 0..2 {
        assert_eq!(say(&mut group, sink(SinkKind::Vault, "de/fra/fra2")), Reply::Done);
    }
    assert!(knows(&group, SinkKind::Vault) && !knows(&group, SinkKind::Telemetry));
    let same = say(&mut group, sink(SinkKind::Telemetry, "de/fra/fra2"));
    assert_eq!(same, Reply::Done);
    assert_eq!(control::event_count(&group.rows).expect("reads"), before + 2);
    for (site, rejection) in [
        ("us/iad/iad1", Rejection::SiteOutside),
        ("Frankfurt", Rejection::SiteMalformed),
    ] {
        let reply = say(&mut group, sink(SinkKind::Telemetry, site));
        assert_eq!(reply, Reply::Rejected(rejection));
    }
}

#[test]
fn a_country_reads_on_an_instrument_until_that_ends() {
    let mut group = Group::with_subjects(0);
    let before = control::event_count(&group.rows).expect("reads");
    let known = |group: &Group| control::transfers(&group.rows).expect("decodes");
    for (said, expected) in [
        (transfer("us", Some(Instrument::Clauses)), &["us"][..]),
        (transfer("in", Some(Instrument::Rules)), &["in", "us"]),
        (transfer("in", Some(Instrument::Rules)), &["in", "us"]),
        (transfer("us", None), &["in"]),
        (transfer("us", None), &["in"]),
    ] {
        assert_eq!(say(&mut group, said), Reply::Done);
        let expected: Vec<Country> = expected.iter().map(|code| country(code)).collect();
        assert_eq!(known(&group), expected);
    }
    assert_eq!(control::event_count(&group.rows).expect("reads"), before + 3);
}

#[test]
fn reads_are_summed_up_by_country_in_full_hundreds() {
    let mut group = Group::with_subjects(0);
    let (swiss, german) = (Some(country("ch")), Some(country("de")));
    for said in [
        reads(1, &[(None, 70), (swiss, 60), (german, 99)]),
        reads(2, &[(None, 40), (swiss, 60)]),
    ] {
        assert_eq!(say(&mut group, said), Reply::Done);
    }
    let unknown = say(&mut group, reads(9, &[(None, 1)]));
    assert_eq!(unknown, Reply::Rejected(Rejection::NoSuchNode));

    assert_eq!(group.propose(&Command::SumUpPlaces(BEGUN)), Reply::Done);
    let places = control::summed_places(&group.rows).expect("decodes");
    let summary = places.expect("a summary exists").summary;
    let leaf = control::event(&group.rows, summary).expect("reads");
    let leaf = leaf.expect("the leaf exists");
    let summary = Object::parse(&leaf).expect("canonical");
    assert_eq!(summary.text("readers"), Ok("none CH"));
    assert_eq!(summary.numbers("reads"), Ok(vec![100, 100]));
}
