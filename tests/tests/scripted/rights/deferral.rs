//! Erasures that a legal hold defers, and holds that meet an erasure.

use eunoe_tests::wait::until_true;
use serde_json::json;

use crate::cluster::run;
use crate::common::scenario::string;
use crate::common::tenant::Tenant;

/// Places a hold, and returns its id.
async fn hold(tenant: &Tenant<'_>, target: &str) -> String {
    let line = format!("hold place {target} --ground legal-claims --review 2099-01-31");
    string(&tenant.run(&line).await, "hold")
}

async fn until_erasure_starts(tenant: &Tenant<'_>, request: &str) {
    until_true("the deferred erasure starts", async || {
        tenant
            .lines("erasure list")
            .await
            .iter()
            .any(|it| it["request"] == request && it["fenced_at_ms"].is_number())
    })
    .await;
}

#[test]
fn a_deferred_erasure_is_listed_with_its_holds() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "listed").await;
        let id = tenant.chat("anna").await.replace("--id ", "");
        tenant.chat("bert").await;
        let first = hold(&tenant, "--ref anna").await;
        let second = hold(&tenant, "--subject anna").await;
        let unrelated = hold(&tenant, "--ref bert").await;
        tenant
            .assert_refused("conversation erase --ref anna", "LEGAL_HOLD")
            .await;

        let requested = tenant.run("hold deferred").await["requested_at_ms"].clone();
        tenant
            .assert_refused("conversation erase --ref anna", "LEGAL_HOLD")
            .await;
        let deferred = tenant.run("hold deferred").await;
        assert_eq!(deferred["requested_at_ms"], requested);
        assert_eq!(deferred["conversation"], id);
        assert_eq!(deferred["holds"].as_array().unwrap().len(), 2);
        for listed in tenant.lines("hold list").await {
            let expected = if listed["hold"] == unrelated {
                json!([])
            } else {
                json!([deferred])
            };
            assert_eq!(listed["deferred_erasures"], expected);
        }
        let released = tenant.run(&format!("hold release {first}")).await;
        assert_eq!(released["deferred_erasures"][0]["holds"], json!([second]));
        let released = tenant.run(&format!("hold release {second}")).await;
        assert_eq!(released["deferred_erasures"][0]["holds"], json!([]));
        until_erasure_starts(&tenant, &string(&deferred, "request")).await;
        assert!(tenant.lines("hold deferred").await.is_empty());
    });
}

#[test]
fn a_dpo_cancels_a_deferred_erasure() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "undeferred").await;
        tenant.chat("anna").await;
        tenant.chat("bert").await;
        let holds = [
            hold(&tenant, "--ref anna").await,
            hold(&tenant, "--ref bert").await,
        ];
        let mut requests = Vec::new();
        for name in ["anna", "bert"] {
            tenant
                .assert_refused(&format!("subject erase {name} --role dpo"), "LEGAL_HOLD")
                .await;
            let listed = tenant.lines("hold deferred").await;
            requests.push(string(
                listed.iter().find(|it| it["subject"] == name).unwrap(),
                "request",
            ));
        }
        let cancel = format!("erasure cancel {}", requests[0]);
        tenant
            .assert_refused(&format!("{cancel} --role platform"), "ROLE")
            .await;
        assert_eq!(tenant.run(&cancel).await["status"], "CANCELLED");
        assert_eq!(tenant.run("subject show anna").await["erasure_deferred"], false);
        tenant.assert_refused("read --ref bert", "RESTRICTED").await;
        for id in holds {
            tenant.run(&format!("hold release {id}")).await;
        }
        until_erasure_starts(&tenant, &requests[1]).await;
        let listed = tenant.lines("erasure list").await;
        assert_eq!(
            Vec::from_iter(listed.iter().map(|it| &it["status"])),
            ["FENCED", "CANCELLED"]
        );
        tenant.assert_texts("--ref anna", &["help"]).await;
        // One that has started is cancelled like any other, which ends its restriction too.
        tenant.run(&format!("erasure cancel {}", requests[1])).await;
        tenant.assert_texts("--ref bert", &["help"]).await;
    });
}

