//! Consent is affirmative, and its withdrawal binds every node and destroys a key.

use eunoe_client::erasure_types::{ErasureReason, ErasureState};
use eunoe_tests::wait::until_true;

use crate::cluster::run;
use crate::common::tenant::{Tenant, assert_ends, caught_up};

const GIVE: &str = "consent give anna --purpose marketing --notice chat --method checkbox";
const WITHDRAW: &str = "consent withdraw anna --purpose marketing";
const OFFER: &str = "append --ref anna --from visitor --purpose marketing --text offer";

#[test]
fn consent_needs_a_shown_notice_and_an_affirmative_act() {
    run(async |cluster| {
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
    });
}

#[test]
fn a_withdrawal_ends_tails_and_destroys_the_purpose_key() {
    run(async |cluster| {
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
            .run("verify receipt withdrawal.receipt --min-strength test --policy withdrawal.trust")
            .await;
    });
}

#[test]
fn a_new_consent_leaves_older_messages_unreadable() {
    run(async |cluster| {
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
    });
}

#[test]
fn a_conversation_without_another_purpose_is_erased() {
    run(async |cluster| {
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
    });
}

#[test]
fn a_subject_acts_only_for_itself() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "self-service").await;
        tenant.marketing_chat("anna").await;
        let anna = tenant.token("subject", "anna").await;
        let bert = tenant.token("subject", "bert").await;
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
    });
}
