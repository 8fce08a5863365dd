//! A holder is selected for a re-key, and dies before it has stored its share.

use eunoe_tests::cluster::instrumented::FailpointAction;
use eunoe_vault::Slot;

use super::{FailpointCluster, list};
use crate::erasure::absent::{History, until_absent, until_shares_can_be_deferred};
use crate::erasure::{TENANT, create_chat, erase, subject, until_destroyed};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn share_of_a_holder_that_dies_before_storing_it_is_deferred_by_a_second_attempt() {
    let mut stage = FailpointCluster::start(false).await;
    until_shares_can_be_deferred(&stage.cluster).await;
    let client = stage.cluster.client_of(1, TENANT).await;
    let live = vec![create_chat(&client, "bert").await];
    let erased = vec![create_chat(&client, "anna").await];
    stage.roles().await;
    let before = stage.only_share().await;
    let armed = stage.arm(3, "share-arrived", FailpointAction::Kill);
    let erasure = erase(&client, subject("anna", true)).await;
    let (destroyed, _) = until_destroyed(&client, &erasure.id).await;
    assert!(armed.is_reached());
    assert_eq!(destroyed.missing_nodes, [3]);
    until_absent(&stage.cluster, &[3]).await;
    let vault = |node| list(&stage.cluster.data_dir(node).join("vault"));
    assert_eq!(vault(3), [before]);
    // The attempts after genesis are numbered from 1.
    assert_eq!(vault(1), [Slot { epoch: 1, attempt: 2 }]);

    let history = History {
        live,
        erased,
        erasures: vec![erasure.id],
    };
    history.assert_survives_loss_of(&mut stage.cluster, &[2]).await;
}