#[test]
fn a_deferred_erasure_is_shown_and_watched_and_its_ticket_opens_its_receipt() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "alike").await;
        shop.chat("anna").await;
        shop.chat("guest").await;
        shop.run("subject link guest anna").await;
        let held = hold(&shop, "--ref anna").await;
        let ticket = format!("{}.ticket", shop.write("anna", ""));
        shop.assert_refused(
            &format!("subject erase anna --urgent --ticket {ticket}"),
            "LEGAL_HOLD",
        )
        .await;
        assert!(std::fs::exists(format!("{ticket}.1")).unwrap());
        let listed = shop.lines("erasure list").await.remove(0);
        assert_eq!(
            json!([listed["status"], listed["deferred"]]),
            json!(["REQUESTED", true])
        );
        let id = string(&listed, "request");
        assert_eq!(shop.run(&format!("erasure show {id}")).await, listed);

        let client = cluster.client(shop.name).await;
        let mut watch = client.erasures().watch(&id);
        assert!(watch.next().await.unwrap().unwrap().deferred);
        shop.run(&format!("hold release {held}")).await;
        let mut last = None;
        while let Some(step) = watch.next().await {
            last = Some(step.unwrap());
        }
        let last = last.unwrap();
        assert!(last.destroy_time.is_some() && !last.deferred);
        let shown = shop.run(&format!("erasure show {id}")).await;
        assert_eq!(shown["requested_at_ms"], listed["requested_at_ms"]);
        shop.run(&format!("erasure receipt {id} -o alike.receipt")).await;
        shop.run("audit policy -o alike.trust").await;
        let verify = "verify receipt alike.receipt --min-strength test --policy alike.trust";
        shop.run(&format!("{verify} --ticket {ticket}")).await;
    });
}

#[test]
fn deferred_erasures_are_listed_first_and_their_requester_can_cancel_them() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "paged").await;
        for name in ["anna", "bert", "cleo"] {
            shop.chat(name).await;
        }
        shop.run("subject erase cleo --hold 600").await;
        for name in ["anna", "bert"] {
            hold(&shop, &format!("--ref {name}")).await;
            shop.assert_refused(&format!("subject erase {name} --role platform"), "LEGAL_HOLD")
                .await;
        }
        let client = cluster.client(shop.name).await;
        let mut listed = Vec::new();
        let mut pages = client.erasures().list(1);
        while let Some(page) = pages.next_page().await.unwrap() {
            assert_eq!(page.len(), 1);
            listed.extend(page);
        }
        assert_eq!(
            Vec::from_iter(listed.iter().map(|it| it.deferred)),
            [true, true, false]
        );
        for erasure in &listed[..2] {
            shop.run(&format!("erasure cancel {} --role platform", erasure.id))
                .await;
        }
        shop.assert_texts("--ref anna", &["help"]).await;
        shop.assert_texts("--ref bert", &["help"]).await;
    });
}

#[test]
fn a_later_request_does_not_replace_a_persons_own() {
    run(async |cluster| {
        let tenant = Tenant::new(cluster, "own-deferred");
        tenant.chat("anna").await;
        let id = hold(&tenant, "--ref anna").await;
        let anna = tenant.token("subject", "anna").await;
        tenant
            .assert_refused(&format!("subject erase anna {anna}"), "LEGAL_HOLD")
            .await;
        let own = string(&tenant.run("hold deferred").await, "request");
        tenant
            .assert_refused("subject erase anna --hold 86400 --role platform", "LEGAL_HOLD")
            .await;
        tenant.run(&format!("hold release {id}")).await;
        until_erasure_starts(&tenant, &own).await;
        assert!(tenant.run(&format!("erasure show {own}")).await["hold_ends_at_ms"].is_null());
        tenant
            .assert_refused(&format!("erasure cancel {own} --role platform"), "ROLE")
            .await;
    });
}

#[test]
fn a_hold_names_the_erasures_that_it_cannot_stop_and_keeps_details() {
    run(async |cluster| {
        let tenant = Tenant::new(cluster, "fenced-held");
        tenant.chat("anna").await;
        tenant
            .run("conversation create --ref second --visitor anna")
            .await;
        tenant
            .run("conversation update --ref second --label vip --field order=1")
            .await;
        let erasure = string(&tenant.run("conversation erase --ref anna").await, "request");
        let place = "hold place --subject anna --ground legal-claims --review 2099-01-31";
        assert_eq!(tenant.run(place).await["erasures_in_progress"], json!([erasure]));
        tenant.run(&format!("erasure cancel {erasure}")).await;
        assert_eq!(tenant.run(place).await["erasures_in_progress"], json!([]));
        tenant
            .assert_refused("conversation erase --ref anna", "LEGAL_HOLD")
            .await;

        for change in ["--unlabel vip", "--field order=2", "--field order="] {
            tenant
                .assert_refused(
                    &format!("conversation update --ref second {change}"),
                    "LEGAL_HOLD",
                )
                .await;
        }
        tenant
            .run("conversation update --ref second --label late --field order=1 --field city=Kiel")
            .await;
        let shown = tenant.run("conversation show --ref second").await;
        assert_eq!(shown["fields"], json!({"city": "Kiel", "order": "1"}));
    });
}

