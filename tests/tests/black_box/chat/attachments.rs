//! Attachments on real nodes: they are complete and identical on every node, survive a killed leader, and are
//! erased with the people that they are about.

use std::io::Cursor;

use eunoe_client::types::{
    AttachmentHeader, ContentState, MessageInput, Participant, ParticipantKind, RedactMessageRequest,
    RedactionReason, part, redact_message_request,
};
use eunoe_client::{Client, ClientError, ErrorCode, input};
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::random::Random;
use eunoe_tests::wait::until_true;

use crate::erasure::{erase, subject};

const TENANT: &str = "demo";
const PURPOSE: &str = "support";
const CHUNK: usize = 256 << 10;

fn anna() -> Participant {
    input::participant(ParticipantKind::Visitor, "visitor/anna")
}

async fn create_conversation(client: &Client) -> String {
    let new = input::support("talk", anna(), PURPOSE);
    client.create_conversation(new).await.unwrap().conversation.id
}

fn header(conversation: &str, request: &str, about: &[&str]) -> AttachmentHeader {
    AttachmentHeader {
        conversation_id: conversation.into(),
        request_id: request.into(),
        author: Some(anna()),
        about: about.iter().map(|person| (*person).into()).collect(),
        purpose: PURPOSE.into(),
        ..AttachmentHeader::default()
    }
}

async fn put(client: &Client, header: AttachmentHeader, content: &[u8]) -> Result<String, ClientError> {
    client
        .put_attachment(header, &mut Cursor::new(content), |_| {})
        .await
}

/// Appends a message with an attachment and returns its sequence number.
async fn send(
    client: &Client,
    conversation: &str,
    attachment: &str,
    about: &[&str],
) -> Result<u64, ClientError> {
    let mut part = input::attachment(attachment, "photo.jpg", "image/jpeg");
    part.about = about.iter().map(|person| (*person).into()).collect();
    let message = MessageInput {
        conversation_id: conversation.into(),
        request_id: format!("with {attachment}"),
        author: Some(anna()),
        parts: vec![input::text("look"), part],
        purpose: PURPOSE.into(),
        ..Default::default()
    };
    Ok(client.append(message).await?.seq)
}

async fn get(client: &Client, conversation: &str, id: &str, offset: u64) -> Result<Vec<u8>, ClientError> {
    let mut download = client.get_attachment(input::by_id(conversation), id, PURPOSE, offset);
    let mut content = Vec::new();
    while let Some(piece) = download.next().await? {
        content.extend_from_slice(&piece);
    }
    Ok(content)
}

fn random(bytes: usize) -> Vec<u8> {
    let mut random = Random::new();
    (0..bytes / 8 + 1)
        .flat_map(|_| random.number().to_le_bytes())
        .take(bytes)
        .collect()
}

/// Uploads the content three times, killing a different node during each upload. Returns the id of the last
/// upload.
async fn upload_while_killing_nodes(
    cluster: &mut Cluster,
    client: &Client,
    id: &str,
    content: &[u8],
) -> String {
    let mut attachment = String::new();
    for (number, node) in cluster.nodes().into_iter().enumerate() {
        // Each node is killed once, so the leader of the conversation's group dies during an upload.
        let (half_way, reached) = tokio::sync::oneshot::channel();
        let uploading = tokio::spawn({
            let client = client.clone();
            let content = content.to_vec();
            let header = header(id, &format!("upload {number}"), &[]);
            let mut half_way = Some(half_way);
            async move {
                let progress = |sent| {
                    if sent > 2 << 20
                        && let Some(sender) = half_way.take()
                    {
                        sender.send(()).unwrap();
                    }
                };
                client
                    .put_attachment(header, &mut Cursor::new(&content), progress)
                    .await
            }
        });
        reached.await.unwrap();
        cluster.kill(node).await;
        attachment = uploading.await.unwrap().unwrap();
        cluster.restart(&[node]).await;
    }
    attachment
}

