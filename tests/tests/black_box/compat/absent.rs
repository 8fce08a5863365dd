//! The last release's programs and vaults, and holders that are away during a re-key.

use eunoe_tests::cluster::{Cluster, Setup, programs};
use eunoe_tests::wait::until_true;
use serde_json::Value;

use super::records::BASELINE_VERSION;
use super::{BASELINE, Cli};
use crate::erasure::absent::{History, until_absent, until_shares_can_be_deferred};
use crate::erasure::{SHORT_LEASE, start, until_shared_among};
use crate::operations::upgrade::run_from_now_on;
use crate::rights::tenant::until_upgraded;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn the_released_cli_refuses_only_receipts_that_depend_on_an_absent_holder() {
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
    let by_new = new.verify_evidence("second").await;
    assert!(by_new[0]["not_proved"]["A11"].is_string(), "{by_new}");
    assert_eq!(by_new[3]["unknown"], 0, "{by_new}");
    let monitored = old.run("audit monitor second.log --policy second.policy").await;
    assert_eq!(monitored[0]["valid"], true);
    if BASELINE.is_this_build() {
        return;
    }
    let mut verify = old.command("verify receipt second.receipt --policy second.policy");
    let refused = verify.output().await.unwrap();
    assert_eq!(refused.status.code(), Some(3));
    let failure: Value = serde_json::from_slice(&refused.stderr).unwrap();
    assert_eq!(
        failure["error"]["message"],
        r#"the receipt's field "assumptions" has an invalid value"#
    );
}

/// The release recorded no share keys, so the absent node's key is derived from the released root's shares.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn a_node_that_misses_the_first_re_key_after_the_upgrade_stays_a_holder() {
    let directory = tempfile::tempdir().unwrap();
    let link = directory.path().join("eunoed");
    run_from_now_on(&link, &BASELINE.program("eunoed"));
    let mut cluster = Cluster::start_with(Setup {
        eunoed: link.clone(),
        arguments: SHORT_LEASE,
        ..Setup::default()
    })
    .await;
    until_true("the release has its newest cluster version", async || {
        cluster.status_of(1).await.cluster_version >= BASELINE_VERSION
    })
    .await;
    until_shared_among(&cluster, &[1, 2, 3]).await;

    run_from_now_on(&link, &programs::eunoed());
    for node in 1..=3 {
        cluster.terminate(node).await;
        cluster.restart(&[node]).await;
    }
    until_upgraded(&cluster).await;
    // The root is normally still the released one, but a released leader reshares it if it sees a restarted
    // node before that has checked its vault.
    let history = History::with_absence(&cluster, &[3]).await;
    history.assert_survives_loss_of(&mut cluster, &[2]).await;
}
