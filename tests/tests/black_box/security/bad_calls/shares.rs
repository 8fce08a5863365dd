//! No single node's word makes another destroy its shares or hand out a key. Each caller tries every peer call that
//! does either.

use std::fs;
use std::path::Path;

use bytes::Bytes;
use eunoe_core::control::HOLDS_NONE;
use eunoe_crypto::{HandOver, SecretBytes, SecretKey};
use eunoe_evidence::{Attester, Statement};
use eunoe_proto::peer::peer_service_client::PeerServiceClient;
use eunoe_proto::peer::{
    ConfirmDepartureRequest, InstallRootRequest, OpenHandOverRequest, PingRequest, ReleaseRootRequest,
    ReportRollbackRequest, RetireRequest,
};
use eunoe_tests::cluster::Cluster;
use eunoe_tests::wait::{until, until_true};
use eunoe_types::BootId;
use eunoe_vault::Slot;

use super::caller::Http;
use super::non_voters::caller;
use super::stolen_keys::peer_client;
use crate::erasure::{TENANT, URGENT_REKEYS_ONLY, assert_intact, create_chat, start};
use crate::faults::steps::list;
use crate::residency::suspension::run_node_command;
use crate::restore::world::NewNode;
use crate::security::forensics::kid;

/// The nodes that are called.
const VICTIMS: [u64; 2] = [1, 2];
const LEARNER: u64 = 6;

/// Both keys of a node.
struct Intruder {
    node: u64,
    signing: Attester,
}

impl Intruder {
    fn of(node: u64, data_dir: &Path) -> Self {
        let seed = fs::read(data_dir.join("signing.key")).unwrap();
        let seed = SecretKey::derive("eunoe node attestation v1", &seed);
        Self {
            node,
            signing: Attester::from_seed(seed.expose()),
        }
    }

    fn connect(&self, cluster: &Cluster, victim: u64) -> PeerServiceClient<Http> {
        peer_client(cluster, &caller(cluster, self.node), victim)
    }

    async fn assert_gets_no_key(&self, cluster: &Cluster, victim: u64, root: Slot) {
        let realm = kid(&cluster.status_of(victim).await.realm).0;
        for whole in [false, true] {
            let keys = HandOver::generate().unwrap();
            let payload = [&victim.to_be_bytes()[..], &keys.public()].concat();
            let request = ReleaseRootRequest {
                epoch: root.epoch,
                attempt: root.attempt,
                boot_id: Bytes::copy_from_slice(BootId([0xb7; 16]).as_bytes()),
                public_key: Bytes::copy_from_slice(&keys.public()),
                whole,
                signature: Bytes::copy_from_slice(&self.signing.sign(Statement::HandOver, &realm, &payload)),
                deferred_share: Bytes::new(),
            };
            assert!(self.connect(cluster, victim).release_root(request).await.is_err());
        }
    }

    /// A new share would replace the one of an attempt that the victim has stored.
    async fn assert_installs_nothing(&self, cluster: &Cluster, victim: u64, root: Slot) {
        let mut peer = self.connect(cluster, victim);
        let Ok(keys) = peer.open_hand_over(OpenHandOverRequest {}).await else {
            return;
        };
        let share_key = keys.get_ref().share_key[..].try_into().unwrap();
        let request = InstallRootRequest {
            epoch: root.epoch,
            attempt: root.attempt,
            root: Bytes::new(),
            share: HandOver::seal_to(share_key, &SecretBytes::new(vec![7; 64]))
                .unwrap()
                .into(),
        };
        assert!(peer.install_root(request).await.is_err());
    }

    async fn assert_harmless(&self, cluster: &Cluster) {
        for victim in VICTIMS {
            let root = share(cluster, victim).await;
            let mut peer = self.connect(cluster, victim);
            assert!(peer.retire(RetireRequest {}).await.is_err());
            self.assert_gets_no_key(cluster, victim, root).await;
            self.assert_installs_nothing(cluster, victim, root).await;
            let answer = peer.report_rollback(false_report(victim)).await;
            assert!(!answer.is_ok_and(|it| it.get_ref().quarantined));
            assert_eq!(share(cluster, victim).await, root);
        }
    }
}

/// Claims that a node was rolled back, and had destroyed all its shares before.
fn false_report(node: u64) -> ReportRollbackRequest {
    ReportRollbackRequest {
        node_id: node,
        quarantined: true,
        attested_epoch: HOLDS_NONE,
        ..ReportRollbackRequest::default()
    }
}

/// Waits until a node's vault has exactly one share, and returns it.
async fn share(cluster: &Cluster, node: u64) -> Slot {
    until("the vault has one share", async || {
        let shares = list(&cluster.data_dir(node).join("vault"));
        (shares.len() == 1).then(|| shares[0])
    })
    .await
}

async fn upgraded() -> Cluster {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    for node in cluster.nodes() {
        cluster.until_newest_version(node).await;
    }
    cluster
}

/// Waits until the victims have destroyed the share that they had before a change of the holders.
async fn until_reshared(cluster: &Cluster, before: Slot) {
    for victim in VICTIMS {
        until_true("the root is shared again", async || {
            share(cluster, victim).await != before
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_learner_a_suspended_voter_and_a_removed_node_destroy_and_obtain_nothing() {
    let cluster = upgraded().await;
    let client = cluster.client_of(1, TENANT).await;
    let anna = create_chat(&client, "anna").await;
    let learner = NewNode::learner(&cluster, LEARNER).await;
    let intruder = Intruder::of(LEARNER, &learner.data_dir);
    for victim in VICTIMS {
        until_true("the learner is admitted", async || {
            intruder
                .connect(&cluster, victim)
                .ping(PingRequest {})
                .await
                .is_ok()
        })
        .await;
    }
    intruder.assert_harmless(&cluster).await;

    let intruder = Intruder::of(3, &cluster.data_dir(3));
    let before = share(&cluster, 1).await;
    run_node_command(&cluster, &["suspend", "--reason", "moved"], 3).await;
    until_reshared(&cluster, before).await;
    intruder.assert_harmless(&cluster).await;

    cluster.kill(3).await;
    let operator = cluster.operator_of(1).await;
    let before = share(&cluster, 1).await;
    operator.cluster().promote_node(LEARNER).await.unwrap();
    until_reshared(&cluster, before).await;
    let before = share(&cluster, 1).await;
    cluster
        .cli(&[
            "cluster", "remove", "3", "--lost", "--role", "operator", "--node", "1",
        ])
        .await;
    until_reshared(&cluster, before).await;
    intruder.assert_harmless(&cluster).await;
    assert_intact(&client, &anna).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_voter_in_good_standing_empties_no_vault() {
    let cluster = upgraded().await;
    let root = share(&cluster, 1).await;
    let mut voter = peer_client(&cluster, &caller(&cluster, 3), 1);
    assert!(voter.retire(RetireRequest {}).await.is_err());
    assert!(voter.confirm_departure(ConfirmDepartureRequest {}).await.is_err());

    // Its report quarantines the node, which would then destroy the shares that it has attested to have destroyed.
    let answer = voter.report_rollback(false_report(1)).await.unwrap();
    assert!(answer.get_ref().quarantined);
    until_true("the node has left", async || {
        cluster.log(1).contains("the node stops: node 1 is quarantined")
    })
    .await;
    assert!(list(&cluster.data_dir(1).join("vault")).contains(&root));
}
