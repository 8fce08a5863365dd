//! A member's addresses follow an operator's command, or an edit of its own configuration.

use eunoe_core::control::{
    self, AddressCommand, Addresses, Command, NodeRow, Rejection, Reply, ReportAddresses, SetAddresses,
};
use eunoe_types::NodeId;

use crate::control::group::{Group, node};

fn at(client: &str, peer: &str) -> Addresses {
    Addresses {
        client: client.to_owned(),
        peer: peer.to_owned(),
    }
}

fn upgraded() -> Group {
    let mut group = Group::bootstrapped();
    assert_eq!(group.propose(&Command::RaiseVersion(7)), Reply::Done);
    group
}

fn set(group: &mut Group, id: u64, addresses: Addresses) -> Reply {
    let node = NodeId(id);
    group.propose(&Command::Addresses(AddressCommand::Set(SetAddresses {
        node,
        addresses,
    })))
}

fn report(group: &mut Group, id: u64, addresses: Addresses, has_joined: bool) -> Reply {
    group.propose(&Command::Addresses(AddressCommand::Report(ReportAddresses {
        node: NodeId(id),
        addresses,
        has_joined,
    })))
}

fn row(group: &Group, id: u64) -> NodeRow {
    let row = control::node(&group.rows, NodeId(id)).expect("decodes");
    row.expect("the node exists")
}

fn stored(group: &Group, id: u64) -> Addresses {
    Addresses::of(&row(group, id))
}

#[test]
fn a_command_changes_the_given_addresses_and_nothing_else() {
    let mut group = upgraded();
    for addresses in [at("a:1", "a:2"), at("", "b:2"), at("", "b:2")] {
        assert_eq!(set(&mut group, 2, addresses), Reply::Done);
    }
    let expected = NodeRow {
        client_address: "a:1".to_owned(),
        peer_address: "b:2".to_owned(),
        ..node(2)
    };
    assert_eq!([row(&group, 1), row(&group, 2)], [node(1), expected]);
}

#[test]
fn a_change_needs_version_7_and_a_member() {
    let mut old = Group::bootstrapped();
    let too_early = Reply::Rejected(Rejection::WrongVersion);
    assert_eq!(set(&mut old, 1, at("a:1", "a:2")), too_early);
    assert_eq!(report(&mut old, 1, at("a:1", "a:2"), false), too_early);
    assert_eq!(row(&old, 1), node(1));

    let mut group = upgraded();
    assert_eq!(group.propose(&Command::RemoveNode(NodeId(3))), Reply::Done);
    let absent = Reply::Rejected(Rejection::NoSuchNode);
    for id in [3, 4] {
        assert_eq!(set(&mut group, id, at("a:1", "a:2")), absent);
        assert_eq!(report(&mut group, id, at("a:1", "a:2"), false), absent);
    }
}

#[test]
fn a_command_cannot_take_the_address_of_a_member() {
    let mut group = upgraded();
    assert_eq!(set(&mut group, 1, at("a:1", "a:2")), Reply::Done);
    assert_eq!(set(&mut group, 2, at("b:1", "b:2")), Reply::Done);
    for taken in [at("a:1", ""), at("", "a:2"), at("c:1", "a:1"), at("", "b:1")] {
        assert_eq!(
            set(&mut group, 2, taken),
            Reply::Rejected(Rejection::AddressInUse)
        );
    }
    assert_eq!(stored(&group, 2), at("b:1", "b:2"));
    assert_eq!(group.propose(&Command::RemoveNode(NodeId(1))), Reply::Done);
    assert_eq!(set(&mut group, 2, at("a:1", "a:2")), Reply::Done);
}

#[test]
fn only_the_edited_part_of_a_report_replaces_a_command() {
    let mut group = upgraded();
    assert_eq!(report(&mut group, 1, at("a:1", "a:2"), false), Reply::Done);
    assert_eq!(stored(&group, 1), at("a:1", "a:2"));
    assert_eq!(set(&mut group, 1, at("b:1", "b:2")), Reply::Done);
    for (configured, expected) in [
        (at("a:1", "a:2"), at("b:1", "b:2")),
        (at("c:1", "a:2"), at("c:1", "b:2")),
        (at("c:1", "c:2"), at("c:1", "c:2")),
    ] {
        assert_eq!(report(&mut group, 1, configured, false), Reply::Done);
        assert_eq!(stored(&group, 1), expected);
    }
}

#[test]
fn a_first_report_does_not_replace_what_an_operator_gave() {
    let mut group = upgraded();
    assert_eq!(set(&mut group, 1, at("b:1", "b:2")), Reply::Done);
    for (id, has_joined) in [(1, false), (2, true)] {
        let given = stored(&group, id);
        assert_eq!(report(&mut group, id, at("a:1", "a:2"), has_joined), Reply::Done);
        assert_eq!(stored(&group, id), given);
        assert_eq!(report(&mut group, id, at("c:1", "c:2"), has_joined), Reply::Done);
        assert_eq!(stored(&group, id), at("c:1", "c:2"));
    }
}
