//! Golden commands, rows and leaves for egress (external sinks and third-country reads), in a separate
//! command history.

use eunoe_core::control::{
    Command, CountReads, EgressCommand, Instrument, RecordSink, RecordTransfer, SinkKind,
};
use eunoe_core::placement::Country;
use eunoe_types::{NodeId, TimeMs};

use super::control_commands::{assert_commands, leaf_before_end, rows_after};
use crate::support::table::{assert_golden, rows_of};

const COMMANDS: &[(&str, &str)] = &[
    (
        "send the vault's keys somewhere",
        "014c01010b64652f6672612f6672613184d795ffbc31",
    ),
    (
        "let a country read on clauses",
        "014c0202555301e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e985d795ffbc31",
    ),
    (
        "let another one read on rules",
        "014c0202494e02e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e985d795ffbc31",
    ),
    (
        "end that",
        "014c0202494e00eaeaeaeaeaeaeaeaeaeaeaeaeaeaeaeaeaeaeaeaeaeaeaeaeaeaeaeaeaeaeaea86d795ffbc31",
    ),
    ("count reads", "014c03010200b00902434863"),
];

const ROWS: &[(&str, &str)] = &[
    ("747661756c742f64652f6672612f66726131", ""),
    (
        "775553",
        "736363e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9",
    ),
    ("78", "00000000000004b0"),
    ("784348", "0000000000000063"),
];

fn commands() -> Vec<(&'static str, Command<'static>)> {
    let country = |code| Country::from_lower_case(code).expect("a valid country code");
    let transfer = |code, instrument, evidence, time| {
        EgressCommand::Transfer(RecordTransfer {
            country: country(code),
            instrument,
            evidence: [evidence; 32],
            time: TimeMs(time),
        })
    };
    let sink = RecordSink {
        kind: SinkKind::Vault,
        site: "de/fra/fra1".to_owned(),
        time: TimeMs(1_700_000_000_900),
    };
    let reads = CountReads {
        node: NodeId(1),
        reads: vec![(None, 1_200), (Some(country("ch")), 99)],
    };
    let all = [
        ("send the vault's keys somewhere", EgressCommand::Sink(sink)),
        (
            "let a country read on clauses",
            transfer("us", Some(Instrument::Clauses), 0xe9, 1_700_000_000_901),
        ),
        (
            "let another one read on rules",
            transfer("in", Some(Instrument::Rules), 0xe9, 1_700_000_000_901),
        ),
        ("end that", transfer("in", None, 0xea, 1_700_000_000_902)),
        ("count reads", EgressCommand::Reads(reads)),
    ];
    all.map(|(name, egress)| (name, Command::Egress(egress))).into()
}

#[test]
fn commands_match_golden_bytes_and_decode() {
    assert_commands(COMMANDS, commands());
}

#[test]
fn rows_and_leaves_match_golden_bytes() {
    let rows = rows_after(2, commands());
    let is_egress_row = |key: &str| ["74", "77", "78"].iter().any(|table| key.starts_with(table));
    let egress_rows: Vec<_> = rows_of(&rows)
        .into_iter()
        .filter(|(key, _)| is_egress_row(key))
        .collect();
    assert_golden(ROWS, &egress_rows);

    let leaf = |back| leaf_before_end(&rows, back);
    assert_eq!(
        leaf(4),
        r#"{"kind":"vault","site":"de/fra/fra1","t":"eunoe/sink@v1","time":1700000000900}"#
    );
    assert_eq!(
        leaf(1),
        concat!(
            r#"{"country":"IN","evidence":"6urq6urq6urq6urq6urq6urq6urq6urq6urq6urq6uo=","instrument":"none","#,
            r#""t":"eunoe/transfer@v1","time":1700000000902}"#
        )
    );
}
