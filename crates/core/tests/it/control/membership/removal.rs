//! A removal is recorded from its start until it is complete or cancelled.

use eunoe_core::control::{self, Command, NodeState, Rejection, RemovalCommand, RemovalRequest, Reply};
use eunoe_types::NodeId;

use crate::control::group::{GENESIS_TIME, Group, node};

const GRACEFUL: RemovalRequest = RemovalRequest {
    node: NodeId(2),
    lost: false,
    allow_no_spare: true,
};
const LOST: RemovalRequest = RemovalRequest {
    node: NodeId(3),
    lost: true,
    allow_no_spare: false,
};

fn start(group: &mut Group, request: RemovalRequest) -> Reply {
    group.propose(&Command::Removal(RemovalCommand::Start(request)))
}

/// Returns the state and the pending removal of the request's node.
fn status(group: &Group, request: RemovalRequest) -> (NodeState, Option<RemovalRequest>) {
    let row = control::node(&group.rows, request.node).expect("decodes");
    let pending = control::pending_removal(&group.rows, request.node).expect("decodes");
    (row.expect("the node exists").state, pending)
}

fn removing_both() -> Group {
    let mut group = Group::bootstrapped();
    assert_eq!(group.propose(&Command::RaiseVersion(8)), Reply::Done);
    for request in [GRACEFUL, LOST] {
        assert_eq!(start(&mut group, request), Reply::Done);
    }
    assert_eq!(status(&group, GRACEFUL), (NodeState::Leaving, Some(GRACEFUL)));
    assert_eq!(status(&group, LOST), (NodeState::Admitted, Some(LOST)));
    group
}

#[test]
fn before_version_8_a_leaving_node_has_the_strictest_request() {
    let mut group = Group::bootstrapped();
    assert_eq!(
        start(&mut group, GRACEFUL),
        Reply::Rejected(Rejection::WrongVersion)
    );
    assert_eq!(group.propose(&Command::MarkLeaving(GRACEFUL.node)), Reply::Done);
    assert_eq!(
        status(&group, GRACEFUL).1,
        Some(RemovalRequest::of(GRACEFUL.node))
    );
}

#[test]
fn a_second_graceful_removal_and_an_unknown_node_are_rejected() {
    let mut group = removing_both();
    let before = group.rows.clone();
    for (id, rejection) in [(1, Rejection::AnotherLeaving), (9, Rejection::NoSuchNode)] {
        let reply = start(&mut group, RemovalRequest::of(NodeId(id)));
        assert_eq!(reply, Reply::Rejected(rejection));
    }
    assert_eq!(group.rows, before);
}

#[test]
fn a_request_ends_with_the_removal_or_a_new_admission() {
    for request in [GRACEFUL, LOST] {
        let mut group = removing_both();
        let time = GENESIS_TIME;
        let node = node(request.node.0);
        assert_eq!(group.propose(&Command::AdmitNode { time, node }), Reply::Done);
        assert_eq!(status(&group, request), (NodeState::Admitted, None));

        let mut group = removing_both();
        assert_eq!(group.propose(&Command::RemoveNode(request.node)), Reply::Done);
        assert_eq!(start(&mut group, request), Reply::Done, "a late retry");
        assert_eq!(status(&group, request), (NodeState::Removed, None));
    }
}

#[test]
fn only_a_removal_as_lost_is_withdrawn_for_a_node_that_responds() {
    let mut group = removing_both();
    for request in [GRACEFUL, LOST] {
        let command = Command::Removal(RemovalCommand::NotLost(request.node));
        assert_eq!(group.propose(&command), Reply::Done);
    }
    assert_eq!(status(&group, GRACEFUL).1, Some(GRACEFUL));
    assert_eq!(status(&group, LOST).1, None);
}
