//! Residency summaries in the transparency log, which cover where nodes and copies of the data are located.

use eunoe_core::control::{
    self, BackupSetKind, Command, ControlMachine, Declare, RecordBackup, Rejection, Reply,
};
use eunoe_core::placement::Site;
use eunoe_evidence::Object;
use eunoe_merkle::{leaf_hash, root_of};
use eunoe_types::{NodeId, TimeMs};

use crate::control::group::{GENESIS_TIME, Group};
use crate::support::run;

const MINUTE: u64 = 60_000;

fn leaf(group: &Group, index: u64) -> String {
    let leaf = control::event(&group.rows, index)
        .expect("reads")
        .expect("the leaf exists");
    String::from_utf8(leaf).expect("ASCII")
}

/// Checks the count and root of the latest summary against its entries, and returns the entries' types.
fn summarised_types(group: &Group) -> Vec<String> {
    let residency = control::summarised_residency(&group.rows)
        .expect("decodes")
        .expect("a summary exists");
    let leaves: Vec<String> = residency
        .entries
        .iter()
        .map(|index| leaf(group, *index))
        .collect();
    let summary = leaf(group, residency.summary);
    let summary = Object::parse(summary.as_bytes()).expect("canonical");
    assert_eq!(summary.number("count"), Ok(leaves.len() as u64));
    let root = root_of(leaves.iter().map(|leaf| leaf_hash(leaf.as_bytes())));
    assert_eq!(summary.array("root"), Ok(root));
    let kind = |leaf: &String| {
        let leaf = Object::parse(leaf.as_bytes()).expect("canonical");
        let name = leaf.text("t").expect("the leaf has a type");
        name["eunoe/".len()..name.len() - "@v1".len()].to_owned()
    };
    leaves.iter().map(kind).collect()
}

fn summarise(group: &mut Group, minutes: u64) {
    let time = TimeMs(GENESIS_TIME.0 + minutes * MINUTE);
    assert_eq!(group.propose(&Command::SummariseResidency(time)), Reply::Done);
}

fn declared(node: u64, provider: &str) -> Command<'static> {
    let country = |code: &str| {
        Site::parse(&format!("{code}/a/a"))
            .expect("the site is valid")
            .country()
    };
    Command::Declare(Declare {
        node: NodeId(node),
        operator: country("de"),
        provider: country(provider),
        evidence: [0xe5; 32],
        time: GENESIS_TIME,
    })
}

fn backup(manifest: u8, site: &str) -> Command<'static> {
    Command::RecordBackup(RecordBackup {
        kind: BackupSetKind::Data,
        manifest: [manifest; 32],
        epoch: 0,
        index: 1,
        site: site.to_owned(),
        time: GENESIS_TIME,
    })
}

#[test]
fn summary_covers_exactly_the_residency_entries() {
    let mut group = Group::with_subjects(2);
    group.grant_all();
    for command in [
        declared(1, "us"),
        backup(1, "it/mil/mil1"),
        backup(2, "it/mil/mil1"),
        backup(3, "fr/par/par1"),
        Command::RemoveNode(NodeId(3)),
    ] {
        assert_eq!(group.propose(&command), Reply::Done);
    }
    summarise(&mut group, 0);
    let admitted = ["node-admitted"; 3];
    let keys = ["node-keys"; 3];
    let later = ["node-claims", "sink", "sink", "node-removed"];
    let all = [&["policy"], &admitted[..], &keys, &later].concat();
    assert_eq!(summarised_types(&group), all);
}

#[test]
fn summary_covers_more_entries_than_a_year_of_documents() {
    let mut group = Group::with_subjects(0);
    let before = control::residency_entry_count(&group.rows).expect("reads");
    let providers = ["us", "de"].into_iter().cycle().take(5_000);
    let commands: Vec<_> = providers.map(|provider| declared(1, provider).encode()).collect();
    run(&ControlMachine, &mut group.rows, &commands, commands.len());
    summarise(&mut group, 0);
    let all = summarised_types(&group).len() as u64;
    assert_eq!(all, before + 5_000);
    assert_eq!(control::residency_entry_count(&group.rows).expect("reads"), all);
}

#[test]
fn new_summary_is_appended_after_a_change_or_when_stale() {
    let mut group = Group::with_subjects(0);
    let count = |group: &Group| control::event_count(&group.rows).expect("reads");
    summarise(&mut group, 0);
    let first = count(&group);
    summarise(&mut group, 9);
    assert_eq!(count(&group), first);
    summarise(&mut group, 10);
    assert_eq!(count(&group), first + 1);
    assert_eq!(group.propose(&declared(1, "de")), Reply::Done);
    summarise(&mut group, 10);
    assert_eq!(count(&group), first + 3);
    assert_eq!(
        summarised_types(&group).last().map(String::as_str),
        Some("node-claims")
    );
    // A clock was far ahead. No verifier accepts its summary, and the next summary does not have to wait
    // until that time.
    summarise(&mut group, 100_000);
    summarise(&mut group, 11);
    assert_eq!(count(&group), first + 5);
}

#[test]
fn node_declaration_is_recorded_only_when_it_changes() {
    let mut group = Group::with_subjects(0);
    let before = control::event_count(&group.rows).expect("reads");
    for provider in ["us", "us", "de", "us"] {
        assert_eq!(group.propose(&declared(1, provider)), Reply::Done);
    }
    assert_eq!(control::event_count(&group.rows).expect("reads"), before + 3);
    let unknown = group.propose(&declared(9, "de"));
    assert_eq!(unknown, Reply::Rejected(Rejection::NoSuchNode));
}
