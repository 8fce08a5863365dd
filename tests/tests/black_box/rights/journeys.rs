//! One journey through each right, with real processes.

use eunoe_client::types::CreatePrivacyLinkRequest;
use serde_json::json;

use super::start_cluster;
use crate::common::desk::assert_column;
use crate::common::scenario::string;
use crate::common::tenant::{POLICY, Tenant, assert_ends, caught_up};

const OFFER: &str = "append --ref anna --from visitor --purpose marketing --text offer";

#[tokio::test(flavor = "multi_thread")]
async fn policies_consent_and_rights_bind_every_node() {
    let cluster = start_cluster().await;
    let shop = Tenant::with_policy(&cluster, "shop").await;
    let anna = shop.chat("anna").await;
    shop.assert_refused_everywhere(
        "conversation create --visitor anna --purpose sales",
        "PURPOSE_UNDECLARED",
    )
    .await;
    shop.assert_refused_everywhere(OFFER, "CONSENT_REQUIRED").await;
    shop.consent("anna").await;
    shop.run(OFFER).await;
    shop.assert_texts(&anna, &["help", "offer"]).await;

    let guest = shop.marketing_chat("guest").await;
    shop.run("subject link guest anna").await;
    let client = cluster.client_of(2, shop.name).await;
    let mut tail = caught_up(&client, "anna", "marketing", 2).await;
    shop.run("consent withdraw anna --purpose marketing --urgent --wait destroyed")
        .await;
    assert_ends(&mut tail, "PURPOSE_ENDED").await;
    shop.assert_refused_everywhere(OFFER, "PURPOSE_ENDED").await;
    shop.assert_texts(&guest, &["help", "-"]).await;

    let bert = shop.marketing_chat("bert").await;
    let mut tail = caught_up(&client, "anna", "support", 2).await;
    shop.run("subject restrict anna").await;
    assert_ends(&mut tail, "RESTRICTED").await;
    shop.assert_refused_everywhere("read --ref anna", "RESTRICTED")
        .await;
    shop.assert_texts(&bert, &["help", "offer"]).await;
    shop.run("subject lift anna --informed").await;
    shop.assert_texts(&anna, &["help", "-"]).await;

    shop.run("subject object bert --purpose marketing").await;
    shop.assert_refused_everywhere("read --ref bert --purpose marketing", "PURPOSE_ENDED")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_is_answered_from_start_to_end() {
    let cluster = start_cluster().await;
    let shop = Tenant::new(&cluster, "shop");
    let policy = POLICY.replace("recipients = [", "identifying = [\"email\"]\nrecipients = [");
    shop.run(&format!("policy apply {}", shop.write("policy.toml", &policy)))
        .await;
    let anna = shop.chat("anna").await;
    let bert = shop.chat("bert").await;
    shop.run("subject set anna email=anna@example.org").await;
    assert_column(&shop, "subject find anna@example.org", "subject", json!(["anna"])).await;

    let case = string(&shop.run("case open anna --kind erasure").await, "case");
    let erase = format!("subject erase anna --case {case}");
    shop.assert_refused_everywhere(&erase, "IDENTITY_UNCONFIRMED")
        .await;
    shop.run(&format!("case confirm {case} --method reply")).await;
    shop.run("subject rectify --ref anna --seq 1 --text corrected")
        .await;
    shop.assert_texts(&anna, &["corrected"]).await;

    let request = CreatePrivacyLinkRequest {
        subject: "anna".into(),
        case_id: case.clone(),
        ..Default::default()
    };
    let dpo = shop.client_of("dpo", "officer").await;
    let link = dpo.create_privacy_link(request).await.unwrap();
    let by_link = format!("--token-file {}", shop.write("link", &link.token));
    let export = shop.export("anna", "copy", &by_link).await;
    assert!(
        export.contains("corrected") && export.contains("anna@example.org"),
        "{export}"
    );
    assert!(!export.contains("bert"), "{export}");

    shop.run(&erase).await;
    shop.run(&format!("case close {case} --outcome fulfilled")).await;
    shop.assert_texts(&anna, &["ERASED"]).await;
    shop.assert_texts(&bert, &["help"]).await;
    assert_column(&shop, "subject find anna@example.org", "subject", json!([])).await;
}
