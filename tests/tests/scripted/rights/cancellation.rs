//! The data of a waiting erasure is not gone, and a cancellation leaves everything as it would be without the erasure.

use eunoe_tests::wait::until_true;
use serde_json::{Value, json};

use crate::cluster::run;
use crate::common::rights::{hold, start_of};
use crate::common::scenario::string;
use crate::common::tenant::Tenant;
use crate::rights::answering::{open, steps};

/// Starts an erasure that stays FENCED, and returns the command that cancels it.
pub(super) async fn fence(shop: &Tenant<'_>, erase: &str) -> String {
    let erasure = shop.run(&format!("{erase} --hold 86400")).await;
    format!("erasure cancel {}", string(&erasure, "request"))
}

#[test]
fn a_reused_reference_stays_with_the_newer_conversation() {
    run(async |cluster| {
        for (name, erase) in [
            ("reuse-chat", "conversation erase --ref anna"),
            ("reuse-person", "subject erase anna"),
        ] {
            let shop = Tenant::with_policy(cluster, name).await;
            let older = shop.chat("anna").await;
            let cancel = fence(&shop, erase).await;
            shop.run("conversation create --ref anna --visitor bert --purpose support")
                .await;
            shop.run(&cancel).await;
            shop.append("anna", "support", "code").await;
            shop.assert_texts("--ref anna", &["code"]).await;
            shop.assert_texts(&older, &["help"]).await;

            // It does not return to the older one either.
            shop.run("conversation erase --ref anna").await;
            shop.run("conversation create --ref anna --visitor cleo --purpose support")
                .await;
            shop.append("anna", "support", "third").await;
            shop.assert_texts("--ref anna", &["third"]).await;
            shop.assert_texts(&older, &["help"]).await;
        }
    });
}

#[test]
fn a_reinstated_conversation_gets_the_cleanup_that_it_missed() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "cancel-cleanup").await;
        shop.run("conversation create --ref anna --visitor anna --purpose support --purpose fraud")
            .await;
        shop.append("anna", "fraud", "score").await;
        let cancel = fence(&shop, "conversation erase --ref anna").await;
        let case = string(&shop.run("subject object anna --purpose fraud").await, "case");
        shop.run(&format!("case close {case} --outcome fulfilled")).await;
        shop.run(&cancel).await;
        until_true("the message is removed", async || {
            shop.run("read --ref anna --purpose support").await["state"] == "REDACTED"
        })
        .await;
    });
}

#[test]
fn a_cancellation_is_a_step_of_a_closed_case() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "cancel-step").await;
        shop.chat("anna").await;
        let case = open(&shop, "anna").await;
        shop.run(&format!("case confirm {case} --method reply")).await;
        let cancel = fence(&shop, &format!("subject erase anna --case {case}")).await;
        shop.run(&format!("case close {case} --outcome fulfilled")).await;
        shop.run(&cancel).await;
        let kinds = steps(&shop, &case, "kind").await;
        let last = kinds.as_array().unwrap().last_chunk::<3>().unwrap();
        assert_eq!(last, &["ERASURE_REQUESTED", "CLOSED", "ERASURE_CANCELLED"]);
    });
}

#[test]
fn a_hold_covers_the_earlier_key_of_a_person_who_has_returned() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "cancel-hold").await;
        let earlier = shop.chat("anna").await;
        fence(&shop, "subject erase anna").await;
        shop.run("conversation create --ref later --visitor anna --purpose support")
            .await;
        let placed = shop.run(&hold("anna")).await;
        let deferred = shop.run("hold deferred").await;
        assert_eq!(placed["erasures_deferred"], json!([deferred["request"]]));
        assert_eq!(deferred["holds"], json!([placed["hold"]]));
        assert_eq!(deferred["needs_decision"], true);
        shop.run(&format!("erasure cancel {}", string(&deferred, "request")))
            .await;
        shop.assert_refused(&format!("conversation erase {earlier}"), "LEGAL_HOLD")
            .await;
    });
}

#[test]
fn a_conversations_deferred_erasure_needs_a_decision_about_newer_messages() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "cancel-newer").await;
        shop.chat("anna").await;
        let id = string(&shop.run(&hold("anna")).await, "hold");
        shop.assert_refused("conversation erase --ref anna", "LEGAL_HOLD")
            .await;
        assert_eq!(shop.run("hold deferred").await["needs_decision"], false);
        shop.append("anna", "support", "newer").await;
        shop.run(&format!("hold release {id}")).await;
        assert_eq!(shop.run("hold deferred").await["needs_decision"], true);
        shop.assert_texts("--ref anna", &["help", "newer"]).await;
        shop.run("conversation erase --ref anna").await;
        assert!(shop.lines("hold deferred").await.is_empty());
    });
}

#[test]
fn an_export_counts_the_waiting_erasure_of_a_linked_visitor() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "cancel-export").await;
        let waiting = async |directory| {
            let data = shop.export("anna", directory, "").await;
            let summary: Value = serde_json::from_str(data.lines().last().unwrap()).unwrap();
            summary["waiting_erasures"].as_u64().unwrap_or(0)
        };
        shop.chat("anna").await;
        shop.chat("anon").await;
        shop.run("subject link anon anna").await;
        let cancel = fence(&shop, "subject erase anon").await;
        assert_eq!(waiting("during").await, 1);
        shop.run(&cancel).await;
        assert_eq!(waiting("after").await, 0);
    });
}

