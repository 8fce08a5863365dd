//! An export has all of a person's data and no other person's.

use std::fs;
use std::io::Cursor;

use eunoe_client::types::export_subject_response::Item;
use eunoe_client::types::{AttachmentHeader, ExportSubjectRequest, MessageInput, Part, ParticipantKind};
use eunoe_client::{Client, ErrorCode, input};

use crate::cluster::run;
use crate::common::erasure::PURPOSE;
use crate::common::scenario::{Export, Scenario, string};

/// Conversations get their data group at random. This many are all in one of four groups in 1 of 4^11 runs.
const OTHER_CONVERSATIONS: usize = 12;
/// More than the node and the connection buffer for a caller that does not read.
const UNBUFFERED_BYTES: usize = 16 << 20;

#[test]
fn an_export_has_all_of_a_persons_data_and_no_other_persons() {
    run(async |cluster| {
        let tenant = |name| Scenario::new(cluster, name);
        Box::pin(replies_and_files_appear_but_no_third_person(&tenant("own"))).await;
        Box::pin(parts_about_the_person_appear_from_every_group(&tenant("about"))).await;
        Box::pin(a_pending_upload_appears(&tenant("pending"))).await;
        the_assignee_is_only_in_the_export_of_the_person_served(&tenant("assigned")).await;
        a_portable_export_has_only_what_the_person_provided(&tenant("portable")).await;
        markup_in_a_message_stays_text(&tenant("markup")).await;
        a_restricted_person_is_exported_but_never_to_the_dpo(&tenant("restricted")).await;
        Box::pin(an_erasure_aborts_an_export(&tenant("aborted"))).await;
    });
}

/// Uploads a file of the visitor `anna`, and returns its id.
async fn upload(client: &Client, id: &str, content: &[u8]) -> String {
    let header = AttachmentHeader {
        conversation_id: id.to_owned(),
        author: Some(input::participant(ParticipantKind::Visitor, "anna")),
        purpose: PURPOSE.into(),
        ..AttachmentHeader::default()
    };
    let mut content = Cursor::new(content);
    client.put_attachment(header, &mut content, |_| {}).await.unwrap()
}

/// Appends a message of the visitor `anna` with a file.
async fn send_file(client: &Client, id: &str, content: &[u8]) {
    let file = upload(client, id, content).await;
    let anna = input::participant(ParticipantKind::Visitor, "anna");
    let message = MessageInput {
        parts: vec![input::attachment(file, "invoice.txt", "text/plain")],
        ..input::text_message(id, anna, PURPOSE, "")
    };
    client.append(message).await.unwrap();
}

/// Appends a message of the agent, with each text as a part about the people next to it.
async fn reply(client: &Client, id: &str, parts: &[(&str, &[&str])]) {
    let parts = parts.iter().map(|(text, about)| Part {
        about: about.iter().map(|person| (*person).to_owned()).collect(),
        ..input::text(*text)
    });
    let agent = input::participant(ParticipantKind::Agent, "staff/olga");
    let message = MessageInput {
        parts: parts.collect(),
        ..input::text_message(id, agent, PURPOSE, "")
    };
    client.append(message).await.unwrap();
}

fn only_file(export: &Export) -> Vec<u8> {
    let files = fs::read_dir(export.dir.join("attachments")).unwrap();
    let files: Vec<_> = files.map(|file| file.unwrap().path()).collect();
    assert_eq!(files.len(), 1);
    fs::read(&files[0]).unwrap()
}

async fn replies_and_files_appear_but_no_third_person(tenant: &Scenario<'_>) {
    let client = tenant.client().await;
    let id = tenant.chat("anna", "canary-question").await;
    tenant.chat("third-bert", "canary-neighbour").await;
    let parts: [(&str, &[&str]); 2] = [("canary-reply", &[]), ("canary-third", &["third-bert"])];
    reply(&client, &id, &parts).await;
    // The file has several pieces.
    let content = "canary-file ".repeat(50_000);
    send_file(&client, &id, content.as_bytes()).await;

    for node in tenant.cluster.nodes() {
        let export = tenant.export(&format!("anna --node {node}")).await;
        export.assert_texts(
            &["canary-question", "canary-reply", "invoice.txt"],
            &["canary-third", "canary-neighbour", "third-bert", "staff/olga"],
        );
        assert!(only_file(&export) == content.as_bytes());
        let counts = ["conversations", "messages", "attachments", "omitted_parts"];
        assert_eq!(
            counts.map(|name| export.counts[name].as_u64().unwrap()),
            [1, 3, 1, 1]
        );
        assert_eq!(export.items("message")[1]["author"], "agent 2");
    }
    let of_agent = tenant.export("staff/olga").await;
    of_agent.assert_texts(&[], &["canary-", "third-bert"]);
    assert_eq!(of_agent.counts["messages"], 1);
}

async fn the_assignee_is_only_in_the_export_of_the_person_served(tenant: &Scenario<'_>) {
    tenant
        .run("conversation create --visitor anna --visitor bert --ref both")
        .await;
    tenant.run("conversation assign --ref both staff/olga").await;
    for (person, expected) in [
        ("anna", Some("agent 3")),
        ("bert", None),
        ("staff/olga", Some("staff/olga")),
    ] {
        let export = tenant.export(person).await;
        let assignee = &export.items("conversation")[0]["assignee"];
        assert_eq!(assignee["subject"].as_str(), expected, "{person}");
    }
}

