//! The tokens of privacy links.

use std::time::Duration;

use eunoe_client::types::{CreatePrivacyLinkRequest, DescribeSubjectRequest};
use eunoe_client::{Client, Token};
use eunoe_tests::cluster::{Cluster, connect};

use super::Scenario;
use super::answering::open;
use super::tenant::Tenant;

pub(super) fn scenarios(cluster: &Cluster) -> Vec<Scenario<'_>> {
    vec![
        Box::pin(a_link_serves_only_the_rights_of_its_person(cluster)),
        Box::pin(a_changed_or_expired_link_is_refused(cluster)),
        Box::pin(a_dpo_needs_a_confirmed_case(cluster)),
    ]
}

async fn link(client: &Client, case_id: &str, ttl_seconds: u32) -> Result<String, String> {
    let request = CreatePrivacyLinkRequest {
        subject: "anna".into(),
        case_id: case_id.into(),
        ttl_seconds,
        ..Default::default()
    };
    let created = client.create_privacy_link(request).await;
    created
        .map(|it| it.token)
        .map_err(|error| error.reason.into_owned())
}

/// Returns whom a token stands for, when it is sent with a DPO's certificate.
pub(super) async fn holder(tenant: &Tenant<'_>, token: &str) -> Result<String, String> {
    let mut context = tenant.cluster.context("dpo", tenant.name, None);
    context.token = Some(Token::Text(token.to_owned()));
    let described = connect(context)
        .await
        .describe_subject(DescribeSubjectRequest::default())
        .await;
    described
        .map(|it| it.subject)
        .map_err(|error| error.reason.into_owned())
}

async fn a_link_serves_only_the_rights_of_its_person(cluster: &Cluster) {
    let (shop, other) = (
        Tenant::with_policy(cluster, "link-own").await,
        Tenant::with_policy(cluster, "link-other").await,
    );
    shop.marketing_chat("anna").await;
    shop.chat("bert").await;
    other.chat("anna").await;
    let own = shop.client_of("subject", "anna").await;
    assert_eq!(link(&own, "", 3_601).await.unwrap_err(), "INVALID_FIELD");
    let token = link(&own, "", 0).await.unwrap();
    assert_eq!(holder(&shop, &token).await.unwrap(), "anna");
    assert_eq!(holder(&other, &token).await.unwrap_err(), "TENANT");
    let by_link = format!("--token-file {}", shop.write("link", &token));
    assert!(
        shop.export("anna", "copy", &by_link)
            .await
            .contains("\"text\":\"offer\"")
    );
    shop.run(&format!("consent withdraw anna --purpose marketing {by_link}"))
        .await;
    for (line, reason) in [
        ("subject export bert -o link-none", "SUBJECT"),
        ("subject erase bert", "SUBJECT"),
        ("read --ref anna", "ROLE"),
        ("notice shown anna --notice site", "ROLE"),
    ] {
        shop.assert_refused(&format!("{line} {by_link}"), reason).await;
    }
    let erased = shop
        .run(&format!("subject erase anna --ticket link-ticket {by_link}"))
        .await;
    // The same reference is now another person's.
    shop.run("subject set anna email=new@example.com").await;
    assert_eq!(holder(&shop, &token).await.unwrap_err(), "ERASED");
    let show = format!("erasure show {} {by_link}", erased["request"].as_str().unwrap());
    shop.assert_refused(&show, "NOT_FOUND").await;
    shop.run(&format!("{show} --ticket link-ticket")).await;
}

async fn a_changed_or_expired_link_is_refused(cluster: &Cluster) {
    let (shop, other) = (
        Tenant::with_policy(cluster, "link-a").await,
        Tenant::with_policy(cluster, "link-b").await,
    );
    shop.chat("anna").await;
    let platform = shop.client_of("platform", "clerk").await;
    let token = link(&platform, "", 0).await.unwrap();
    for at in ["el1.link-a.".len(), 40, 60, token.len() - 2] {
        let mut changed = token.clone();
        changed.replace_range(at..=at, if &token[at..=at] == "A" { "B" } else { "A" });
        assert_eq!(
            holder(&shop, &changed).await.unwrap_err(),
            "TOKEN_SIGNATURE",
            "{at}"
        );
    }
    assert_eq!(
        holder(&other, &token.replace("link-a", "link-b"))
            .await
            .unwrap_err(),
        "TOKEN_SIGNATURE"
    );
    let token = link(&platform, "", 1).await.unwrap();
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert_eq!(holder(&shop, &token).await.unwrap_err(), "TOKEN_EXPIRED");
}

async fn a_dpo_needs_a_confirmed_case(cluster: &Cluster) {
    let shop = Tenant::with_policy(cluster, "link-case").await;
    shop.chat("anna").await;
    let (dpo, case) = (shop.client_of("dpo", "officer").await, open(&shop, "anna").await);
    assert_eq!(link(&dpo, "", 0).await.unwrap_err(), "INVALID_FIELD");
    assert_eq!(link(&dpo, &case, 0).await.unwrap_err(), "IDENTITY_UNCONFIRMED");
    shop.run(&format!("case confirm {case} --method reply")).await;
    assert_eq!(
        holder(&shop, &link(&dpo, &case, 259_200).await.unwrap())
            .await
            .unwrap(),
        "anna"
    );
    assert_eq!(
        shop.run(&format!("case show {case}")).await["steps"][2]["kind"],
        "LINK_CREATED"
    );
    let (of_case, own) = (
        link(&dpo, &case, 0).await.unwrap(),
        link(&shop.client_of("subject", "anna").await, "", 0)
            .await
            .unwrap(),
    );
    shop.run(&format!("case close {case} --outcome refused --ground forged"))
        .await;
    assert_eq!(holder(&shop, &of_case).await.unwrap_err(), "TOKEN_REVOKED");
    assert_eq!(holder(&shop, &own).await.unwrap(), "anna");
}
