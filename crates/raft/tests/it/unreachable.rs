//! The cost of an unreachable peer.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::Effect;
use eunoe_raft::{GroupHandle, NodeParts, RaftNode};
use eunoe_store::{MemLog, MemStates};
use eunoe_types::{GroupId, NodeId};
use tempfile::TempDir;
use tokio::time::sleep;

use crate::support::ledger::Ledger;
use crate::support::net::{Link, Net};
use crate::support::{GROUP, command, config, eventually, peer, within};

const ABSENT: u64 = 3;

async fn open(id: u64, net: &Arc<Net>, dir: &TempDir) -> (RaftNode, GroupHandle) {
    let raft = RaftNode::new(NodeParts {
        id: NodeId(id),
        config: config(),
        log: MemLog::new(),
        states: Arc::new(MemStates::new(dir.path().join(id.to_string()))),
        transport: Arc::new(Link {
            from: id,
            net: Arc::clone(net),
        }),
        observer: Arc::new(|_: GroupId, _: &[Effect]| {}),
        blocking: eunoe_raft::Blocking::Pool,
    })
    .unwrap();
    let group = raft.start_group(GROUP, Arc::new(Ledger)).await.unwrap();
    net.plug(id, raft.clone());
    (raft, group)
}

#[tokio::test(start_paused = true)]
async fn an_unreachable_peer_is_retried_about_once_a_second() {
    let net = Arc::<Net>::default();
    let dir = TempDir::new().unwrap();
    let first = open(1, &net, &dir).await;
    let second = open(2, &net, &dir).await;
    let members = [1, 2, ABSENT].map(|id| (NodeId(id), peer(id)));
    first.1.initialize(members.into()).await.unwrap();
    let groups = [first.1, second.1];
    let mut number = 0;
    let mut attempts = Vec::new();
    for _ in 0..3 {
        let stream_count = || net.streams_of(1, ABSENT, GROUP) + net.streams_of(2, ABSENT, GROUP);
        let before = stream_count();
        let mut stored = 0;
        for _ in 0..100 {
            for group in &groups {
                number += 1;
                stored += u32::from(group.propose(command(number, 10)).await.is_ok());
            }
            sleep(Duration::from_millis(100)).await;
        }
        attempts.push((stream_count() - before, stored));
    }
    // Each period is ten seconds of continuous proposals. The backoff grows to a second, and proposals do not
    // shorten it.
    let (last, stored) = attempts[2];
    assert!(stored > 50, "too few entries to replicate: {attempts:?}");
    assert!((5..=15).contains(&last), "{attempts:?}");

    // When the absent node starts, it receives everything.
    let (absent, group) = open(ABSENT, &net, &dir).await;
    let all = || groups.iter().map(GroupHandle::applied).max().flatten();
    eventually("the last proposal is applied", || group.applied() == all()).await;
    for raft in [absent, first.0, second.0] {
        within("shutdown", raft.shutdown()).await;
    }
}
