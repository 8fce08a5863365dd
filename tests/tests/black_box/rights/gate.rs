//! Nothing is served past the policy gate. `security::blocked` covers every RPC, and these cover the commands.

use eunoe_client::TailEvent;
use eunoe_client::desk_types::{InboxFilter, ListInboxRequest};
use eunoe_tests::cluster::Cluster;
use futures::FutureExt as _;

use super::Scenario;
use super::scenario::string;
use super::tenant::{POLICY, Tenant, caught_up, next_event};

pub(super) fn scenarios(cluster: &Cluster) -> Vec<Scenario<'_>> {
    vec![
        an_exception_applies_only_if_the_caller_names_it(cluster).boxed_local(),
        the_response_to_a_change_is_a_read(cluster).boxed_local(),
        an_objection_withholds_the_name_of_a_second_visitor(cluster).boxed_local(),
        an_agent_is_a_visitor_on_their_own_ticket(cluster).boxed_local(),
        the_data_of_a_removed_purpose_is_withheld_and_can_be_completed(cluster).boxed_local(),
        a_held_conversation_can_be_read_for_an_exempt_purpose(cluster).boxed_local(),
    ]
}

/// Runs a command that must succeed, and returns all that it prints.
async fn printed(tenant: &Tenant<'_>, line: &str) -> String {
    let output = tenant.output(line).await;
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.success(), "{line}: {text}");
    text
}

async fn an_exception_applies_only_if_the_caller_names_it(cluster: &Cluster) {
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
}

async fn the_response_to_a_change_is_a_read(cluster: &Cluster) {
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
}

async fn an_objection_withholds_the_name_of_a_second_visitor(cluster: &Cluster) {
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
}

async fn an_agent_is_a_visitor_on_their_own_ticket(cluster: &Cluster) {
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
}

async fn the_data_of_a_removed_purpose_is_withheld_and_can_be_completed(cluster: &Cluster) {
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
}

async fn a_held_conversation_can_be_read_for_an_exempt_purpose(cluster: &Cluster) {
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
}
