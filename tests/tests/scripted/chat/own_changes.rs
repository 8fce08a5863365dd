//! Authors edit and redact their messages with their own tokens, and an edit can expect a number.

use eunoe_client::types::{
    EditMessageRequest, ParticipantKind, RedactMessageRequest, RedactionReason, edit_message_request,
    redact_message_request,
};
use eunoe_client::{Client, ClientError, input};
use serde_json::Value;

use crate::cluster::{Cluster, run};
use crate::common::tenant::{POLICY, Tenant};

async fn apply(tenant: &Tenant<'_>, own_changes: bool) -> Value {
    let policy = format!("{POLICY}\n[tokens]\npurposes = ['support']\nown_changes = {own_changes}\n");
    let file = tenant.write("policy.toml", &policy);
    tenant.run(&format!("policy apply {file}")).await
}

/// Stores the messages help, note, answer, mine and offer. The visitor anna sees "mine" as her third.
async fn start(cluster: &Cluster) -> (Tenant<'_>, Client) {
    let tenant = Tenant::new(cluster, "own");
    apply(&tenant, true).await;
    tenant.consent("anna").await;
    tenant.chat("anna").await;
    tenant.run("conversation assign --ref anna ida").await;
    tenant.run("append --ref anna --private --text note").await;
    tenant.run("append --ref anna --from agent --text answer").await;
    tenant.append("anna", "support", "mine").await;
    tenant.append("anna", "marketing", "offer").await;
    let anna = tenant.client_of("subject", "anna").await;
    (tenant, anna)
}

fn edit(seq: u64, text: &str) -> EditMessageRequest {
    EditMessageRequest {
        conversation: Some(input::by_ref("anna")),
        message: Some(edit_message_request::Message::Seq(seq)),
        parts: vec![input::text(text)],
        purpose: "support".to_owned(),
        ..Default::default()
    }
}

fn redaction(seq: u64) -> RedactMessageRequest {
    RedactMessageRequest {
        conversation: Some(input::by_ref("anna")),
        message: Some(redact_message_request::Message::Seq(seq)),
        purpose: "support".to_owned(),
        ..Default::default()
    }
}

fn reason<T>(result: Result<T, ClientError>) -> String {
    result.err().expect("the call is refused").reason.into_owned()
}

/// Asserts that neither an edit nor a redaction of a message is allowed.
async fn assert_unchangeable(client: &Client, seq: u64, expected: &str) {
    assert_eq!(reason(client.edit_message(edit(seq, "changed")).await), expected);
    assert_eq!(reason(client.redact_message(redaction(seq)).await), expected);
}

#[test]
fn a_visitor_changes_her_message_under_the_number_that_she_sees() {
    run(async |cluster| {
        let (tenant, anna) = start(cluster).await;
        assert_eq!(anna.edit_message(edit(3, "edited")).await.unwrap().seq, 3);
        let texts = ["help", "note", "answer", "edited", "offer"];
        tenant.assert_texts("--ref anna", &texts).await;

        let redacted = anna.redact_message(redaction(3)).await.unwrap();
        assert_eq!(redacted.seq, 3);
        assert!(redacted.redaction.unwrap().reason() == RedactionReason::Withdrawn);
        let texts = ["help", "note", "answer", "REDACTED", "offer"];
        tenant.assert_texts("--ref anna", &texts).await;
    });
}

#[test]
fn a_token_changes_nothing_else() {
    run(async |cluster| {
        let (tenant, anna) = start(cluster).await;
        assert_unchangeable(&anna, 2, "NOT_THE_AUTHOR").await;
        assert_unchangeable(&anna, 4, "ROLE").await;
        assert_unchangeable(&tenant.client_of("subject", "bert").await, 1, "NOT_FOUND").await;
        assert_unchangeable(&tenant.client_of("agent", "ida").await, 1, "NOT_THE_AUTHOR").await;

        let platform = cluster.client(tenant.name).await;
        let note = platform
            .get_message_by_seq(input::by_ref("anna"), 2, "support")
            .await;
        let mut of_note = redaction(1);
        of_note.message = Some(redact_message_request::Message::MessageId(note.unwrap().id));
        assert_eq!(reason(anna.redact_message(of_note).await), "NOT_FOUND");
        let mut as_abuse = redaction(1);
        as_abuse.set_reason(RedactionReason::Abuse);
        let mut about_bert = edit(1, "changed");
        about_bert.parts[0].about = vec!["bert".to_owned()];
        let mut about_nobody = edit(1, "changed");
        about_nobody.drop_about = true;
        assert_eq!(reason(anna.redact_message(as_abuse).await), "NOT_WITH_TOKEN");
        assert_eq!(reason(anna.edit_message(about_bert).await), "NOT_WITH_TOKEN");
        assert_eq!(reason(anna.edit_message(about_nobody).await), "NOT_WITH_TOKEN");

        tenant
            .run("hold place --subject anna --ground legal-claims --review 2099-01-01")
            .await;
        assert_unchangeable(&anna, 1, "MESSAGE_KEPT").await;
        let applied = apply(&tenant, false).await;
        assert!(applied.to_string().contains("tokens.own_changes"), "{applied}");
        assert_unchangeable(&anna, 1, "ROLE").await;
        let texts = ["help", "note", "answer", "mine", "offer"];
        tenant.assert_texts("--ref anna", &texts).await;
    });
}

#[test]
fn of_concurrent_edits_that_expect_the_same_number_one_takes_effect() {
    run(async |cluster| {
        let (tenant, _) = start(cluster).await;
        let expecting = async |node, text: &str, edits| {
            let request = EditMessageRequest {
                request_id: text.to_owned(),
                author: Some(input::participant(ParticipantKind::Visitor, "anna")),
                expected_edits: Some(edits),
                ..edit(1, text)
            };
            let client = cluster.client_of(node, tenant.name).await;
            Box::pin(client.edit_message(request)).await
        };
        let (one, two) = tokio::join!(expecting(1, "one", 0), expecting(2, "two", 0));
        let (winner, refused) = if one.is_ok() { ("one", two) } else { ("two", one) };
        assert_eq!(reason(refused), "EDITS_DIFFER");
        let texts = [winner, "note", "answer", "mine", "offer"];
        tenant.assert_texts("--ref anna", &texts).await;

        assert_eq!(expecting(3, "next", 1).await.unwrap().edit, 2);
        assert!(expecting(3, winner, 0).await.unwrap().replayed);
    });
}
