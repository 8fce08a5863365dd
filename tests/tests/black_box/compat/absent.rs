//! Released programs and vaults, and holders that are away during a re-key.

use std::fs;

use eunoe_tests::cluster::Cluster;
use eunoe_tests::wait::until_true;
use rcgen::KeyPair;
use serde_json::Value;

use super::data::ReleasedData;
use super::{BASELINE, Cli, Release, assert_same};
use crate::common::tenant::until_upgraded;
use crate::erasure::absent::{History, until_absent, until_shares_can_be_deferred};
use crate::erasure::{SHORT_LEASE, start, until_shared_among};
use crate::residency::report::with;
use crate::security::bad_calls::caller::{Caller, Identity};
use crate::security::revocation::{call, certify, listener};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn the_released_cli_verifies_receipts_that_depend_on_an_absent_holder() {
    let cluster = start(SHORT_LEASE).await;
    until_shares_can_be_deferred(&cluster).await;
    let [old, new] = Cli::both(BASELINE, &cluster).map(|cli| cli.with("--tenant demo --node 1"));
    for name in ["first", "second"] {
        new.store_chat(name).await;
    }
    cluster.terminate(3).await;

    // The first root with a deferred share cannot unwrap this key.
    new.erase_with_evidence("first").await;
    until_absent(&cluster, &[3]).await;
    for cli in [&old, &new] {
        let receipt = &cli.verify_evidence("first").await[0];
        assert_eq!(receipt["grade"], "threshold");
        assert_eq!(receipt["not_proved"].as_object().unwrap().len(), 10, "{receipt}");
    }

    new.erase_with_evidence("second").await;
    for cli in [&old, &new] {
        let verified = cli.verify_evidence("second").await;
        assert!(verified[0]["not_proved"]["A11"].is_string(), "{verified}");
        assert_eq!(verified[3]["unknown"], 0, "{verified}");
        assert_eq!(verified[3]["valid"], true);
    }
}

/// If the release recorded no share keys, the absent node's key is derived from the released root's shares.
pub(super) async fn a_node_that_misses_the_first_re_key_stays_a_holder(release: Release) {
    let mut data = ReleasedData::start(release).await;
    release.until_upgraded(&data.cluster).await;
    until_shared_among(&data.cluster, &[1, 2, 3]).await;

    data.upgrade().await;
    until_upgraded(&data.cluster).await;
    let history = History::with_absence(&data.cluster, &[3]).await;
    history.assert_survives_loss_of(&mut data.cluster, &[2]).await;
}

/// The release writes everything while node 3 is away, so nodes 1 and 3 have the root only through the
/// deferred share.
pub(super) async fn revocations_and_a_deferred_share_survive_the_loss_of_a_node(release: Release) {
    let mut data = ReleasedData::start(release).await;
    release.until_upgraded(&data.cluster).await;
    until_shared_among(&data.cluster, &[1, 2, 3]).await;
    let [old, new] = Cli::both(release, &data.cluster);
    let operator = old.with("--role operator --node 1");
    let stolen = certify(&data.cluster, &KeyPair::generate().unwrap()).await;
    fs::write(data.cluster.dir().join("stolen.pem"), &stolen.cert).unwrap();
    let stolen = with(stolen);
    operator.run("cluster revoke --certificate stolen.pem").await;
    operator.run("cluster revoke --token-subject agent/tom").await;
    data.cluster.terminate(3).await;
    data.write().await;
    until_absent(&data.cluster, &[3]).await;
    until_true("the revocations are exported", async || {
        operator.run("cluster revocations").await[0]["awaits_export"] == false
    })
    .await;
    let revoked = revocations(&operator).await;
    assert_eq!(revoked.as_array().unwrap().len(), 2, "{revoked}");
    data.stop_and_copy().await;

    data.open_directories(&[1, 3]).await;
    for node in [1, 3] {
        let endpoint = &data.cluster.context("platform", "demo", Some(node)).endpoints[0];
        assert_revoked(&data.cluster, &new, endpoint, &revoked, &stolen).await;
    }

    data.return_to_copy().await;
    let node = data.restore(&[1, 3]).await;
    assert_revoked(&data.cluster, &new, &node.endpoint(), &revoked, &stolen).await;
}

async fn revocations(operator: &Cli) -> Value {
    operator.run("cluster revocations").await[0]["revocations"].take()
}

/// The node lists the revocations, and refuses the stolen key but not another.
async fn assert_revoked(cluster: &Cluster, cli: &Cli, endpoint: &str, expected: &Value, stolen: &Caller) {
    let operator = cli.with(&format!("--role operator --endpoint {endpoint}"));
    assert_same(&revocations(&operator).await, expected);
    let address = listener(cluster, endpoint);
    let other = with(Identity::of_cluster(&cluster.dir().join("tls"), "dpo"));
    call(&other, &address).await.unwrap();
    assert!(call(stolen, &address).await.is_err());
}
