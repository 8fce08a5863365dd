//! Recovery holders: nodes that store a share of each root and nothing else.

use eunoe_core::control::{self, Command, Rejection, Reply, Sharing, StartEpoch};
use eunoe_types::{Kid, NodeId, TimeMs};

use crate::control::group::{BOOT, Group, erasure_id, kid, node, process, request};

fn admit(group: &mut Group, id: u64, as_recovery: bool) -> Reply {
    let time = TimeMs(3);
    let node = node(id);
    group.propose(&match as_recovery {
        true => Command::AdmitRecovery { time, node },
        false => Command::AdmitNode { time, node },
    })
}

/// Starts a re-key whose root is granted to `grantees` and shared among all five nodes.
fn start_rekey(group: &mut Group, grantees: &[u64], keys: Vec<Kid>) -> Reply {
    let row = group.epoch();
    group.propose(&Command::StartEpoch(StartEpoch {
        epoch: row.epoch + 1,
        attempt: row.last_attempt + 1,
        keys,
        pages: Vec::new(),
        recipients: grantees.iter().map(|node| process(NodeId(*node), BOOT)).collect(),
        sharing: Sharing {
            holders: (1..=5).map(NodeId).collect(),
            threshold: 3,
        },
    }))
}

#[test]
fn a_recovery_holder_keeps_shares_and_is_never_given_a_root() {
    let mut group = Group::with_subjects(1);
    group.grant_all();
    for id in [4, 5, 5] {
        assert_eq!(admit(&mut group, id, true), Reply::Done);
    }
    group.register(4);
    let holders = control::recovery_holders(&group.rows).expect("decodes");
    assert_eq!(holders, [4, 5].map(NodeId));
    // A node's role never changes.
    for (id, as_recovery) in [(4, false), (1, true)] {
        let refused = admit(&mut group, id, as_recovery);
        assert_eq!(refused, Reply::Rejected(Rejection::NodeIdUsed));
    }

    assert_eq!(group.grant(4), Reply::Rejected(Rejection::NoSuchNode));
    let with_recovery_holder = start_rekey(&mut group, &[1, 2, 3, 4], Vec::new());
    assert_eq!(with_recovery_holder, Reply::Rejected(Rejection::NoSuchNode));
    let left_out = start_rekey(&mut group, &[1, 2], Vec::new());
    assert_eq!(left_out, Reply::Rejected(Rejection::BadSharing));
    assert_eq!(start_rekey(&mut group, &[1, 2, 3], Vec::new()), Reply::Done);
    group.switch();

    // A recovery holder's share blocks destruction like any other share.
    group.propose(&request(erasure_id(0), kid(0), 1, false));
    assert_eq!(start_rekey(&mut group, &[1, 2, 3], vec![kid(0)]), Reply::Done);
    group.switch();
    group.attest(1, 2);
    group.attest(2, 2);
    assert_eq!(group.missing(erasure_id(0)), [3, 4, 5].map(NodeId));
    group.attest(4, 2);
    assert_eq!(group.missing(erasure_id(0)), [NodeId(3)]);
}
