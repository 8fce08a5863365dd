//! An erasure covers the person, keeps other people's data, and states what it found.

use eunoe_client::input;
use eunoe_client::types::{CreateConversationRequest, ParticipantKind, Profile};
use serde_json::Value;

use crate::cluster::run;
use crate::common::scenario::string;
use crate::common::tenant::Tenant;

#[test]
fn an_earlier_request_neither_delays_nor_cancels_a_persons_own() {
    run(async |cluster| {
        let tenant = Tenant::new(cluster, "joined");
        tenant.chat("anna").await;
        let first = string(
            &tenant
                .run("subject erase anna --hold 86400 --role platform")
                .await,
            "request",
        );
        let show = format!("erasure show {first}");
        // The same requester only repeats the command.
        tenant.run("subject erase anna --role platform").await;
        let held = tenant.run(&show).await;
        assert!(held["hold_ends_at_ms"].is_u64(), "{held}");

        let anna = tenant.token("subject", "anna").await;
        assert_eq!(
            tenant.run(&format!("subject erase anna {anna}")).await["request"],
            first
        );
        assert!(tenant.run(&show).await["hold_ends_at_ms"].is_null());
        for role in ["platform", "dpo"] {
            tenant
                .assert_refused(&format!("erasure cancel {first} --role {role}"), "ASKED_AGAIN")
                .await;
        }
        tenant.chat("bert").await;
        let own = tenant
            .run(&format!(
                "subject erase bert {}",
                tenant.token("subject", "bert").await
            ))
            .await;
        assert!(own["conversations"].is_null(), "{own}");
    });
}

