//! The tokens of privacy links.

use std::time::Duration;

use eunoe_client::erasure_types::{ErasureKind, ErasureState};
use eunoe_client::types::{CreatePrivacyLinkRequest, DescribeSubjectRequest};
use eunoe_client::{Client, Token};
use eunoe_tests::cluster::connect;
use eunoe_tests::wait::until_true;

use super::answering::open;
use crate::cluster::run;
use crate::common::tenant::Tenant;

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

#[test]
fn a_link_serves_only_the_rights_of_its_person() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "link-own").await;
        let other = Tenant::with_policy(cluster, "link-other").await;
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
    });
}

#[test]
fn a_changed_or_expired_link_is_refused() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "link-a").await;
        let other = Tenant::with_policy(cluster, "link-b").await;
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
        cluster.world.advance(Duration::from_secs(2)).await;
        assert_eq!(holder(&shop, &token).await.unwrap_err(), "TOKEN_EXPIRED");
    });
}

#[test]
fn a_dpo_needs_a_confirmed_case() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "link-case").await;
        shop.chat("anna").await;
        let dpo = shop.client_of("dpo", "officer").await;
        let case = open(&shop, "anna").await;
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
        let of_case = link(&dpo, &case, 0).await.unwrap();
        let own = link(&shop.client_of("subject", "anna").await, "", 0)
            .await
            .unwrap();
        shop.run(&format!("case close {case} --outcome refused --ground forged"))
            .await;
        assert_eq!(holder(&shop, &of_case).await.unwrap_err(), "TOKEN_REVOKED");
        assert_eq!(holder(&shop, &own).await.unwrap(), "anna");
    });
}

#[test]
fn a_person_opens_one_case_of_a_kind_and_its_file_number_outlasts_them() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "link-case").await;
        shop.chat("anna").await;
        shop.chat("bertram").await;
        let token = link(&shop.client_of("subject", "anna").await, "", 0)
            .await
            .unwrap();
        let by_link = format!("--token-file {}", shop.write("link-case", &token));
        let ask = async |options: &str| {
            let opened = shop.run(&format!("case open anna {options} {by_link}")).await;
            assert!(opened["conversations"].is_null());
            opened["case"].as_str().unwrap().to_owned()
        };
        let note = "--kind rectification --note wrong";
        let (first, again) = tokio::join!(ask(note), ask(note));
        assert_eq!(first, again);
        assert_ne!(first, ask("--kind access").await);
        for (line, reason) in [
            ("case open anna --kind rectification --note other", "CASE_OPEN"),
            (
                "case open anna --kind restriction --received 2020-01-01",
                "INVALID_FIELD",
            ),
            (
                "case open anna --kind restriction --file-number 1",
                "INVALID_FIELD",
            ),
            ("case open bertram --kind access", "SUBJECT"),
            (&format!("case number {first} 1"), "ROLE"),
            (&format!("case show {first}"), "ROLE"),
        ] {
            shop.assert_refused(&format!("{line} {by_link}"), reason).await;
        }
        let unknown = eunoe_client::types::OpenCaseRequest {
            kind: eunoe_client::types::CaseKind::Access.into(),
            ..Default::default()
        };
        let refused = shop.client_of("subject", "carla").await.open_case(unknown).await;
        assert_eq!(refused.err().unwrap().reason, "NOT_FOUND");
        shop.run(&format!("case close {first} --outcome fulfilled")).await;
        let second = ask(note).await;
        assert_ne!(first, second);

        for number in ["DSR-Bertram", "b@example.org", &"7".repeat(65)] {
            let line = format!("case open bertram --kind access --file-number {number}");
            shop.assert_refused(&line, "INVALID_FIELD").await;
        }
        let third = shop
            .run("case open anna --kind erasure --file-number DSR-3")
            .await;
        shop.run(&format!("case number {second} DSR-2")).await;
        shop.run("subject erase anna").await;
        for (id, number) in [(&*second, "DSR-2"), (third["case"].as_str().unwrap(), "DSR-3")] {
            let case = shop.run(&format!("case show {id}")).await;
            assert!(
                case["file_number"] == number && case["subject"].is_null() && case["note"].is_null(),
                "{case}"
            );
        }
    });
}

#[test]
fn a_withdrawal_is_not_listed_as_the_erasure_of_a_person() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "link-withdrawn").await;
        shop.marketing_chat("anna").await;
        shop.chat("bert").await;
        let withdrawn = shop.run("consent withdraw anna --purpose marketing").await;
        let id = withdrawn["erasures"][0].as_str().unwrap();
        shop.run("subject erase bert --urgent --reason purpose-ended")
            .await;
        let dpo = shop.client_of("dpo", "dana").await;
        until_true("the purpose key is destroyed", async || {
            let erasure = dpo.erasures().get(id).await.unwrap();
            assert!(erasure.kind() == ErasureKind::Purpose);
            erasure.state() == ErasureState::Destroyed
        })
        .await;
        let listed = dpo.erasures().page(10, "").await.unwrap().erasures;
        assert_eq!(
            listed
                .iter()
                .filter(|it| it.kind() == ErasureKind::Subject)
                .count(),
            1
        );
    });
}
