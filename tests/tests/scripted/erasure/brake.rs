//! The brake on mass erasure, as described in docs/dpo/brake.md.

use std::time::Duration;

use eunoe_client::erasure_types::ErasureState;
use eunoe_client::input;
use eunoe_client::types::Timestamp;
use eunoe_tests::wait::until_true;
use serde_json::{Value, json};

use crate::cluster::{Cluster, Setup, run, run_with};
use crate::common::desk::days_ago;
use crate::common::erasure::wait_for;
use crate::common::rights::hold;
use crate::common::scenario::string;
use crate::common::tenant::Tenant;

const CANCEL: &str = "erasure cancel-braked --requester-role platform";

async fn braked_shop<'a>(cluster: &'a Cluster, options: &str) -> Tenant<'a> {
    let shop = Tenant::with_policy(cluster, "shop").await;
    shop.run(&format!("cluster set-erasure-brake {options}")).await;
    shop
}

/// Erases a person urgently, as the platform.
async fn erase(shop: &Tenant<'_>, person: &str) -> Value {
    shop.run(&format!("subject erase {person} --urgent --role platform"))
        .await
}

async fn until_destroyed(shop: &Tenant<'_>, erasure: &Value) {
    let client = shop.cluster.client(shop.name).await;
    wait_for(&client, &string(erasure, "request"), ErasureState::Destroyed).await;
}

async fn status(shop: &Tenant<'_>, erasure: &Value) -> Value {
    shop.run(&format!("erasure show {}", string(erasure, "request")))
        .await["status"]
        .clone()
}

async fn until_readable(shop: &Tenant<'_>, chat: &str) {
    until_true("the cancellation is complete", async || {
        shop.lines(&format!("read {chat}")).await[0]["text"] == "help"
    })
    .await;
}

#[test]
fn a_consent_from_before_a_braked_erasure_covers_a_chat_under_the_reused_name() {
    run(async |cluster| {
        let shop = braked_shop(cluster, "--per-hour 1").await;
        shop.chat("bert").await;
        erase(&shop, "bert").await;
        shop.consent("anna").await;
        let braked = erase(&shop, "anna").await;
        assert_eq!(braked["braked"], true);
        shop.chat("anna").await;
        shop.run(&format!("erasure cancel {}", string(&braked, "request")))
            .await;
        shop.append("anna", "marketing", "offer").await;
        shop.assert_texts("--ref anna --purpose marketing", &["help", "offer"])
            .await;
    });
}

#[test]
fn one_command_brings_back_all_beyond_the_budget_with_their_consents_and_holds() {
    run(async |cluster| {
        let shop = braked_shop(cluster, "--per-hour 1").await;
        let mut chats = Vec::new();
        for person in ["anna", "bert", "cleo", "dora"] {
            chats.push(shop.marketing_chat(person).await);
        }
        let placed = shop.run(&hold("dora")).await;
        let consents = shop.lines("consent list bert").await;

        let within = erase(&shop, "anna").await;
        assert_eq!(within.get("braked"), None);
        for person in ["bert", "cleo"] {
            let beyond = erase(&shop, person).await;
            assert_eq!(
                (&beyond["status"], &beyond["braked"]),
                (&json!("FENCED"), &json!(true))
            );
        }
        shop.assert_refused("subject erase dora --urgent --role platform", "LEGAL_HOLD")
            .await;
        shop.assert_texts(&chats[1], &["-", "-"]).await;
        until_destroyed(&shop, &within).await;
        assert_eq!(shop.run("erasure brake").await["waiting"], 2);
        until_true("the audit events report the brake", async || {
            let events = shop.lines("audit events").await;
            events
                .iter()
                .filter(|event| event["event.reason"] == "BRAKED")
                .count()
                == 2
        })
        .await;

        assert_eq!(shop.run(&format!("{CANCEL} --dry-run")).await["selected"], 3);
        assert_eq!(
            shop.run("erasure cancel-braked --requester-role dpo").await["cancelled"],
            0
        );
        assert_eq!(
            shop.run(&format!("{CANCEL} --since 2099-01-01")).await["cancelled"],
            0
        );
        assert_eq!(
            shop.run(CANCEL).await,
            json!({"cancelled": 3, "refused": 0, "waiting": 0})
        );
        assert_eq!(shop.lines("hold deferred").await, [] as [Value; 0]);
        assert_eq!(shop.run("hold list").await["hold"], placed["hold"]);
        for chat in &chats[1..] {
            until_readable(&shop, chat).await;
            shop.assert_texts(chat, &["help", "offer"]).await;
        }
        assert_eq!(shop.lines("consent list bert").await, consents);
        assert_eq!(shop.run("erasure brake").await["waiting"], 0);
    });
}