#[tokio::test(flavor = "multi_thread")]
async fn attachment_is_intact_on_every_node_after_leader_kills() {
    let mut cluster = Cluster::start().await;
    let client = cluster.client(TENANT).await;
    let id = create_conversation(&client).await;
    let content = random(5 << 20);
    let attachment = upload_while_killing_nodes(&mut cluster, &client, &id, &content).await;
    // Retrying the request returns the same attachment. Different content under the same request id is
    // rejected.
    assert_eq!(
        put(&client, header(&id, "upload 2", &[]), &content)
            .await
            .unwrap(),
        attachment
    );
    let other = put(&client, header(&id, "upload 2", &[]), &random(5 << 20))
        .await
        .err()
        .unwrap();
    assert_eq!(other.reason, "REQUEST_ID_REUSED");
    // An attachment cannot be read until a message refers to it.
    let early = get(&client, &id, &attachment, 0).await.err().unwrap();
    assert_eq!(
        (early.code, early.field.as_deref()),
        (ErrorCode::NotFound, Some("attachment_id"))
    );

    let seq = send(&client, &id, &attachment, &[]).await.unwrap();
    for node in cluster.nodes() {
        let reader = cluster.client_of(node, TENANT).await;
        let message = reader
            .get_message_by_seq(input::by_id(&id), seq, PURPOSE)
            .await
            .unwrap();
        let Some(part::Content::Attachment(named)) = &message.parts[1].content else {
            panic!("the second part is an attachment");
        };
        assert_eq!(
            (named.name.as_str(), named.size),
            ("photo.jpg", content.len() as u64)
        );
        assert!(
            get(&reader, &id, &named.id, 0).await.unwrap() == content,
            "node {node}"
        );
        for offset in [
            1,
            CHUNK - 1,
            CHUNK,
            3 * CHUNK + 7,
            content.len() - 1,
            content.len(),
        ] {
            let rest = get(&reader, &id, &named.id, offset as u64).await.unwrap();
            assert!(rest == content[offset..], "node {node} from {offset}");
        }
    }

    erase(&client, subject("anna", false)).await;
    for node in cluster.nodes() {
        let reader = cluster.client_of(node, TENANT).await;
        let result = get(&reader, &id, &attachment, 0).await.err().unwrap();
        assert_eq!(result.reason, "ERASED", "node {node}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn attachment_belongs_to_one_message_and_is_erased_with_it_or_its_subject() {
    let cluster = Cluster::start().await;
    let client = cluster.client(TENANT).await;
    let id = create_conversation(&client).await;
    for size in [0, 1, CHUNK, CHUNK + 1] {
        let content = random(size);
        let request = format!("of {size}");
        let attachment = put(&client, header(&id, &request, &[]), &content).await.unwrap();
        let seq = send(&client, &id, &attachment, &[]).await.unwrap();
        assert!(get(&client, &id, &attachment, 0).await.unwrap() == content);
        let again = MessageInput {
            request_id: "another".into(),
            ..input::text_message(&id, anna(), PURPOSE, "")
        };
        let again = MessageInput {
            parts: vec![input::attachment(&attachment, "x", "a/b")],
            ..again
        };
        assert_eq!(
            client.append(again).await.err().unwrap().reason,
            "ATTACHMENT_TAKEN"
        );
        let redaction = RedactMessageRequest {
            conversation: Some(input::by_id(&id)),
            message: Some(redact_message_request::Message::Seq(seq)),
            reason: RedactionReason::Withdrawn.into(),
            purpose: PURPOSE.into(),
            ..RedactMessageRequest::default()
        };
        client.redact_message(redaction).await.unwrap();
        for node in cluster.nodes() {
            let result = get(&cluster.client_of(node, TENANT).await, &id, &attachment, 0).await;
            assert_eq!(result.err().unwrap().code, ErrorCode::NotFound, "node {node}");
        }
        // The retry is deduplicated: the message keeps its sequence number.
        assert_eq!(send(&client, &id, &attachment, &[]).await.unwrap(), seq);
    }

    let about = ["visitor/bert"];
    let content = random(CHUNK + 1);
    let attachment = put(&client, header(&id, "of bert", &about), &content)
        .await
        .unwrap();
    let missing_about = send(&client, &id, &attachment, &[]).await.err().unwrap();
    assert_eq!(missing_about.field.as_deref(), Some("message.parts[1].about"));
    let seq = send(&client, &id, &attachment, &about).await.unwrap();
    assert!(get(&client, &id, &attachment, 0).await.unwrap() == content);
    erase(&client, subject("bert", false)).await;
    assert_eq!(
        get(&client, &id, &attachment, 0).await.err().unwrap().reason,
        "ERASED"
    );
    let message = client
        .get_message_by_seq(input::by_id(&id), seq, PURPOSE)
        .await
        .unwrap();
    assert!(message.state() == ContentState::PartlyErased);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn unreferenced_upload_expires() {
    let cluster = Cluster::start_with(Setup {
        limits: "uploads_kept_s = 1",
        ..Setup::default()
    })
    .await;
    let client = cluster.client(TENANT).await;
    let id = create_conversation(&client).await;
    // Different content is accepted under the same request id once the first upload has expired.
    put(&client, header(&id, "left", &[]), b"one").await.unwrap();
    until_true("the unreferenced upload expires", async || {
        put(&client, header(&id, "left", &[]), b"two").await.is_ok()
    })
    .await;
}
