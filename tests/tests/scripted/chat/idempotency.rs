//! Idempotent retries on any node. A retried message is compared with the stored one while that is readable.
//! A retried conversation is returned as it exists.

use eunoe_client::types::{
    ContentState, EditMessageRequest, MessageInput, Participant, ParticipantKind, Profile,
    RedactMessageRequest, RedactionReason, edit_message_request, redact_message_request,
};
use eunoe_client::{Client, ClientError, input};

use crate::cluster::{Cluster, run};
use crate::common::erasure::{erase, subject};
use crate::common::tenant::{POLICY, Tenant};

const TENANT: &str = "demo";
const PURPOSE: &str = "support";
const BERT: &str = "visitor/bert";

fn anna() -> Participant {
    input::participant(ParticipantKind::Visitor, "visitor/anna")
}

/// A message about Bert with the given request id.
fn message(conversation: &str, request: &str, text: &str) -> MessageInput {
    let mut message = input::text_message(conversation, anna(), PURPOSE, text);
    message.request_id = request.into();
    message.parts[0].about = vec![BERT.into()];
    message
}

/// Retries the message on every node and returns the content state of each ack.
async fn retry_on_all_nodes(
    cluster: &Cluster,
    message: &MessageInput,
) -> Vec<Result<ContentState, ClientError>> {
    let mut states = Vec::new();
    for node in cluster.nodes() {
        let client = cluster.client_of(node, TENANT).await;
        let ack = client.append(message.clone()).await;
        states.push(ack.map(|ack| {
            assert!(ack.replayed, "the message was stored twice");
            ack.state()
        }));
    }
    states
}

async fn assert_retry_is_acked(cluster: &Cluster, message: &MessageInput, state: ContentState) {
    for result in retry_on_all_nodes(cluster, message).await {
        assert!(
            result.unwrap() == state,
            "the retry of {} should be acknowledged as {}",
            message.request_id,
            state.as_str_name()
        );
    }
}

async fn assert_retry_is_refused(cluster: &Cluster, message: &MessageInput) {
    for result in retry_on_all_nodes(cluster, message).await {
        assert_eq!(result.err().unwrap().reason, "REQUEST_ID_REUSED");
    }
}

async fn edit(client: &Client, conversation: &str, seq: u64) {
    let mut part = input::text("edited");
    part.about = vec![BERT.into()];
    let edit = EditMessageRequest {
        conversation: Some(input::by_id(conversation)),
        message: Some(edit_message_request::Message::Seq(seq)),
        request_id: "edit".into(),
        author: Some(anna()),
        parts: vec![part],
        purpose: PURPOSE.into(),
        ..EditMessageRequest::default()
    };
    client.edit_message(edit).await.unwrap();
}

async fn redact(client: &Client, conversation: &str, seq: u64) {
    let redaction = RedactMessageRequest {
        conversation: Some(input::by_id(conversation)),
        message: Some(redact_message_request::Message::Seq(seq)),
        reason: RedactionReason::Withdrawn.into(),
        purpose: PURPOSE.into(),
        ..RedactMessageRequest::default()
    };
    client.redact_message(redaction).await.unwrap();
}

#[test]
fn different_content_for_a_request_id_is_refused_while_the_original_exists() {
    run(async |cluster| {
        let client = cluster.client(TENANT).await;
        let new = input::support("talk", anna(), PURPOSE);
        let id = client.create_conversation(new).await.unwrap().conversation.id;
        for request in ["kept", "edited", "redacted"] {
            client.append(message(&id, request, "yes")).await.unwrap();
            assert_retry_is_acked(cluster, &message(&id, request, "yes"), ContentState::Ok).await;
            assert_retry_is_refused(cluster, &message(&id, request, "no")).await;
        }
        // Content that was replaced or removed cannot be compared, because that would require keeping its hash.
        edit(&client, &id, 2).await;
        for result in retry_on_all_nodes(cluster, &message(&id, "edited", "no")).await {
            assert_eq!(result.err().unwrap().reason, "EDITED_SINCE");
        }
        redact(&client, &id, 3).await;
        assert_retry_is_acked(cluster, &message(&id, "redacted", "no"), ContentState::Redacted).await;
        erase(&client, subject("bert", false)).await;
        assert_retry_is_acked(cluster, &message(&id, "kept", "no"), ContentState::Erased).await;
    });
}

