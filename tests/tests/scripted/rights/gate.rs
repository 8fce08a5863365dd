//! Nothing is served past the policy gate. `security::blocked` covers every RPC, and these cover the commands.

use eunoe_client::accountability_types::{
    AckNotificationsRequest, NotificationKind, PullNotificationsRequest,
};
use eunoe_client::desk_types::{InboxFilter, ListInboxRequest};
use eunoe_client::{Client, ClientCertificate, Pem, TailEvent};
use eunoe_tests::cluster::connect;

use crate::cluster::run;
use crate::common::certificates::{authority, issue};
use crate::common::scenario::string;
use crate::common::tenant::{POLICY, Tenant, assert_ends, caught_up, next_event};

/// Runs a command that must succeed, and returns all that it prints.
async fn printed(tenant: &Tenant<'_>, line: &str) -> String {
    let output = tenant.output(line).await;
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.success(), "{line}: {text}");
    text
}

#[test]
fn an_exception_applies_only_if_the_caller_names_it() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "exception").await;
        for (reference, people, purposes) in [
            ("own", "--visitor anna", "--purpose support --purpose claims"),
            (
                "shared",
                "--visitor bert --visitor anna",
                "--purpose claims --purpose support",
            ),
            ("claim", "--visitor bert --visitor anna", "--purpose claims"),
        ] {
            tenant
                .run(&format!(
                    "conversation create --ref {reference} {people} {purposes}"
                ))
                .await;
            tenant
                .run(&format!(
                    "append --ref {reference} --purpose claims --from visitor --author anna --text SECRET"
                ))
                .await;
        }
        tenant
            .run("append --ref shared --from visitor --author bert --text question")
            .await;
        tenant
            .run("conversation create --ref other --visitor carl --purpose claims")
            .await;
        tenant.append("other", "claims", "demand").await;
        tenant.run("subject restrict anna").await;

        for line in ["inbox", "export"] {
            let text = printed(&tenant, line).await;
            assert!(
                !text.contains("SECRET") && !text.contains("anna"),
                "{line}: {text}"
            );
            assert!(
                text.contains("question") && text.contains("demand"),
                "{line}: {text}"
            );
        }
        let exported = printed(&tenant, "export").await;
        assert!(exported.contains("--purpose claims"), "{exported}");
        let named = printed(&tenant, "export --purpose claims").await;
        assert_eq!(named.matches("SECRET").count(), 3, "{named}");
        assert_eq!(tenant.lines("inbox --purpose claims").await.len(), 4);
    });
}

#[test]
fn the_response_to_a_change_is_a_read() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "changes").await;
        let create = "conversation create --ref t1 --visitor SECRET-name --agent ida --title SECRET-title";
        tenant.run(create).await;
        let reads = async || {
            let entries = tenant.lines("subject accesses SECRET-name").await;
            entries
                .iter()
                .map(|it| it["reads"].as_u64().unwrap())
                .sum::<u64>()
        };
        assert_eq!(reads().await, 0);
        for line in ["conversation update --ref t1 --field iban=SECRET-field", create] {
            assert!(printed(&tenant, line).await.contains("SECRET-title"), "{line}");
        }
        assert_eq!(reads().await, 2);

        tenant.run("subject object SECRET-name --purpose support").await;
        for change in ["assign --clear", "remove ida", "close"] {
            let text = printed(&tenant, &format!("conversation {change} --ref t1")).await;
            assert!(
                !text.contains("SECRET") && text.contains("WITHHELD"),
                "{change}: {text}"
            );
        }
        assert_eq!(reads().await, 2);
    });
}

#[test]
fn an_objection_withholds_the_name_of_a_second_visitor() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "second-name").await;
        tenant
            .run("conversation create --ref two --visitor anna --visitor bert")
            .await;
        tenant
            .run("append --ref two --from visitor --author bert --text question")
            .await;
        tenant.run("subject object bert --purpose support").await;
        for line in [
            "conversation show --ref two",
            "read --ref two",
            "inbox",
            "conversation close --ref two",
        ] {
            let text = printed(&tenant, line).await;
            assert!(!text.contains("bert"), "{line}: {text}");
        }
        assert!(
            printed(&tenant, "conversation show --ref two")
                .await
                .contains("anna")
        );
    });
}

