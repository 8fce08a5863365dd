//! The steps of a case, and what a DPO may do for one.

use serde_json::{Value, json};

use crate::cluster::run;
use crate::common::tenant::Tenant;

pub(super) async fn open(tenant: &Tenant<'_>, options: &str) -> String {
    let opened = tenant.run(&format!("case open {options} --kind erasure")).await;
    opened["case"].as_str().unwrap().to_owned()
}

pub(super) async fn steps(tenant: &Tenant<'_>, case: &str, key: &str) -> Value {
    let shown = tenant.run(&format!("case show {case}")).await;
    shown["steps"]
        .as_array()
        .unwrap()
        .iter()
        .map(|step| step[key].clone())
        .collect()
}

#[test]
fn a_dpo_exports_and_erases_only_for_a_confirmed_case() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "answer-all").await;
        shop.chat("anna").await;
        shop.chat("bert").await;
        let dpo = shop.token("dpo", "officer").await;
        let case = open(&shop, &format!("anna {dpo}")).await;
        let for_case = format!("--case {case} {dpo}");
        shop.assert_refused(&format!("subject export anna -o answer-none {dpo}"), "ROLE")
            .await;
        for action in ["export anna -o answer-none", "erase anna"] {
            shop.assert_refused(&format!("subject {action} {for_case}"), "IDENTITY_UNCONFIRMED")
                .await;
        }
        shop.assert_refused(
            &format!("case confirm {case} --method reply --role platform"),
            "ROLE",
        )
        .await;
        shop.run(&format!("case confirm {case} --method reply {dpo}"))
            .await;
        for action in ["export bert -o answer-none", "erase bert"] {
            shop.assert_refused(&format!("subject {action} {for_case}"), "NOT_FOUND")
                .await;
        }
        assert!(
            shop.export("anna", "copy", &for_case)
                .await
                .contains("\"text\":\"help\"")
        );
        shop.run(&format!("subject restrict anna --case {case}")).await;
        let erase = format!("subject erase anna --hold 3600 --request-id once {for_case}");
        let erasure = shop.run(&erase).await["request"].clone();
        assert!(erasure.is_string() && shop.run(&erase).await["request"] == erasure);
        shop.run(&format!("case close {case} --outcome fulfilled {dpo}"))
            .await;
        let kinds = [
            "OPENED",
            "IDENTITY_CONFIRMED",
            "EXPORTED",
            "RESTRICTED",
            "ERASURE_REQUESTED",
            "CLOSED",
        ];
        assert_eq!(steps(&shop, &case, "kind").await, json!(kinds));
        assert_eq!(steps(&shop, &case, "erasure").await[4], erasure);
        let actors = json!(["officer", "officer", "officer", null, "officer", "officer"]);
        assert_eq!(steps(&shop, &case, "actor").await, actors);
        shop.run("subject erase officer").await;
        assert_eq!(steps(&shop, &case, "actor").await, json!(vec![Value::Null; 6]));
    });
}

#[test]
fn an_unknown_address_is_never_erased() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "answer-unknown").await;
        let case = open(&shop, "anna@example.com").await;
        shop.run(&format!("case confirm {case} --method other")).await;
        shop.run("subject find anna@example.com").await;
        let erase = format!("subject erase anna@example.com --case {case}");
        shop.assert_refused_everywhere(&erase, "NOTHING_STORED").await;
        assert!(shop.lines("erasure list").await.is_empty());
        shop.run(&format!("case close {case} --outcome fulfilled")).await;
        shop.assert_refused(&erase, "CASE_CLOSED").await;
    });
}

#[test]
fn a_deferred_erasure_is_a_step() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "answer-held").await;
        shop.chat("anna").await;
        shop.run("hold place --subject anna --ground legal-claims --review 2099-01-31")
            .await;
        let case = open(&shop, "anna").await;
        shop.run(&format!("case confirm {case} --method sign-in")).await;
        shop.assert_refused(&format!("subject erase anna --case {case}"), "LEGAL_HOLD")
            .await;
        let deferred = shop.run("hold deferred").await["request"].clone();
        assert!(deferred.is_string());
        assert_eq!(
            steps(&shop, &case, "erasure").await,
            json!([null, null, deferred])
        );
    });
}
