//! What a person, a DPO, a recipient and a tail get while an erasure is waiting or deferred.

use eunoe_client::TailEvent;
use eunoe_tests::wait::until_true;

use crate::cluster::run;
use crate::common::scenario::string;
use crate::common::tenant::{Tenant, caught_up, next_event};
use crate::rights::answering::open;

#[test]
fn a_lookup_and_a_new_case_name_the_waiting_erasure() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "wait-find").await;
        shop.chat("anna").await;
        let erasure = string(&shop.run("subject erase anna --hold 86400").await, "request");
        assert_eq!(shop.run("subject find anna").await["erasure"], erasure);
        let warnings = String::from_utf8(shop.output("subject find anna@example.org").await.stderr).unwrap();
        assert!(warnings.contains("cannot be searched; there are 1"), "{warnings}");
        let case = open(&shop, "anna").await;
        assert!(
            shop.run(&format!("case show {case}"))
                .await
                .to_string()
                .contains(&erasure)
        );
    });
}

#[test]
fn a_conversations_erasure_outlasts_the_cancellation_of_its_persons() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "wait-part").await;
        let first = shop.chat("anna").await;
        shop.run("conversation create --ref second --visitor anna --purpose support")
            .await;
        shop.append("second", "support", "kept").await;
        let whole = string(&shop.run("subject erase anna --hold 86400").await, "request");
        let part = shop
            .run("conversation erase --ref anna --hold 3600 --role dpo")
            .await;
        let joined = shop
            .run("conversation erase --ref anna --hold 600 --role platform")
            .await;
        assert!(part["request"] != whole && joined["request"] == part["request"]);
        shop.run(&format!("erasure cancel {whole}")).await;
        shop.assert_refused(
            &format!("erasure cancel {}", string(&part, "request")),
            "ASKED_AGAIN",
        )
        .await;
        shop.assert_texts(&first, &["ERASED"]).await;
        shop.assert_texts("--ref second", &["kept"]).await;
    });
}

#[test]
fn tickets_keep_linked_visitors_out_of_an_import() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "wait-tickets").await;
        let names = ["anna", "phone", "bert", "tablet"];
        for name in names {
            shop.chat(name).await;
        }
        for pair in ["phone anna", "tablet bert"] {
            shop.run(&format!("subject link {pair}")).await;
        }
        let hold = string(
            &shop
                .run("hold place --subject anna --ground legal-claims --review 2099-01-31")
                .await,
            "hold",
        );
        shop.assert_refused("subject erase anna", "LEGAL_HOLD").await;
        let deferred = string(&shop.run("hold deferred --tickets wait-tickets").await, "request");
        shop.run("subject erase bert --ticket wait-tickets/bert").await;
        shop.run(&format!("hold release {hold}")).await;
        let token = shop.token("subject", "anna").await;
        let show = format!("erasure show {deferred} {token} --ticket wait-tickets/{deferred}.eunoe-ticket");
        until_true("the erasure that the ticket opens has started", async || {
            shop.run(&show).await["fenced_at_ms"].is_number()
        })
        .await;

        let line = |name| {
            format!(r#"{{"id":"new-{name}","visitor":"{name}","turns":[{{"from":"visitor","text":"hi"}}]}}"#)
        };
        let file = shop.write(
            "chats.jsonl",
            &Vec::from_iter(names.into_iter().chain(["cleo"]).map(line)).join("\n"),
        );
        shop.run(&format!("import {file} --erased wait-tickets")).await;
        shop.run("subject show cleo").await;
        for name in names {
            shop.assert_refused(&format!("subject show {name}"), "NOT_FOUND")
                .await;
        }
    });
}

#[test]
fn a_tail_learns_of_a_cancellation() {
    run(async |cluster| {
        let shop = Tenant::new(cluster, "wait-tail");
        shop.chat("anna").await;
        shop.run("conversation assign --ref anna ida").await;
        let erasure = string(&shop.run("subject erase ida --hold 86400").await, "request");
        let mut tail = caught_up(&cluster.client(shop.name).await, "anna", "support", 1).await;
        shop.run(&format!("erasure cancel {erasure}")).await;
        assert!(matches!(next_event(&mut tail).await, Ok(TailEvent::Withheld)));
        assert_eq!(shop.run("conversation show --ref anna").await["assignee"], "ida");
    });
}

#[test]
fn an_update_waits_behind_the_end_of_its_purpose() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "wait-update").await;
        shop.chat("anna").await;
        for line in [
            "subject complete anna --purpose support",
            "subject complete anna --purpose support --resume",
            "subject set anna email=anna@example.org",
        ] {
            shop.run(line).await;
        }
        let kinds = async |option| {
            Vec::from_iter(
                shop.lines(&format!("recipient pull --recipient workshop {option}"))
                    .await
                    .iter()
                    .map(|it| string(it, "kind")),
            )
        };
        assert_eq!(kinds("").await, ["COMPLETION", "RESUMPTION"]);
        assert_eq!(
            [kinds("--ack").await, kinds("--ack").await].concat(),
            ["COMPLETION", "RESUMPTION", "UPDATE"]
        );
    });
}
