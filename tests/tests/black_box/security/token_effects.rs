//! A token has no effect on people and tenants that it is not for.

use std::fs;

use eunoe_client::types::CreateConversationRequest;
use eunoe_client::{Context, Token};
use eunoe_tests::cluster::{Cluster, Setup, connect};
use serde_json::json;

use super::bad_calls::issuer::Issuer;
use crate::common::tenant::Tenant;

const POLICY: &str = r#"
controller = {name = "Shop", contact = "privacy@shop.example"}
purpose = [{name = "support", description = "Help", basis = "contract", categories = ["messages"]}]
tokens = {purposes = ["support"]}
"#;

async fn start(further_settings: &str) -> (Cluster, Issuer, tempfile::TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let (issuer, table) = Issuer::publish(&dir.path().join("jwks.json"));
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        data_groups: Some(1),
        tables: table + further_settings,
        ..Setup::default()
    })
    .await;
    cluster.until_newest_version(1).await;
    (cluster, issuer, dir)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_issuer_of_visitors_cannot_make_a_customer_the_agent_of_a_stranger() {
    let (cluster, issuer, _dir) = start("subject_prefix = \"visitor/\"\n").await;
    let shop = Tenant::new(&cluster, "shop");
    shop.run(&format!("policy apply {}", shop.write("policy.toml", POLICY)))
        .await;
    shop.run("conversation create --ref t --visitor customer/1 --agent agent/known")
        .await;
    for agent in ["customer/1", "customer/future", "agent/known"] {
        let claims = json!({"tenant": "shop", "eunoe_agent": agent});
        let token = issuer.token_with("subject", &format!("visitor/of-{agent}"), &claims);
        let any = cluster.context("platform", "shop", None);
        let visitor = connect(Context::with_token(
            any.endpoints,
            any.ca,
            Token::Text(token),
            "shop",
        ))
        .await;
        let request = CreateConversationRequest {
            request_id: "r".into(),
            purposes: vec!["support".into()],
            ..CreateConversationRequest::default()
        };
        let refused = visitor.create_conversation(request).await.map(drop).unwrap_err();
        assert!(
            refused.to_string().contains("`agent_prefix`"),
            "{agent}: {refused}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_for_one_tenant_revokes_only_that_tenants_tokens() {
    let (cluster, issuer, dir) = start("").await;
    let token = |tenant: &str, role: &str, subject: &str| {
        let file = dir.path().join(format!("{tenant}-{subject}"));
        fs::write(
            &file,
            issuer.token_with(role, subject, &json!({"tenant": tenant})),
        )
        .unwrap();
        format!("--token-file {}", file.display())
    };
    let acme = Tenant::with_policy(&cluster, "acme").await;
    let beta = Tenant::with_policy(&cluster, "beta").await;
    let revoke = format!(
        "cluster revoke --token-subject dora {}",
        token("acme", "operator", "olga")
    );
    assert_eq!(acme.run(&revoke).await["tenant"], "acme");
    let seal = format!("cluster seal {}", token("acme", "operator", "olga"));
    acme.assert_refused(&seal, "TENANT").await;
    let list = |tenant| format!("retention list {}", token(tenant, "dpo", "dora"));
    acme.assert_refused(&list("acme"), "TOKEN_REVOKED").await;
    beta.lines(&list("beta")).await;

    cluster
        .cli(&["cluster", "revoke", "--token-subject", "dora"])
        .await;
    beta.assert_refused(&list("beta"), "TOKEN_REVOKED").await;
}
