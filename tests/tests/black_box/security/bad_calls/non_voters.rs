//! Checks that the certificate and key of a learner or a recovery holder lead no group.

use bytes::Bytes;
use eunoe_proto::peer::change_group_request::Change;
use eunoe_proto::peer::{ChangeGroupRequest, ChangeRefusal, PingRequest, ProposeRequest, RetireRequest};
use eunoe_tests::cluster::Cluster;
use eunoe_tests::wait::until_true;
use tonic::Code;

use super::caller::{Caller, Identity};
use super::stolen_keys::{TERM, claim, peer_client};
use crate::erasure::{TENANT, URGENT_REKEYS_ONLY, assert_intact, create_chat, start};
use crate::restore::world::NewNode;

const LEARNER: u64 = 6;
const HOLDER: u64 = 7;

pub(super) fn caller(cluster: &Cluster, node: u64) -> Caller {
    let tls = cluster.dir().join("tls");
    Caller {
        identity: Some(Identity::of_cluster(&tls, &format!("node-{node}"))),
        ..Caller::default()
    }
}

fn promotion(group: u32, node: u64) -> ChangeGroupRequest {
    ChangeGroupRequest {
        group,
        change: Some(Change::Promote(node)),
        allow_no_spare: false,
    }
}

/// Asserts that `node` lets neither key lead or become a voter.
async fn assert_refused_by(cluster: &Cluster, node: u64) {
    let connect = |id| peer_client(cluster, &caller(cluster, id), node);
    until_true(
        "the node admits the learner and knows the holder's role",
        async || {
            let proposal = ProposeRequest {
                group: 1,
                command: Bytes::new(),
            };
            let proposed = connect(HOLDER).propose(proposal).await;
            proposed.is_err_and(|status| status.message() == "the node is a recovery holder")
                && connect(LEARNER).ping(PingRequest {}).await.is_ok()
        },
    )
    .await;
    for group in cluster.status_of(node).await.groups {
        for id in [LEARNER, HOLDER] {
            let refused = connect(id)
                .raft_call(claim(group.id, id))
                .await
                .map(drop)
                .unwrap_err();
            assert_eq!(refused.code(), Code::PermissionDenied, "{refused}");
        }
        let answer = connect(LEARNER).change_group(promotion(group.id, LEARNER)).await;
        assert!(answer.unwrap().into_inner().refused() == ChangeRefusal::Members);
        let answer = connect(HOLDER).change_group(promotion(group.id, HOLDER)).await;
        assert_eq!(answer.map(drop).unwrap_err().code(), Code::PermissionDenied);
    }
    let retired = connect(LEARNER).retire(RetireRequest {}).await;
    assert_eq!(retired.map(drop).unwrap_err().code(), Code::Aborted);
    let status = cluster.status_of(node).await;
    assert!(
        status
            .nodes
            .iter()
            .any(|it| it.id == node && it.unsealed == Some(true))
    );
    for group in status.groups {
        assert!(
            group.term < TERM && group.voters == [1, 2, 3],
            "term {}, voters {:?}",
            group.term,
            group.voters
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_key_of_a_learner_or_a_recovery_holder_leads_no_group() {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    for node in cluster.nodes() {
        cluster.until_newest_version(node).await;
    }
    let _holder = NewNode::recovery(&cluster, HOLDER).await;
    let _learner = NewNode::learner(&cluster, LEARNER).await;
    for node in cluster.nodes() {
        assert_refused_by(&cluster, node).await;
    }
    assert_intact(&client, &anna).await;
}