#[test]
fn a_braked_erasure_is_destroyed_when_its_hold_ends_or_another_dpo_releases_it() {
    run(async |cluster| {
        let shop = braked_shop(cluster, "--per-hour 0 --hold 120").await;
        shop.chat("anna").await;
        let waiting = erase(&shop, "anna").await;
        cluster.world.advance(Duration::from_secs(90)).await;
        assert_eq!(status(&shop, &waiting).await, "FENCED");
        cluster.world.advance(Duration::from_secs(30)).await;
        until_destroyed(&shop, &waiting).await;

        shop.run("cluster set-erasure-brake --per-hour 0").await;
        shop.chat("bert").await;
        let dora = shop.token("dpo", "dora").await;
        let own = shop.run(&format!("subject erase bert --urgent {dora}")).await;
        let refused = shop.error(&format!("erasure release-braked {dora}")).await;
        assert!(string(&refused, "message").contains("another DPO"), "{refused}");
        shop.assert_refused("erasure release-braked --role platform", "ROLE")
            .await;
        assert_eq!(status(&shop, &own).await, "FENCED");
        let emil = shop.token("dpo", "emil").await;
        assert_eq!(
            shop.run(&format!("erasure release-braked {emil}")).await["released"],
            1
        );
        until_destroyed(&shop, &own).await;
        assert_eq!(shop.run("erasure brake").await["waiting"], 0);
    });
}

#[test]
fn the_stopped_caller_can_neither_hasten_its_erasures_nor_make_them_final() {
    run(async |cluster| {
        let shop = braked_shop(cluster, "--per-hour 0").await;
        let chats = [shop.chat("anna").await, shop.chat("bert").await];
        let erase_chat = async |chat: &str| {
            shop.output(&format!("conversation erase {chat} --urgent --role platform"))
                .await
        };
        // A part before its whole, a part after its whole, and each request twice.
        for _ in 0..2 {
            erase_chat(&chats[0]).await;
            erase(&shop, "anna").await;
            erase(&shop, "bert").await;
            erase_chat(&chats[1]).await;
        }
        cluster.world.advance(Duration::from_secs(30)).await;
        assert_eq!(shop.run(CANCEL).await["refused"], 0);
        for chat in &chats {
            until_readable(&shop, chat).await;
        }
    });
}

#[test]
fn a_withdrawal_takes_effect_at_once_but_its_key_waits() {
    run(async |cluster| {
        let shop = braked_shop(cluster, "--per-hour 0").await;
        let chat = shop.marketing_chat("anna").await;
        shop.run("consent withdraw anna --purpose marketing").await;
        shop.assert_texts(&chat, &["help", "-"]).await;
        until_true("the brake holds the purpose key", async || {
            shop.run("erasure brake").await["waiting"] == 1
        })
        .await;
        // A cancellation would undo the person's decision.
        shop.error("erasure cancel-braked --any-requester").await;
        shop.assert_texts(&chat, &["help", "-"]).await;
        assert_eq!(shop.run("erasure release-braked").await["released"], 1);
    });
}

#[test]
fn a_tenants_own_brake_leaves_the_others_alone() {
    run(async |cluster| {
        let shop = braked_shop(cluster, "--per-hour 0 --for-tenant shop").await;
        let other = Tenant::with_policy(cluster, "other").await;
        for (tenant, is_braked) in [(&shop, true), (&other, false)] {
            tenant.chat("anna").await;
            assert_eq!(erase(tenant, "anna").await["braked"] == true, is_braked);
        }
        assert_eq!(other.run(CANCEL).await["cancelled"], 0);
        shop.run("cluster set-erasure-brake --clear --for-tenant shop")
            .await;
        shop.chat("bert").await;
        assert_eq!(erase(&shop, "bert").await.get("braked"), None);
        assert_eq!(shop.run("erasure brake").await["waiting"], 1);
    });
}

#[test]
fn each_linked_visitor_counts_against_the_budget() {
    run(async |cluster| {
        let shop = braked_shop(cluster, "--per-hour 2").await;
        for person in ["anna", "bert", "cleo", "dora"] {
            shop.chat(person).await;
        }
        for visitor in ["bert", "cleo"] {
            shop.run(&format!("subject link {visitor} anna")).await;
        }
        assert_eq!(erase(&shop, "anna").await["braked"], true);
        assert_eq!(erase(&shop, "dora").await.get("braked"), None);
    });
}

#[test]
fn a_platforms_completion_is_refused_beyond_the_budget() {
    run(async |cluster| {
        let shop = braked_shop(cluster, "--per-hour 1").await;
        for person in ["anna", "bert"] {
            shop.run(&format!(
                "conversation create --ref {person} --visitor {person} --purpose support"
            ))
            .await;
            shop.append(person, "support", "help").await;
        }
        let complete = |person| format!("subject complete {person} --purpose support --role platform");
        shop.run(&complete("anna")).await;
        shop.run(&complete("anna")).await;
        shop.assert_refused(&complete("bert"), "BUDGET_SPENT").await;
        shop.assert_texts("--ref bert", &["help"]).await;

        // A DPO is not refused, but the erasure waits.
        shop.run("subject complete bert --purpose support --role dpo")
            .await;

        // The cleanup would erase his conversation again, so no cancellation may claim to have saved it.
        let refused = shop.error("erasure cancel-braked --any-requester").await;
        assert!(
            string(&refused, "message").contains("end of a purpose"),
            "{refused}"
        );
        assert_eq!(
            shop.run(CANCEL).await,
            json!({"cancelled": 0, "refused": 0, "waiting": 1})
        );
    });
}