#[test]
fn a_request_survives_the_cancellation_of_its_tenants_erasure() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "cancel-tenant").await;
        let anna = shop.chat("anna").await;
        let bert = shop.chat("bert").await;
        let cleo = shop.chat("cleo").await;
        let mut erasure = Value::Null;
        for officer in ["eva", "max"] {
            let token = shop.token("dpo", officer).await;
            erasure = shop
                .run(&format!("tenant erase --request-id all --hold 86400 {token}"))
                .await;
        }
        for line in [
            "subject erase anna --ticket anna.json".to_owned(),
            format!("conversation erase {bert}"),
        ] {
            assert_eq!(shop.run(&line).await["request"], erasure["request"]);
        }
        let token = shop.token("dpo", "eva").await;
        shop.run(&format!("erasure cancel {} {token}", string(&erasure, "request")))
            .await;
        shop.assert_texts(&anna, &["ERASED"]).await;
        shop.assert_texts(&bert, &["ERASED"]).await;
        shop.assert_texts(&cleo, &["help"]).await;
        let own = shop.run("subject erase anna --ticket own.json").await;
        assert_ne!(own["request"], erasure["request"]);
        let ticket = |file: &str| std::fs::read(cluster.dir().join(file)).unwrap();
        assert_eq!(ticket("anna.json.if-cancelled"), ticket("own.json"));
    });
}

#[test]
fn a_consent_under_a_reused_name_replaces_the_earlier_withdrawal() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "cancel-consent").await;
        let older = shop.marketing_chat("anna").await;
        shop.run("consent withdraw anna --purpose marketing").await;
        let cancel = fence(&shop, "subject erase anna").await;
        let newer = shop.marketing_chat("anna").await;
        shop.run(&cancel).await;
        shop.assert_texts(&newer, &["help", "offer"]).await;
        shop.assert_texts(&older, &["help", "-"]).await;
        shop.append("anna", "marketing", "more").await;
    });
}

#[test]
fn a_consent_from_before_the_erasure_covers_a_chat_under_the_reused_name() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "consented").await;
        shop.consent("anna").await;
        let cancel = fence(&shop, "subject erase anna").await;
        shop.chat("anna").await;
        shop.run(&cancel).await;
        shop.append("anna", "marketing", "offer").await;
        shop.assert_texts("--ref anna --purpose marketing", &["help", "offer"])
            .await;
    });
}

#[test]
fn a_completion_binds_both_keys_of_a_reused_name() {
    run(async |cluster| {
        for (name, is_completed_first) in [("completed-first", true), ("completed-later", false)] {
            let shop = Tenant::with_policy(cluster, name).await;
            let create = async |reference: &str| {
                let purposes = "--purpose support --purpose fraud";
                shop.run(&format!(
                    "conversation create --ref {reference} --visitor anna {purposes}"
                ))
                .await;
            };
            let complete = "subject complete anna --purpose fraud";
            create("older").await;
            if is_completed_first {
                shop.run(complete).await;
            }
            let cancel = fence(&shop, "subject erase anna").await;
            create("newer").await;
            if !is_completed_first {
                shop.run(complete).await;
            }
            shop.run(&cancel).await;
            for reference in ["older", "newer"] {
                shop.assert_refused(
                    &format!("read --ref {reference} --purpose fraud"),
                    "PURPOSE_ENDED",
                )
                .await;
            }
        }
    });
}

#[test]
fn a_lifted_restriction_does_not_return_with_a_cancellation() {
    run(async |cluster| {
        for (name, is_restricted_first) in [("restricted-first", true), ("restricted-later", false)] {
            let shop = Tenant::with_policy(cluster, name).await;
            let older = shop.chat("anna").await;
            if is_restricted_first {
                shop.run("subject restrict anna").await;
            }
            let cancel = fence(&shop, "subject erase anna").await;
            shop.chat("anna").await;
            if !is_restricted_first {
                shop.run("subject restrict anna").await;
            }
            shop.run("subject lift anna --informed").await;
            shop.run(&cancel).await;
            assert_eq!(shop.run("subject show anna").await["restricted"], false);
            shop.assert_texts(&older, &["help"]).await;
        }
    });
}

#[test]
fn a_reload_during_the_erasure_undoes_no_withdrawal() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "cancel-reload").await;
        let client = cluster.client_of(1, shop.name).await;
        client.start_conversation(start_of("anna")).await.unwrap();
        shop.run("consent withdraw visitor/anna --purpose marketing")
            .await;
        let cancel = fence(&shop, "subject erase visitor/anna").await;
        client.start_conversation(start_of("anna")).await.unwrap();
        shop.run(&cancel).await;
        let create = "conversation create --ref offers --visitor visitor/anna --purpose marketing";
        shop.assert_refused(create, "PURPOSE_ENDED").await;
    });
}
