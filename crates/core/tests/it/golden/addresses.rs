//! Golden commands and rows for address changes, in a separate command history.

use eunoe_core::control::{AddressCommand, Addresses, Command, ReportAddresses, SetAddresses};
use eunoe_types::NodeId;

use super::control_commands::{assert_commands, rows_after};
use crate::support::table::{assert_golden, rows_of};

const COMMANDS: &[(&str, &str)] = &[
    ("raise the version", "010707"),
    ("set a peer address", "015001010003623a32"),
    ("report addresses", "0150020103613a3103633a3301"),
];

fn commands() -> Vec<(&'static str, Command<'static>)> {
    let addresses = |client: &str, peer: &str| Addresses {
        client: client.to_owned(),
        peer: peer.to_owned(),
    };
    let set = AddressCommand::Set(SetAddresses {
        node: NodeId(1),
        addresses: addresses("", "b:2"),
    });
    let report = AddressCommand::Report(ReportAddresses {
        node: NodeId(1),
        addresses: addresses("a:1", "c:3"),
        has_joined: true,
    });
    vec![
        ("raise the version", Command::RaiseVersion(7)),
        ("set a peer address", Command::Addresses(set)),
        ("report addresses", Command::Addresses(report)),
    ]
}

#[test]
fn commands_match_golden_bytes_and_decode() {
    assert_commands(COMMANDS, commands());
}

#[test]
fn report_rows_match_golden_bytes() {
    for (count, value) in [(2, "0100"), (3, "010103613a3103633a33")] {
        let rows = rows_after(2, commands().into_iter().take(count).collect());
        let all = rows_of(&rows).into_iter();
        let reports: Vec<_> = all.filter(|(key, _)| key.starts_with("80")).collect();
        assert_golden(&[("800000000000000001", value)], &reports);
    }
}
