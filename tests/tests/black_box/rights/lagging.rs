//! A withdrawal binds a node that is cut off.

use std::time::Duration;

use eunoe_client::types::WithdrawConsentRequest;
use eunoe_client::{Client, ClientError, MessageQuery, input};
use eunoe_tests::cluster::{Cluster, Setup, connect};
use eunoe_tests::wait::until_true;

use crate::common::tenant::{Tenant, assert_ends, caught_up, until_upgraded};
use crate::erasure::SHORT_LEASE;

async fn read_marketing(client: &Client) -> Result<(), ClientError> {
    let mut pages = client.list_messages(MessageQuery::all(input::by_ref("anna"), "marketing"));
    pages.next_page().await.map(|_| ())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lagging_node_serves_nothing_after_a_withdrawal() {
    let cluster = Cluster::start_with(Setup {
        arguments: SHORT_LEASE,
        cuttable: true,
        ..Setup::default()
    })
    .await;
    until_upgraded(&cluster).await;
    let tenant = Tenant::with_policy(&cluster, "lagging").await;
    tenant.marketing_chat("anna").await;
    let mut context = cluster.context("platform", tenant.name, Some(3));
    context.timeouts.call = Duration::from_secs(3);
    let impatient = connect(context).await;
    let lagging = cluster.client_of(3, tenant.name).await;
    read_marketing(&lagging).await.unwrap();
    let mut tail = caught_up(&lagging, "anna", "marketing", 2).await;

    cluster.cut_off(3);
    let request = WithdrawConsentRequest {
        subject: "anna".into(),
        purpose: "marketing".into(),
        ..Default::default()
    };
    let client = cluster.client_of(1, tenant.name).await;
    client.withdraw_consent(request).await.unwrap();
    assert!(read_marketing(&impatient).await.is_err());
    cluster.heal();
    until_true("the node has caught up", async || {
        read_marketing(&lagging).await.unwrap_err().reason == "PURPOSE_ENDED"
    })
    .await;
    assert_ends(&mut tail, "PURPOSE_ENDED").await;
    tenant.assert_texts("--ref anna", &["help", "-"]).await;
}