async fn parts_about_the_person_appear_from_every_group(tenant: &Scenario<'_>) {
    let client = tenant.client().await;
    let canaries = Vec::from_iter((0..OTHER_CONVERSATIONS).map(|number| format!("canary-about-{number:02}")));
    for canary in &canaries {
        let id = tenant.create("third-bert", " --title canary-title").await;
        let parts: [(&str, &[&str]); 3] = [
            (canary.as_str(), &["anna"]),
            ("canary-unrelated", &[]),
            ("canary-both", &["anna", "third-carl"]),
        ];
        reply(&client, &id, &parts).await;
    }
    // A conversation without any message for the export makes the node send a heartbeat.
    tenant
        .run("conversation create --visitor third-bert --visitor anna --ref joined")
        .await;
    tenant
        .run("append --ref joined --from visitor --text canary-unrelated")
        .await;

    let export = tenant.export("anna").await;
    export.assert_texts(
        &Vec::from_iter(canaries.iter().map(String::as_str)),
        &[
            "canary-unrelated",
            "canary-both",
            "canary-title",
            "third-bert",
            "third-carl",
        ],
    );
    assert_eq!(export.counts["omitted_parts"], OTHER_CONVERSATIONS);
}

async fn a_pending_upload_appears(tenant: &Scenario<'_>) {
    let client = tenant.client().await;
    let id = tenant.chat("anna", "hello").await;
    let file = upload(&client, &id, b"canary-pending").await;
    let export = tenant.export("anna").await;
    assert_eq!(string(&export.items("upload")[0], "id"), file);
    assert_eq!(only_file(&export), b"canary-pending");
}

async fn a_portable_export_has_only_what_the_person_provided(tenant: &Scenario<'_>) {
    tenant.apply_policy().await;
    tenant.run("notice shown anna --notice chat").await;
    tenant
        .run("consent give anna --purpose marketing --notice chat --method checkbox")
        .await;
    let purposes = " --purpose support --purpose marketing --purpose security";
    let id = tenant.create("anna", purposes).await;
    for purpose in ["support", "marketing", "security"] {
        let line = format!("append --id {id} --from visitor --purpose {purpose} --text canary-{purpose}");
        tenant.run(&line).await;
    }
    tenant.append(&id, "agent", "canary-reply").await;
    tenant.run("subject set anna email=canary@mail.example").await;
    tenant
        .run("subject set anna ip=203.0.113.77 --purpose security")
        .await;

    let provided = ["canary-support", "canary-marketing", "canary@mail.example"];
    let others = ["canary-security", "canary-reply", "203.0.113.0"];
    let full = tenant.export("anna").await;
    full.assert_texts(&provided, &[]);
    full.assert_texts(&others, &[]);
    full.assert_texts(&["Example Tea Shop GmbH", "newsletter"], &[]);
    assert_eq!(full.items("notice_shown")[0]["notice"], "chat");
    assert_eq!(full.items("decision")[0]["state"], "CONSENTED");

    let portable = tenant.export("anna --portable").await;
    portable.assert_texts(&provided, &others);
    assert_eq!(portable.items("header")[0]["portable"], true);
}

async fn markup_in_a_message_stays_text(tenant: &Scenario<'_>) {
    let markup = "</p><script>alert(1)</script>&amp;";
    tenant.chat("anna", markup).await;
    let export = tenant.export("anna").await;
    assert_eq!(export.items("message")[0]["text"], markup);
    let escaped = "&lt;/p&gt;&lt;script&gt;alert(1)&lt;/script&gt;&amp;amp;";
    assert!(
        export.page.contains(escaped) && !export.page.contains("<script"),
        "{}",
        export.page
    );
}

async fn a_restricted_person_is_exported_but_never_to_the_dpo(tenant: &Scenario<'_>) {
    let id = tenant.chat("anna", "canary-restricted").await;
    tenant.run("subject restrict anna").await;
    tenant.assert_reads(&id, &["RESTRICTED"]).await;
    tenant
        .export("anna")
        .await
        .assert_texts(&["canary-restricted"], &[]);

    let error = tenant.refused("subject export anna -o for-dpo --role dpo").await;
    assert_eq!(error["code"], "PERMISSION_DENIED");
    assert!(!tenant.cluster.dir().join("for-dpo").exists());
}

/// Uses the SDK, which can pause an export.
async fn an_erasure_aborts_an_export(tenant: &Scenario<'_>) {
    let client = tenant.client().await;
    let id = tenant.chat("anna", "hello").await;
    send_file(&client, &id, &vec![7; UNBUFFERED_BYTES]).await;
    let request = ExportSubjectRequest {
        subject: "anna".to_owned(),
        ..Default::default()
    };
    let mut export = client.export_subject(request).await.unwrap();
    tenant.run("subject erase anna").await;
    let error = loop {
        match export.next().await {
            Ok(response) => {
                let is_complete = matches!(response.unwrap().item, Some(Item::Summary(_)));
                assert!(!is_complete, "the export completed after the erasure");
            }
            Err(error) => break error,
        }
    };
    assert_eq!(error.code, ErrorCode::Aborted);
    assert_eq!(error.reason, "ERASED_MEANWHILE");
}
