//! A residency report shows all of the log's residency entries, and is invalid if any is missing or changed.

use std::assert_matches;

use eunoe_evidence::merkle::{inclusion_proof, leaf_hash, root_of};
use eunoe_evidence::{
    Contradiction, Proof, RESIDENCY_ENTRIES_MAX, RESIDENCY_PAGE_ENTRIES, Residency, ResidencyError,
    ResidencyReport, residency_page,
};

use crate::log_fixture::{LogFixture, base64, policy};
use crate::world::TIME_S;

const REMOVED: &str = r#"{"node":2,"t":"eunoe/node-removed@v1"}"#;

pub(crate) fn admitted(node: u64, site: &str) -> String {
    let key = base64(&[u8::try_from(node).unwrap(); 32]);
    format!(
        r#"{{"node":{node},"site":"{site}","spki_sha256":"{key}","t":"eunoe/node-admitted@v1","time":{node}}}"#
    )
}

pub(crate) fn suspended(node: u64, time: u64) -> String {
    let evidence = base64(&[5; 32]);
    format!(
        r#"{{"evidence":"{evidence}","node":{node},"reason":"moved","t":"eunoe/node-suspended@v1","time":{time}}}"#
    )
}

fn readmitted(node: u64, time: u64) -> String {
    let evidence = base64(&[6; 32]);
    format!(r#"{{"evidence":"{evidence}","node":{node},"t":"eunoe/node-readmitted@v1","time":{time}}}"#)
}

/// Two nodes, one of which was suspended and then removed, and a backup sink.
fn entries() -> Vec<String> {
    let evidence = base64(&[7; 32]);
    vec![
        r#"{"policy":"EU27","t":"eunoe/policy@v1"}"#.to_owned(),
        admitted(1, "de/fra/fra1"),
        admitted(2, "fr/par/par1"),
        suspended(2, 10),
        readmitted(2, 20),
        suspended(2, 30),
        format!(
            r#"{{"evidence":"{evidence}","node":1,"operator":"DE","provider":"US","t":"eunoe/node-claims@v1","time":40}}"#
        ),
        r#"{"kind":"backup","site":"it/mil/mil1","t":"eunoe/sink@v1","time":50}"#.to_owned(),
        REMOVED.to_owned(),
    ]
}

/// Builds a log with these entries among others, and a summary of `summarised`.
fn log(entries: &[String], summarised: &[String]) -> LogFixture {
    log_until(entries, summarised, 60)
}

/// Like `log`, with the given summary time.
fn log_until(entries: &[String], summarised: &[String], time: u64) -> LogFixture {
    let count = summarised.len();
    let root = base64(&root(summarised));
    let summary = format!(r#"{{"count":{count},"root":"{root}","t":"eunoe/residency@v1","time":{time}}}"#);
    log_with(entries, summary)
}

pub(crate) fn root(entries: &[String]) -> [u8; 32] {
    root_of(entries.iter().map(|entry| leaf_hash(entry.as_bytes())))
}

/// Builds a log with these entries and with the summary as its second-to-last entry.
pub(crate) fn log_with(entries: &[String], summary: String) -> LogFixture {
    let mut fixture = LogFixture::until_switch();
    for entry in entries {
        fixture.add("place", entry.clone());
    }
    fixture.add("summary", summary);
    fixture.and(r#"{"t":"eunoe/sealed@v1"}"#.to_owned())
}

fn assembled(fixture: &LogFixture, shown: &[String]) -> Result<ResidencyReport, ResidencyError> {
    assembled_with(fixture, shown, &[])
}

/// Like `assembled`, with the nodes' measurements.
pub(crate) fn assembled_with(
    fixture: &LogFixture,
    shown: &[String],
    measured: &[String],
) -> Result<ResidencyReport, ResidencyError> {
    let leaves = (as_bytes(shown), as_bytes(measured));
    ResidencyReport::assemble(*policy().sha256(), leaves, proven_summary(fixture))
}

fn as_bytes(entries: &[String]) -> Vec<Vec<u8>> {
    entries.iter().map(|entry| entry.clone().into_bytes()).collect()
}

fn proven_summary(fixture: &LogFixture) -> (Vec<u8>, Proof) {
    let leaves = fixture.leaves();
    let hashes: Vec<_> = leaves.iter().map(|leaf| leaf_hash(leaf)).collect();
    let index = leaves.len() - 2;
    let path = inclusion_proof(&hashes[..], index as u64, leaves.len() as u64).unwrap();
    // One more cosigner than the policy requires.
    let signed = fixture.signed(&["n1", "n2", "n3", "w"]);
    let proof = Proof::new(index as u64, path, signed).unwrap();
    (leaves[index].clone(), proof)
}

pub(crate) fn report(entries: &[String]) -> Result<ResidencyReport, ResidencyError> {
    assembled(&log(entries, entries), entries)
}

pub(crate) fn shown(report: &ResidencyReport) -> Residency {
    report.verify(&policy()).unwrap().0
}

#[test]
fn report_lists_node_locations_and_suspensions() {
    let report = report(&entries()).unwrap();
    let residency = shown(&report);
    assert_eq!((&*residency.placement, residency.until_ms), ("EU27", 60));
    let stays = &residency.nodes[&1];
    let left = &residency.nodes[&2];
    assert_eq!((&*stays.site, stays.admitted_ms), ("de/fra/fra1", 1));
    assert!(!stays.is_removed && !stays.is_suspended());
    assert_eq!(
        (&*stays.claims[0].operator, &*stays.claims[0].provider),
        ("DE", "US")
    );
    let times: Vec<_> = left
        .suspensions
        .iter()
        .map(|one| (one.from_ms, one.until.map(|(until, _)| until)))
        .collect();
    assert_eq!(times, [(10, Some(20)), (30, None)]);
    assert!(left.is_removed);
    assert_eq!(residency.sinks[0].site, "it/mil/mil1");
    let read = ResidencyReport::parse(report.to_string().as_bytes()).unwrap();
    assert_eq!(read, report);
}

#[test]
fn report_lists_transfer_instruments_and_read_counts() {
    let mut entries = entries();
    let evidence = base64(&[9; 32]);
    entries.push(format!(
        r#"{{"country":"US","evidence":"{evidence}","instrument":"scc","t":"eunoe/transfer@v1","time":55}}"#
    ));
    let summary = |reads: &str| {
        let count = entries.len();
        let root = base64(&root(&entries));
        format!(r#"{{"count":{count},{reads}"root":"{root}","t":"eunoe/residency@v1","time":60}}"#)
    };
    let with = |reads: &str| assembled(&log_with(&entries, summary(reads)), &entries);
    let residency = shown(&with(r#""readers":"none US","reads":[120,300],"#).unwrap());
    let transfer = &residency.transfers[0];
    assert_eq!((&*transfer.country, &*transfer.instrument), ("US", "scc"));
    let reads: Vec<_> = residency
        .reads
        .iter()
        .map(|(of, count)| (&**of, *count))
        .collect();
    assert_eq!(reads, [("US", 300), ("none", 120)]);
    assert!(shown(&with("").unwrap()).reads.is_empty());
    for wrong in [
        r#""readers":"none US","reads":[120],"#,
        r#""readers":"none","#,
        r#""reads":[120],"#,
    ] {
        assert!(with(wrong).is_err(), "{wrong}");
    }
}

#[test]
fn omitted_added_or_reordered_entries_are_rejected() {
    let all = entries();
    let log = log(&all, &all);
    for index in 0..all.len() {
        let mut fewer = all.clone();
        fewer.remove(index);
        assert_eq!(
            assembled(&log, &fewer),
            Err(ResidencyError::OtherEntries),
            "{index}"
        );
    }
    let mut more = all.clone();
    more.push(admitted(3, "de/fra/fra1"));
    let mut reordered = all;
    reordered.swap(1, 2);
    for other in [more, reordered] {
        assert_eq!(assembled(&log, &other), Err(ResidencyError::OtherEntries));
    }
}

/// Returns `count` entries, most of which are documents.
fn many_entries(count: usize) -> Vec<String> {
    let evidence = base64(&[8; 32]);
    let mut entries = entries();
    let times = entries.len()..count;
    entries.extend(times.map(|time| {
        format!(r#"{{"evidence":"{evidence}","kind":"provider","node":1,"t":"eunoe/node-document@v1","time":{time}}}"#)
    }));
    entries
}

#[test]
fn a_report_with_pages_verifies_only_with_all_of_them() {
    const COUNT: usize = 70_000;
    let all = many_entries(COUNT);
    let leaves = as_bytes(&all);
    let first = (leaves[..RESIDENCY_PAGE_ENTRIES].to_vec(), Vec::new());
    let summary = proven_summary(&log(&all, &all));
    let mut pages = vec![ResidencyReport::first_page(*policy().sha256(), first, summary)];
    for (number, entries) in leaves.chunks(RESIDENCY_PAGE_ENTRIES).enumerate().skip(1) {
        pages.push(residency_page(number * RESIDENCY_PAGE_ENTRIES, entries));
    }
    let whole = ResidencyReport::parse(pages.join("\n").as_bytes()).unwrap();
    assert_eq!(shown(&whole).nodes[&1].documents.len() + entries().len(), COUNT);
    assert!(whole.to_string() == pages.join("\n"));

    pages.push(residency_page(
        4 * RESIDENCY_PAGE_ENTRIES,
        &leaves[4 * RESIDENCY_PAGE_ENTRIES..COUNT - 1],
    ));
    let missing = |page: usize| ResidencyError::MissingPage {
        first: page * RESIDENCY_PAGE_ENTRIES,
    };
    for (order, expected) in [
        (&[0][..], missing(1)),
        (&[0, 1, 3, 4], missing(2)),
        (&[0, 2, 1, 3, 4], missing(1)),
        (&[0, 1, 2, 3], missing(4)),
        (&[0, 1, 2, 3, 5], ResidencyError::OtherEntries),
    ] {
        let text = Vec::from_iter(order.iter().map(|page| pages[*page].as_str())).join("\n");
        let verified = ResidencyReport::parse(text.as_bytes()).and_then(|it| it.verify(&policy()));
        assert_eq!(verified.err(), Some(expected), "{order:?}");
    }
}

#[test]
fn a_report_without_pages_has_one_line() {
    let line = report(&entries()).unwrap().to_string();
    for rest in [
        "\n".to_owned(),
        format!("\n{}", residency_page(9, &as_bytes(&entries()))),
    ] {
        assert!(ResidencyReport::parse(format!("{line}{rest}").as_bytes()).is_err());
    }
}

#[test]
fn a_list_of_countries_must_have_every_past_node_and_destination() {
    let residency = shown(&report(&entries()).unwrap());
    for (countries, expected) in [
        (&["de", "it"][..], Some("fr/par/par1")),
        (&["de", "fr"], Some("it/mil/mil1")),
        (&["IT", "FR", "DE"], None),
    ] {
        let countries = Vec::from_iter(countries.iter().map(|it| (*it).to_owned()));
        let elsewhere = residency.require_countries(&countries).err();
        assert_eq!(elsewhere.as_ref().map(|it| it.site.as_str()), expected);
    }
}

#[test]
fn report_accepts_entries_up_to_the_limit() {
    let with = |count: usize| report(&many_entries(count));
    let full = with(RESIDENCY_ENTRIES_MAX).unwrap();
    let read = ResidencyReport::parse(full.to_string().as_bytes()).unwrap();
    let documents = shown(&read).nodes[&1].documents.len();
    assert_eq!(documents + entries().len(), RESIDENCY_ENTRIES_MAX);
    assert_eq!(with(RESIDENCY_ENTRIES_MAX + 1), Err(ResidencyError::TooLong));
}

#[test]
fn summary_time_after_the_cosignatures_is_rejected() {
    let all = entries();
    let until = |time_s: u64| {
        let report = assembled(&log_until(&all, &all, time_s * 1_000), &all).unwrap();
        report.verify(&policy()).map(|(residency, _)| residency.until_ms)
    };
    // A small clock skew is tolerated.
    let latest = TIME_S + 300;
    assert_eq!(until(latest), Ok(latest * 1_000));
    assert_eq!(until(latest + 1), Err(ResidencyError::Later));
}

#[test]
fn every_bit_of_a_report_counts() {
    let policy = policy();
    let text = report(&entries()).unwrap().to_string();
    for bit in 0..text.len() * 8 {
        let mut flipped = text.clone().into_bytes();
        flipped[bit / 8] ^= 1 << (bit % 8);
        let verdict = ResidencyReport::parse(&flipped).map(|report| report.verify(&policy));
        assert!(!matches!(verdict, Ok(Ok(_))), "bit {bit}: {verdict:?}");
    }
}

#[test]
fn contradictory_entries_are_rejected() {
    let contradiction = |change: &dyn Fn(&mut Vec<String>)| {
        let mut entries = entries();
        change(&mut entries);
        match report(&entries) {
            Err(ResidencyError::Contradiction { error, .. }) => error,
            other => panic!("{other:?}"),
        }
    };
    let again = |entry: String| move |entries: &mut Vec<String>| entries.push(entry.clone());
    assert_eq!(
        contradiction(&again(suspended(9, 70))),
        Contradiction::NotAdmitted(9)
    );
    assert_eq!(
        contradiction(&again(suspended(2, 70))),
        Contradiction::NotAdmitted(2)
    );
    assert_eq!(
        contradiction(&again(readmitted(1, 70))),
        Contradiction::Suspension(1)
    );
    assert_eq!(
        contradiction(&again(admitted(2, "fr/par/par1"))),
        Contradiction::IdUsedAgain(2)
    );
    let other_site = admitted(1, "de/ber/ber1");
    assert_eq!(contradiction(&again(other_site)), Contradiction::IdUsedAgain(1));
    assert_eq!(
        contradiction(&|entries| drop(entries.remove(0))),
        Contradiction::Policy
    );
    // An entry that is not a residency entry is rejected.
    let mut other = entries();
    other.push(r#"{"t":"eunoe/sealed@v1"}"#.to_owned());
    assert_matches!(report(&other), Err(ResidencyError::Entry { place: 9, .. }));
}
