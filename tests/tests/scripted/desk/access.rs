//! What visitors and removed agents do not get.

use eunoe_client::types::ParticipantKind;
use eunoe_client::{TailEvent, input};
use serde_json::json;

use crate::cluster::run;
use crate::common::desk::{assert_column, open};
use crate::common::scenario::string;
use crate::common::tenant::{Tenant, assert_ends, caught_up, next_event};

#[test]
fn notes_and_removals_limit_access() {
    run(async |cluster| {
        let notes = Tenant::new(cluster, "notes");
        let files = Tenant::new(cluster, "files");
        let removal = Tenant::new(cluster, "removal");
        tokio::join!(
            Box::pin(a_visitor_gets_no_note(&notes)),
            Box::pin(a_visitor_gets_no_attachment_of_a_note(&files)),
            Box::pin(a_removal_ends_an_open_tail(&removal)),
        );
    });
}

#[test]
fn a_visitor_hears_nothing_of_a_person_whom_only_a_note_is_about() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "unseen").await;
        tenant.chat("anna").await;
        let id = string(&tenant.run("conversation show --ref anna").await, "id");
        let platform = cluster.client(tenant.name).await;
        let append = async |about: &str, private: bool| {
            let agent = input::participant(ParticipantKind::Agent, "ida");
            let mut message = input::text_message(&id, agent, "support", "text");
            message.parts[0].about = vec![about.to_owned()];
            message.private = private;
            platform.append(message).await.unwrap();
        };
        append("bert", true).await;
        append("carl", true).await;
        // It shares its key set with the note before it.
        append("carl", false).await;
        let visitor = tenant.client_of("subject", "anna").await;
        let mut tail = caught_up(&visitor, "anna", "support", 2).await;
        append("dora", true).await;
        append("emil", false).await;
        assert!(matches!(next_event(&mut tail).await, Ok(TailEvent::Message(_))));

        for unseen in ["bert", "dora"] {
            let restrict = format!("subject restrict {unseen}");
            tenant.run(&restrict).await;
            tenant.run(&format!("subject lift {unseen} --informed")).await;
            tenant.run(&format!("subject erase {unseen}")).await;
            tenant.append("anna", "support", "next").await;
            let event = next_event(&mut tail).await;
            assert!(matches!(event, Ok(TailEvent::Message(_))), "{unseen}");
        }
        for seen in ["emil", "carl"] {
            tenant.run(&format!("subject erase {seen}")).await;
            let event = next_event(&mut tail).await;
            assert!(matches!(event, Ok(TailEvent::Erased)), "{seen}");
        }
    });
}

async fn a_visitor_gets_no_note(tenant: &Tenant<'_>) {
    open(tenant, "anna", "question").await;
    tenant.run("conversation assign --ref anna ida").await;
    let anna = tenant.token("subject", "anna").await;
    let mut tail = caught_up(&tenant.client_of("subject", "anna").await, "anna", "support", 1).await;
    let note = string(
        &tenant.run("append --ref anna --private --text SECRET").await,
        "message_id",
    );
    tenant.run("append --ref anna --from agent --text answer").await;
    tenant.run("append --ref anna --private --text SECRET").await;
    tenant
        .run("conversation update --ref anna --label SECRET --field SECRET=SECRET")
        .await;

    let event = next_event(&mut tail).await;
    assert!(
        matches!(event, Ok(TailEvent::Message(it)) if it.seq == 2 && it.parts[0].content == input::text("answer").content)
    );
    tenant
        .assert_texts(&format!("--ref anna {anna}"), &["question", "answer"])
        .await;
    assert_column(tenant, &format!("read --ref anna {anna}"), "seq", json!([1, 2])).await;
    assert_column(tenant, &format!("search secret {anna}"), "seq", json!([])).await;
    assert_column(tenant, &format!("search answer {anna}"), "seq", json!([2])).await;
    assert_column(tenant, "search secret", "seq", json!([4, 2])).await;
    for line in ["conversation show --ref anna", "conversation list --subject anna"] {
        let shown = tenant.run(&format!("{line} {anna}")).await;
        assert_eq!(shown["head_seq"], 2, "{line}");
        assert!(!shown.to_string().contains("SECRET"), "{line}");
    }
    tenant.append("anna", "support", "thanks").await;
    assert!(matches!(next_event(&mut tail).await, Ok(TailEvent::Message(it)) if it.seq == 3));
    tenant.assert_refused(&format!("inbox {anna}"), "ROLE").await;
    let client = tenant.client_of("subject", "anna").await;
    let read = client
        .get_message_by_id(input::by_ref("anna"), &note, "support")
        .await;
    assert_eq!(read.err().unwrap().reason, "NOT_FOUND");

    let own = tenant.export("anna", "own", &anna).await;
    assert!(own.contains("answer") && !own.contains("SECRET"), "{own}");
    let full = tenant.export("anna", "full", "").await;
    assert!(
        full.lines().filter(|line| line.contains("SECRET")).count() >= 3,
        "{full}"
    );
}

async fn a_visitor_gets_no_attachment_of_a_note(tenant: &Tenant<'_>) {
    let scan = tenant.write("scan.txt", "SECRET");
    let turn = json!({"from": "agent", "private": true, "attachments": [{"path": scan}]});
    let chat = json!({"id": "anna", "visitor": "anna", "turns": [turn]});
    tenant
        .run(&format!(
            "import {}",
            tenant.write("chat.json", &chat.to_string())
        ))
        .await;
    let id = string(&tenant.run("read --ref anna").await["attachments"][0], "id");
    let get = format!("attach get --ref anna {id} -o files-copy");
    let anna = tenant.token("subject", "anna").await;
    tenant
        .assert_refused_everywhere(&format!("{get} {anna}"), "NOT_FOUND")
        .await;
    assert!(!tenant.export("anna", "own", &anna).await.contains(&id));
    tenant.run(&get).await;
    assert_eq!(
        std::fs::read(tenant.cluster.dir().join("files-copy")).unwrap(),
        b"SECRET"
    );
}

async fn a_removal_ends_an_open_tail(tenant: &Tenant<'_>) {
    let id = open(tenant, "anna", "before").await;
    tenant.run("conversation add --ref anna --agent ida").await;
    let client = tenant.client_of("agent", "ida").await;
    let mut tail = caught_up(&client, "anna", "support", 1).await;
    tenant.run("conversation remove --ref anna ida").await;
    tenant.append("anna", "support", "after").await;
    assert_ends(&mut tail, "NOT_FOUND").await;
    let typing = client
        .typing(&id, input::participant(ParticipantKind::Agent, "ida"), true)
        .await;
    assert_eq!(typing.unwrap_err().reason, "NOT_FOUND");
    let ida = tenant.token("agent", "ida").await;
    assert!(
        tenant
            .lines(&format!("conversation list --subject ida {ida}"))
            .await
            .is_empty()
    );
    tenant
        .assert_refused("conversation remove --ref anna anna", "INVALID_FIELD")
        .await;
    tenant.run("conversation add --ref anna --agent ida").await;
    tenant
        .assert_texts(&format!("--ref anna {ida}"), &["before", "after"])
        .await;
}