#[test]
fn create_response_equals_the_conversation_read_from_every_node() {
    run(async |cluster| {
        for (node, profile) in [(1, Profile::Support), (2, Profile::Peer), (3, Profile::Support)] {
            let mut new = input::support(format!("talk-{node}"), anna(), PURPOSE);
            new.set_profile(profile);
            new.title = "Where is my order?".into();
            new.purposes.push("quality".into());
            let agent = input::participant(ParticipantKind::Agent, format!("agent/{node}"));
            new.participants.push(agent);
            let creator = cluster.client_of(node, TENANT).await;
            let first = creator.create_conversation(new.clone()).await.unwrap();
            assert!(first.created);
            let name = input::by_id(&first.conversation.id);
            for reader in cluster.nodes() {
                let reader = cluster.client_of(reader, TENANT).await;
                let read = reader.get_conversation(name.clone(), PURPOSE).await.unwrap();
                assert!(
                    read == first.conversation,
                    "the conversation that was read differs from the one created"
                );
                let retried = reader.create_conversation(new.clone()).await.unwrap();
                assert!(!retried.created && retried.conversation == read);
            }
        }
    });
}

#[test]
fn a_reused_request_id_refuses_the_later_messages_of_its_call() {
    run(async |cluster| {
        let client = cluster.client(TENANT).await;
        let new = input::support("talk", anna(), PURPOSE);
        let id = client.create_conversation(new).await.unwrap().conversation.id;
        let append = async |messages: &[(&str, &str)]| {
            let messages = messages.iter().map(|(request, text)| message(&id, request, text));
            let results = client.append_many(messages.collect()).await.into_iter();
            Vec::from_iter(results.map(|result| {
                result
                    .map(|ack| ack.seq)
                    .map_err(|error| error.reason.to_string())
            }))
        };
        assert_eq!(append(&[("a", "yes"), ("b", "yes")]).await, [Ok(1), Ok(2)]);
        let reused = Err("REQUEST_ID_REUSED".into());
        let later = Err("PREDECESSOR_REFUSED".into());
        assert_eq!(
            append(&[("b", "no"), ("c", "yes")]).await,
            [reused, later.clone()]
        );
        assert_eq!(append(&[("a", "no"), ("b", "yes"), ("c", "yes")]).await[2], later);
        let repeated = [("a", "yes"), ("b", "yes"), ("d", "yes"), ("e", "yes")];
        assert_eq!(append(&repeated).await, [Ok(1), Ok(2), Ok(3), Ok(4)]);
    });
}

#[test]
fn a_person_finds_a_message_by_their_own_request_id_or_by_the_platforms() {
    run(async |cluster| {
        let shop = Tenant::new(cluster, "own-reference");
        let policy = format!("{POLICY}\n[tokens]\npurposes = [\"support\"]\n");
        let policy = shop.write("policy.toml", &policy);
        shop.run(&format!("policy apply {policy}")).await;
        let platform = cluster.client(shop.name).await;
        let own = shop.client_of("subject", "anna").await;
        let anna = input::participant(ParticipantKind::Visitor, "anna");
        let new = input::support("chat", anna.clone(), "support");
        let id = platform.create_conversation(new).await.unwrap().conversation.id;
        for (client, request_id) in [(&platform, "both"), (&own, "both"), (&platform, "platform")] {
            let mut message = input::text_message(&id, anna.clone(), "support", "hello");
            message.request_id = request_id.into();
            client.append(message).await.unwrap();
        }
        for (client, request_id, expected) in [
            (&platform, "both", Some(1)),
            (&own, "both", Some(2)),
            (&own, "platform", Some(3)),
            (&own, "unsent", None),
        ] {
            let found = client
                .get_message_by_ref(input::by_id(&id), request_id, "support")
                .await;
            assert_eq!(found.ok().map(|message| message.seq), expected, "{request_id}");
        }
    });
}