#[test]
fn an_agent_is_a_visitor_on_their_own_ticket() {
    run(async |cluster| {
        let tenant = Tenant::new(cluster, "own-ticket");
        tenant
            .run("conversation create --ref own --visitor ida --agent hr")
            .await;
        tenant
            .run("conversation create --ref work --visitor anna --agent ida")
            .await;
        let client = tenant.client_of("agent", "ida").await;
        let filter = InboxFilter {
            purpose: "support".into(),
            ..Default::default()
        };
        let request = ListInboxRequest {
            filter: Some(filter.clone()),
            ..Default::default()
        };
        let start = client.list_inbox(request).await.unwrap().position;
        let mut tail = caught_up(&client, "own", "support", 0).await;
        tenant
            .run("append --ref own --private --text remark-SECRET")
            .await;
        tenant.run("conversation update --ref own --label SECRET").await;
        tenant
            .run("append --ref own --from agent --text remark-public")
            .await;
        tenant
            .run("append --ref work --private --text remark-internal")
            .await;

        let event = next_event(&mut tail).await;
        assert!(matches!(event, Ok(TailEvent::Message(it)) if it.seq == 1 && !it.private));
        let ida = tenant.token("agent", "ida").await;
        tenant
            .assert_texts(&format!("--ref own {ida}"), &["remark-public"])
            .await;
        for (line, served) in [
            ("conversation show --ref own", "own"),
            ("conversation list --subject ida", "own"),
            ("search remark --ref own", "remark-public"),
            ("search remark --subject ida", "remark-internal"),
            ("inbox", "remark-internal"),
        ] {
            let text = printed(&tenant, &format!("{line} {ida}")).await;
            assert!(
                !text.contains("SECRET") && text.contains(served),
                "{line}: {text}"
            );
        }
        // An entry would reveal when a note was written.
        let changes = client.watch_inbox(filter, start).next().await.unwrap().unwrap();
        let references = changes
            .entries
            .into_iter()
            .map(|it| it.conversation.unwrap().external_ref);
        assert_eq!(references.collect::<Vec<_>>(), ["work"]);
        assert!(changes.removed_ids.is_empty());
    });
}

#[test]
fn the_data_of_a_removed_purpose_is_withheld_and_can_be_completed() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "removed").await;
        tenant
            .run("conversation create --ref t1 --visitor anna --purpose support --purpose fraud")
            .await;
        tenant.append("t1", "support", "help").await;
        tenant.append("t1", "fraud", "score").await;
        let mut tail = caught_up(&cluster.client(tenant.name).await, "t1", "support", 2).await;
        let file = tenant.write("smaller.toml", POLICY);
        tenant.run(&format!("policy apply {file}")).await;

        tenant.assert_texts("--ref t1", &["help", "WITHHELD"]).await;
        assert!(matches!(next_event(&mut tail).await, Ok(TailEvent::Withheld)));
        assert!(tenant.lines("search score").await.is_empty());
        tenant
            .assert_refused("subject complete anna --purpose unknown", "PURPOSE_UNDECLARED")
            .await;
        tenant.run("subject complete anna --purpose fraud").await;
        tenant.assert_texts("--ref t1", &["help", "REDACTED"]).await;
        tenant
            .assert_refused(
                "subject complete anna --purpose fraud --resume",
                "PURPOSE_UNDECLARED",
            )
            .await;
        assert_eq!(
            tenant.run("subject object anna --purpose fraud").await["state"],
            "OBJECTION_UPHELD"
        );
    });
}

#[test]
fn a_held_conversation_can_be_read_for_an_exempt_purpose() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "evidence").await;
        tenant.chat("anna").await;
        tenant.chat("bert").await;
        let scan = tenant.write("scan.txt", "EVIDENCE");
        tenant
            .run(&format!("attach put --ref anna --from visitor {scan}"))
            .await;
        let file = string(&tenant.run("read --ref anna").await["attachments"][0], "id");
        let read = "read --ref anna --purpose claims";
        tenant.assert_refused(read, "PURPOSE_NOT_ALLOWED").await;
        let hold = tenant
            .run("hold place --ref anna --ground legal-claims --review 2099-01-31")
            .await;
        for line in [
            "read --ref bert --purpose claims",
            "read --ref anna --purpose fraud",
            "tail --ref anna --purpose claims",
            "append --ref anna --purpose claims --from visitor --text more",
            "conversation update --ref anna --purpose claims --label more",
        ] {
            tenant.assert_refused(line, "PURPOSE_NOT_ALLOWED").await;
        }
        tenant
            .run(&format!("hold release {}", string(&hold, "hold")))
            .await;
        tenant
            .assert_refused_everywhere(read, "PURPOSE_NOT_ALLOWED")
            .await;

        tenant
            .run("hold place --ref anna --ground legal-claims --review 2099-01-31")
            .await;
        tenant.assert_refused("subject erase anna", "LEGAL_HOLD").await;
        tenant.assert_refused("read --ref anna", "RESTRICTED").await;
        for (line, served) in [
            ("read --ref anna", "help"),
            (&format!("attach get --ref anna {file}"), "EVIDENCE"),
            ("conversation list --subject anna", "anna"),
            ("search help", "anna"),
            ("export", "help"),
        ] {
            let text = printed(&tenant, &format!("{line} --purpose claims")).await;
            assert!(text.contains(served) && !text.contains("bert"), "{line}: {text}");
        }
        let accesses = tenant.lines("subject accesses anna").await;
        assert!(accesses.iter().any(|it| it["purpose"] == "claims"));
    });
}