#[test]
fn a_person_who_is_only_named_in_a_held_chat_can_come_back() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "named").await;
        let parts = r#"[{"text":"one","about":["anna"]},{"text":"two","about":["bert"]}]"#;
        let line =
            format!(r#"{{"id":"held","visitor":"carl","turns":[{{"from":"visitor","parts":{parts}}}]}}"#);
        tenant
            .run(&format!("import {}", tenant.write("chat.jsonl", &line)))
            .await;
        tenant.chat("anna").await;
        let id = hold(&tenant, "--ref held").await;
        let mut requests: Vec<String> = Vec::new();
        for (name, is_freed) in [("anna", true), ("bert", true), ("carl", false)] {
            tenant
                .assert_refused(&format!("subject erase {name}"), "LEGAL_HOLD")
                .await;
            let listed = tenant.lines("hold deferred").await;
            let new = listed
                .iter()
                .map(|it| string(it, "request"))
                .find(|it| !requests.contains(it));
            requests.push(new.unwrap());
            tenant
                .assert_refused(
                    &format!("conversation create --ref new --visitor {name}"),
                    "RESTRICTED",
                )
                .await;
            let status = tenant.run(&format!("subject lift {name} --informed")).await;
            assert_eq!(
                [&status["restricted"], &status["erasure_pending"]],
                [!is_freed, is_freed],
                "{name}"
            );
        }
        tenant.run("conversation create --ref new --visitor anna").await;
        tenant.append("new", "support", "back").await;

        tenant.run(&format!("hold release {id}")).await;
        for request in &requests[1..] {
            until_erasure_starts(&tenant, request).await;
        }
        let waiting = tenant.lines("hold deferred").await;
        assert_eq!(waiting.len(), 1);
        assert_eq!(
            [&waiting[0]["subject"], &waiting[0]["needs_decision"]],
            [&json!("anna"), &json!(true)]
        );
        tenant.assert_texts("--ref new", &["back"]).await;
        let findings = String::from_utf8(tenant.output("doctor --gdpr").await.stdout).unwrap();
        assert!(findings.contains("hold deferred"), "{findings}");
        tenant.run("subject erase anna").await;
        assert!(tenant.lines("hold deferred").await.is_empty());
    });
}

#[test]
fn a_hold_defers_an_erasure_that_is_waiting() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "redeferred").await;
        tenant.chat("anna").await;
        let guest = tenant.chat("guest").await;
        tenant.run("subject link guest anna").await;
        let first = string(&tenant.run("subject erase guest --hold 86400").await, "request");
        let placed = tenant
            .run("hold place --subject anna --ground legal-claims --review 2099-01-31")
            .await;
        let deferred = string(&tenant.run("hold deferred").await, "request");
        assert_eq!(
            [&placed["erasures_in_progress"], &placed["erasures_deferred"]],
            [&json!([]), &json!([deferred])]
        );
        assert_eq!(
            tenant.run(&format!("erasure show {first}")).await["status"],
            "CANCELLED"
        );
        tenant
            .assert_refused(&format!("read {guest}"), "RESTRICTED")
            .await;
        tenant
            .run(&format!("hold release {}", string(&placed, "hold")))
            .await;
        until_erasure_starts(&tenant, &deferred).await;
    });
}

#[test]
fn a_hold_on_a_member_defers_only_the_erasures_of_those_who_wrote_in_the_group() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "members").await;
        let member = |name: &str| json!({"subject": name, "kind": "visitor"});
        let turn = |name: &str| json!({"from": "visitor", "author": name, "text": name});
        let group = json!({"id": "club", "profile": "peer", "turns": [turn("held"), turn("writer")],
                           "participants": [member("held"), member("writer"), member("silent")]});
        shop.run(&format!(
            "import {}",
            shop.write("club.jsonl", &group.to_string())
        ))
        .await;
        hold(&shop, "--subject held").await;
        shop.assert_refused("subject erase writer", "LEGAL_HOLD").await;
        assert_eq!(
            shop.run("subject lift writer --informed").await["restricted"],
            false
        );
        shop.chat("writer").await;
        shop.run("subject erase silent --urgent --wait destroyed").await;
        shop.chat("silent").await;
        assert_eq!(shop.lines("read --ref club").await[0]["text"], "held");
    });
}

#[test]
fn a_repeated_erasure_returns_the_tickets_of_linked_visitors_only_to_its_requester() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "repeated").await;
        shop.chat("guest").await;
        shop.run("subject link guest anna").await;
        let request = eunoe_client::erasure_types::RequestErasureRequest {
            target: Some(eunoe_client::erasure_types::Target::Subject("anna".to_owned())),
            reason: eunoe_client::erasure_types::ErasureReason::SubjectRequest.into(),
            request_id: "once".to_owned(),
            hold_seconds: 600,
            ..Default::default()
        };
        let platform = cluster.client("repeated").await;
        let mut tickets = Vec::new();
        for client in [&platform, &platform, &shop.client_of("dpo", "dora").await] {
            tickets.push(
                client
                    .erasures()
                    .request(request.clone())
                    .await
                    .unwrap()
                    .linked_tickets,
            );
        }
        assert_eq!(Vec::from_iter(tickets.iter().map(Vec::len)), [1, 1, 0]);
        assert!(tickets[0] == tickets[1]);
    });
}
