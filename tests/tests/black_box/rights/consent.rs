//! Consent is affirmative, and its withdrawal binds every node and destroys a key.

use std::time::Duration;

use eunoe_client::erasure_types::{ErasureReason, ErasureState};
use eunoe_client::types::WithdrawConsentRequest;
use eunoe_client::{Client, ClientError, MessageQuery, input};
use eunoe_tests::cluster::{Cluster, Setup, connect};
use eunoe_tests::wait::until_true;
use futures::FutureExt as _;

use super::Scenario;
use super::tenant::{Tenant, assert_ends, caught_up, until_upgraded};
use crate::erasure::SHORT_LEASE;

const GIVE: &str = "consent give anna --purpose marketing --notice chat --method checkbox";
const WITHDRAW: &str = "consent withdraw anna --purpose marketing";
const OFFER: &str = "append --ref anna --from visitor --purpose marketing --text offer";

pub(super) fn scenarios(cluster: &Cluster) -> Vec<Scenario<'_>> {
    vec![
        consent_needs_a_shown_notice_and_an_affirmative_act(cluster).boxed_local(),
        a_withdrawal_ends_tails_and_destroys_the_purpose_key(cluster).boxed_local(),
        a_new_consent_leaves_older_messages_unreadable(cluster).boxed_local(),
        a_conversation_without_another_purpose_is_erased(cluster).boxed_local(),
        a_subject_acts_only_for_itself(cluster).boxed_local(),
    ]
}

async fn consent_needs_a_shown_notice_and_an_affirmative_act(cluster: &Cluster) {
    let tenant = Tenant::with_policy(cluster, "affirmative").await;
    tenant.chat("anna").await;
    tenant.assert_refused(GIVE, "NOTICE_NOT_SHOWN").await;
    tenant.run("notice shown anna --notice site").await;
    tenant
        .assert_refused(&GIVE.replace("chat", "site"), "NOTICE_NOT_SHOWN")
        .await;
    tenant.run("notice shown anna --notice chat").await;
    tenant
        .assert_refused(&format!("{GIVE} --pre-ticked"), "CONSENT_NOT_AFFIRMATIVE")
        .await;
    tenant.assert_refused_everywhere(OFFER, "CONSENT_REQUIRED").await;
    let given = tenant.run(GIVE).await;
    assert_eq!(given["state"], "CONSENTED");
    assert_eq!(given["method"], "CHECKBOX");
    assert_eq!(given["notice_version"], 1);
    for node in cluster.nodes() {
        tenant.run(&format!("{OFFER} --node {node}")).await;
    }
    tenant
        .assert_texts("--ref anna", &["help", "offer", "offer", "offer"])
        .await;
}

async fn a_withdrawal_ends_tails_and_destroys_the_purpose_key(cluster: &Cluster) {
    let tenant = Tenant::with_policy(cluster, "withdrawal").await;
    tenant.marketing_chat("anna").await;
    tenant.marketing_chat("bert").await;
    let client = cluster.client_of(2, tenant.name).await;
    let mut tail = caught_up(&client, "anna", "marketing", 2).await;
    let withdrawn = tenant.run(&format!("{WITHDRAW} --urgent --wait destroyed")).await;
    assert_eq!(withdrawn["state"], "WITHDRAWN");
    assert_eq!(withdrawn["erased_conversations"], 0);
    assert_eq!(withdrawn["redacted_messages"], 0);
    assert_ends(&mut tail, "PURPOSE_ENDED").await;
    for line in ["read --ref anna --purpose marketing", OFFER] {
        tenant.assert_refused_everywhere(line, "PURPOSE_ENDED").await;
    }
    tenant.assert_texts("--ref anna", &["help", "-"]).await;
    tenant
        .assert_texts("--ref bert --purpose marketing", &["help", "offer"])
        .await;

    assert_eq!(withdrawn["erasures"].as_array().unwrap().len(), 1);
    let id = withdrawn["erasures"][0].as_str().unwrap();
    let erasure = client.erasures().get(id).await.unwrap();
    assert!(erasure.state() == ErasureState::Destroyed);
    assert!(erasure.reason() == ErasureReason::PurposeEnded);
    tenant
        .run(&format!("erasure receipt {id} -o withdrawal.receipt"))
        .await;
    tenant.run("audit policy -o withdrawal.trust").await;
    tenant
        .run("verify receipt withdrawal.receipt --policy withdrawal.trust")
        .await;
}

async fn a_new_consent_leaves_older_messages_unreadable(cluster: &Cluster) {
    let tenant = Tenant::with_policy(cluster, "again").await;
    tenant.marketing_chat("anna").await;
    tenant.run(WITHDRAW).await;
    tenant.run(GIVE).await;
    tenant.append("anna", "marketing", "newer").await;
    tenant
        .assert_texts("--ref anna --purpose marketing", &["help", "-", "newer"])
        .await;
    let listed = tenant.run("consent list anna").await;
    let history = listed["history"].as_array().unwrap();
    let states: Vec<_> = history.iter().map(|it| it["state"].as_str().unwrap()).collect();
    assert_eq!(states, ["CONSENTED", "WITHDRAWN", "CONSENTED"]);
}

async fn a_conversation_without_another_purpose_is_erased(cluster: &Cluster) {
    let tenant = Tenant::with_policy(cluster, "only-marketing").await;
    tenant.consent("anna").await;
    tenant
        .run("conversation create --ref anna --visitor anna --purpose marketing")
        .await;
    tenant.append("anna", "marketing", "offer").await;
    let id = tenant
        .run("conversation show --ref anna --purpose marketing")
        .await["id"]
        .clone();
    tenant.run(WITHDRAW).await;
    let client = cluster.client(tenant.name).await;
    until_true("the purpose key and the conversation are erased", async || {
        let page = client.erasures().list(10).next_page().await.unwrap();
        page.unwrap_or_default().len() == 2
    })
    .await;
    tenant.run(GIVE).await;
    let which = format!("--id {} --purpose marketing", id.as_str().unwrap());
    tenant.assert_texts(&which, &["-"]).await;
}

async fn a_subject_acts_only_for_itself(cluster: &Cluster) {
    let tenant = Tenant::with_policy(cluster, "self-service").await;
    tenant.marketing_chat("anna").await;
    let (anna, bert) = (
        tenant.token("subject", "anna").await,
        tenant.token("subject", "bert").await,
    );
    for line in [
        "notice shown anna --notice chat",
        GIVE,
        "consent list anna",
        "subject get anna",
        "subject show anna",
        "subject export anna -o self-service-export",
        WITHDRAW,
        "subject restrict anna",
    ] {
        tenant.assert_refused(&format!("{line} {bert}"), "SUBJECT").await;
        tenant.run(&format!("{line} {anna}")).await;
    }
    for line in ["subject lift anna --informed", "subject link anna bert"] {
        tenant.assert_refused(&format!("{line} {anna}"), "ROLE").await;
    }
    let status = tenant.run("subject show anna").await;
    assert_eq!(status["restricted"], true);
    assert_eq!(status["decisions"][0]["state"], "WITHDRAWN");
}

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