#[test]
fn a_withdrawn_instrument_ends_streams_but_not_notices() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "abroad").await;
        let evidence = tenant.write("clauses.txt", "clauses");
        let instrument = async |kind: &str| {
            tenant
                .run(&format!(
                    "cluster transfer-instrument us --on {kind} --evidence {evidence} --role operator"
                ))
                .await;
        };
        let realm = cluster.status_of(1).await.realm;
        let in_the_us = async |role: &str, node: u64| {
            let uri = format!("spiffe://{realm}/tenant/abroad/role/{role}/country/us");
            let identity = issue(&authority(&cluster.dir().join("tls")), &uri, 4096);
            let mut context = cluster.context("platform", tenant.name, Some(node));
            context.certificate = Some(ClientCertificate {
                cert: Pem::Bytes(identity.cert),
                key: Pem::Bytes(identity.key),
            });
            connect(context).await
        };
        tenant.chat("anna").await;
        instrument("scc").await;
        let mut tails = Vec::new();
        for node in cluster.nodes() {
            // A read makes the node catch up with the instrument.
            tenant.run(&format!("read --ref anna --node {node}")).await;
            tails.push(caught_up(&in_the_us("platform", node).await, "anna", "support", 1).await);
        }
        instrument("none").await;
        tenant.append("anna", "support", "after").await;
        for tail in &mut tails {
            assert_ends(tail, "TRANSFER").await;
        }

        a_blocked_recipient_gets_only_notices(&tenant, in_the_us("recipient/name/workshop", 1).await).await;
        let pull = PullNotificationsRequest {
            recipient: "workshop".into(),
            ..Default::default()
        };
        let refused = in_the_us("platform", 1).await.pull_notifications(pull).await;
        assert_eq!(refused.err().unwrap().reason, "TRANSFER");
    });
}

async fn a_blocked_recipient_gets_only_notices(tenant: &Tenant<'_>, recipient: Client) {
    tenant
        .run("subject set anna --purpose support email=anna@example.org")
        .await;
    tenant.chat("bert").await;
    tenant.run("subject restrict bert").await;

    let pull = PullNotificationsRequest {
        recipient: "workshop".into(),
        ..Default::default()
    };
    let page = recipient.pull_notifications(pull.clone()).await.unwrap();
    let kinds: Vec<_> = page.notifications.iter().map(|it| it.kind).collect();
    assert_eq!(
        (kinds, page.transfer_blocked),
        (vec![NotificationKind::Restriction as i32], true)
    );
    let ack = AckNotificationsRequest {
        recipient: "workshop".into(),
        ids: vec![page.notifications[0].id.clone()],
        ..Default::default()
    };
    assert_eq!(recipient.ack_notifications(ack).await.unwrap().acknowledged, 1);
    assert!(
        recipient
            .pull_notifications(pull)
            .await
            .unwrap()
            .notifications
            .is_empty()
    );
    assert!(
        printed(tenant, "recipient pull --recipient workshop")
            .await
            .contains("anna@example.org")
    );
}

#[test]
fn a_public_reply_to_a_note_is_refused() {
    run(async |cluster| {
        let tenant = Tenant::new(cluster, "note-reply");
        tenant
            .run("conversation create --ref t1 --visitor anna --agent ida")
            .await;
        let note = string(
            &tenant.run("append --ref t1 --private --text remark").await,
            "message_id",
        );
        let public = string(
            &tenant.run("append --ref t1 --from agent --text hello").await,
            "message_id",
        );
        for (quoted, options, is_refused) in [
            (&note, "--text agreed", true),
            (&note, "--react +1", true),
            (&note, "--text agreed --private", false),
            (&public, "--text more", false),
        ] {
            let reply = format!("append --ref t1 --from agent --reply-to {quoted} {options}");
            match is_refused {
                true => tenant.assert_refused(&reply, "PARENT_IS_PRIVATE").await,
                false => drop(tenant.run(&reply).await),
            }
        }
    });
}