#[test]
fn a_changed_message_stays_about_the_same_people() {
    run(async |cluster| {
        let tenant = Tenant::new(cluster, "about");
        let turn = r#"{"from":"visitor","parts":[{"text":"old","about":["wife"]}]}"#;
        let line = format!(r#"{{"id":"t1","visitor":"anna","turns":[{turn},{turn},{turn},{turn}]}}"#);
        tenant
            .run(&format!("import {}", tenant.write("chat.jsonl", &line)))
            .await;
        for replayed in [false, true] {
            for change in [
                "subject rectify --seq 1 --request-id a",
                "edit --seq 2 --request-id b --about son",
            ] {
                assert_eq!(
                    tenant.run(&format!("{change} --ref t1 --text new")).await["replayed"],
                    replayed
                );
            }
        }
        tenant
            .run("subject rectify --ref t1 --seq 3 --text new --drop-about")
            .await;
        let three = "edit --ref t1 --seq 4 --text new --about a --about b --about c";
        assert_eq!(tenant.error(three).await["field"], "parts[0].about");
        tenant.run(&format!("{three} --drop-about")).await;

        tenant.run("subject erase wife").await;
        tenant
            .assert_texts("--ref t1", &["ERASED", "ERASED", "new", "new"])
            .await;
        let retry = tenant
            .run("subject rectify --seq 1 --request-id a --ref t1 --text new")
            .await;
        assert_eq!(retry["state"], "ERASED");
        tenant.assert_refused("subject show wife", "NOT_FOUND").await;
        tenant.run("subject erase c").await;
        tenant
            .assert_texts("--ref t1", &["ERASED", "ERASED", "new", "ERASED"])
            .await;
    });
}

#[test]
fn a_repeated_import_restores_no_erased_agent_and_no_deleted_field() {
    run(async |cluster| {
        let tenant = Tenant::new(cluster, "reimport");
        let lines = [
            r#""assignee":"SECRET-ida""#,
            r#""former_participants":[{"subject":"SECRET-tom","kind":"agent"}]"#,
            r#""fields":{"iban":"SECRET"}"#,
        ];
        let line = |(at, desk)| {
            format!(r#"{{"id":"t{at}","visitor":"anna",{desk},"turns":[{{"from":"visitor","text":"hi"}}]}}"#)
        };
        let content: Vec<String> = lines.into_iter().enumerate().map(line).collect();
        let import = format!("import {}", tenant.write("chats.jsonl", &content.join("\n")));
        let with_secrets = async || {
            let listed = tenant.lines("conversation list --subject anna").await;
            listed
                .iter()
                .filter(|it| it.to_string().contains("SECRET"))
                .count()
        };
        tenant.run(&import).await;
        assert_eq!(with_secrets().await, 3);
        for line in [
            "subject erase SECRET-ida",
            "subject erase SECRET-tom",
            "conversation update --ref t2 --field iban=",
        ] {
            tenant.run(line).await;
        }
        tenant.run(&import).await;
        assert_eq!(with_secrets().await, 0);
        tenant
            .assert_refused("subject show SECRET-ida", "NOT_FOUND")
            .await;
    });
}

#[test]
fn an_erasure_an_export_and_a_case_state_what_they_found() {
    run(async |cluster| {
        let tenant = Tenant::new(cluster, "coverage");
        tenant.chat("anna").await;
        tenant
            .run("conversation create --ref shared --visitor anna")
            .await;
        tenant.run("conversation add --ref shared --visitor bert").await;
        let found = async |line: &str| {
            let output = tenant.output(line).await;
            assert!(output.status.success(), "{line}");
            let printed: Value = serde_json::from_slice(&output.stdout).unwrap();
            let warns = String::from_utf8(output.stderr)
                .unwrap()
                .contains("0 conversations");
            (printed["conversations"].as_u64(), warns)
        };
        for (name, expected) in [("anna@example.org", (Some(0), true)), ("anna", (Some(2), false))] {
            let export = format!("subject export {name} -o coverage-{name}");
            for line in [format!("case open {name} --kind erasure"), export] {
                assert_eq!(found(&line).await, expected, "{line}");
            }
        }
        assert_eq!(found("subject erase anna@example.org").await, (Some(0), true));
        let erased = tenant.run("subject erase anna").await;
        assert_eq!(
            [&erased["conversations"], &erased["shared_conversations"]],
            [2, 1]
        );
        assert_eq!(found("subject erase anna").await, (None, false));
    });
}

#[test]
fn a_chat_that_an_agent_opens_belongs_to_the_visitor_who_joins() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "proactive").await;
        let client = cluster.client(tenant.name).await;
        let opening = |name| {
            let mut request =
                input::support("t1", input::participant(ParticipantKind::Agent, name), "support");
            request.purposes.push("marketing".into());
            request
        };
        let which = format!(
            "--id {}",
            client
                .create_conversation(opening("ida"))
                .await
                .unwrap()
                .conversation
                .id
        );
        assert!(!client.create_conversation(opening("ida")).await.unwrap().created);
        let peer = CreateConversationRequest {
            profile: Profile::Peer.into(),
            ..opening("ida")
        };
        for other in [opening("tom"), peer] {
            assert_eq!(
                client.create_conversation(other).await.err().unwrap().reason,
                "CONVERSATION_DIFFERS"
            );
        }
        tenant.run("append --ref t1 --from agent --text hello").await;
        tenant.run("conversation add --ref t1 --visitor anna").await;
        tenant.append("t1", "support", "order").await;
        let offer = "append --ref t1 --from agent --purpose marketing --text offer";
        tenant.assert_refused(offer, "CONSENT_REQUIRED").await;
        tenant.consent("anna").await;
        tenant.run(offer).await;
        tenant
            .assert_refused(
                "conversation create --ref t1 --visitor bert",
                "CONVERSATION_DIFFERS",
            )
            .await;

        for line in ["subject restrict ida", "subject erase ida"] {
            tenant.run(line).await;
            tenant
                .assert_texts("--ref t1", &["hello", "order", "offer"])
                .await;
        }
        assert_eq!(tenant.run("export").await["turns"].as_array().unwrap().len(), 3);
        tenant.run("consent withdraw anna --purpose marketing").await;
        tenant.assert_texts("--ref t1", &["hello", "order", "-"]).await;
        tenant.run("subject erase anna").await;
        tenant.assert_texts(&which, &["ERASED"; 3]).await;
    });
}