#[test]
fn a_person_counts_once_however_many_of_their_chats_end() {
    run(async |cluster| {
        let shop = braked_shop(cluster, "--per-hour 2").await;
        for (chat, person) in [
            ("a1", "anna"),
            ("a2", "anna"),
            ("a3", "anna"),
            ("b", "bert"),
            ("c", "cleo"),
        ] {
            shop.run(&format!(
                "conversation create --ref {chat} --visitor {person} --purpose support"
            ))
            .await;
        }
        for chat in ["a1", "a2", "a3", "b"] {
            let erasure = shop.run(&format!("conversation erase --ref {chat}")).await;
            assert_eq!(erasure.get("braked"), None, "{chat}");
        }
        assert_eq!(erase(&shop, "anna").await.get("braked"), None);
        assert_eq!(erase(&shop, "cleo").await["braked"], true);
    });
}

#[test]
fn closing_under_a_short_rule_counts_against_the_budget() {
    run(async |cluster| {
        let shop = braked_shop(cluster, "--per-hour 1").await;
        shop.run("retention put short --messages 365 --closed 1").await;
        for (chat, person) in [("a1", "anna"), ("a2", "anna"), ("b", "bert")] {
            let create = format!("conversation create --ref {chat} --visitor {person} --purpose support");
            shop.run(&format!("{create} --retention-class short")).await;
        }
        for chat in ["a1", "a2"] {
            shop.run(&format!("conversation close --ref {chat}")).await;
        }
        shop.assert_refused("conversation close --ref b", "BUDGET_SPENT")
            .await;
        assert_eq!(shop.run("conversation show --ref b").await["state"], "OPEN");
    });
}

#[test]
fn a_cluster_has_a_brake_unless_its_files_exempt_it() {
    let setup = Setup {
        protected: true,
        ..Setup::one_node()
    };
    run_with(setup, async |cluster| {
        let shop = Tenant::with_policy(cluster, "shop").await;
        until_true("the default brake is set", async || {
            shop.run("erasure brake").await["per_hour"] == 100
        })
        .await;
    });
}

#[test]
fn a_closing_that_is_backdated_into_expiry_counts_against_the_budget() {
    run(async |cluster| {
        let shop = braked_shop(cluster, "--per-hour 1").await;
        shop.run("retention put short --messages 365 --closed 7").await;
        let client = cluster.client(shop.name).await;
        let import = async |name: &str, status: &str, days: u64| {
            let turn = json!({"from": "visitor", "text": "help", "time": days_ago(days)});
            let chat = json!({"id": name, "retention_class": "short", "status": status, "turns": [turn]});
            let file = shop.write("chat.jsonl", &chat.to_string());
            shop.output(&format!("import {file}")).await
        };
        let close = async |name: &str| {
            let long_ago = Some(Timestamp { seconds: 1, nanos: 0 });
            let closed = client.close_conversation_at(input::by_ref(name), "support", long_ago);
            closed.await.map(drop).map_err(|error| error.reason)
        };
        for (name, days) in [("anna", 5), ("bert", 30), ("cleo", 2)] {
            let imported = import(name, "open", days).await;
            assert!(imported.status.success(), "{imported:?}");
        }
        // Neither a repeated closing counts, nor one that expires after a hold.
        for name in ["anna", "anna", "cleo"] {
            assert_eq!(close(name).await, Ok(()), "{name}");
        }
        assert_eq!(close("bert").await, Err("BUDGET_SPENT".into()));
        assert_eq!(shop.run("conversation show --ref bert").await["state"], "OPEN");

        let imported = import("dora", "closed", 5).await;
        assert!(imported.status.success(), "{imported:?}");
        assert!(
            format!("{imported:?}").contains("is closed as of now"),
            "{imported:?}"
        );
        assert_eq!(shop.run("conversation show --ref dora").await["state"], "CLOSED");
    });
}

#[test]
fn a_cancellation_brings_back_the_chats_that_the_brake_holds_ahead_of_a_deferred_erasure() {
    run(async |cluster| {
        let shop = braked_shop(cluster, "--per-hour 1").await;
        shop.chat("anna").await;
        // It concerns two people, and so exceeds a budget that has room for Anna's own erasure.
        shop.run("conversation create --ref shared --visitor anna --visitor bert")
            .await;
        shop.run("append --ref shared --from visitor --author anna --text help")
            .await;
        shop.run("hold place --ref anna --ground legal-claims --review 2099-01-31")
            .await;
        shop.assert_refused("subject erase anna --role platform", "LEGAL_HOLD")
            .await;
        assert_eq!(shop.run("erasure brake").await["waiting"], 1);
        assert_eq!(
            shop.run(CANCEL).await,
            json!({"cancelled": 1, "refused": 0, "waiting": 0})
        );
        until_readable(&shop, "--ref shared").await;
    });
}
