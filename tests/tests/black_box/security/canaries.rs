//! No text that a person typed, no name and no key appears in any file of any node. This covers the state,
//! the Raft log, the process log, and exported or served traces and metrics, also after failed calls, a
//! snapshot or a crash. Even the vault holds no plaintext key: the root in it is encrypted.

use std::fs;
use std::io::Cursor;
use std::path::Path;

use eunoe_client::types::{
    AttachmentHeader, CreateConversationRequest, Data, EditMessageRequest, MessageInput, Part, Participant,
    ParticipantKind, RedactMessageRequest, RedactionReason, SendDraftRequest, edit_message_request, part,
    redact_message_request,
};
use eunoe_client::{Client, ClientError, ErrorCode, StreamOptions, TailStart, input};
use eunoe_tests::cluster::{Cluster, Setup, connect, instrumented, keys};
use eunoe_tests::collector::{self, Collector};
use eunoe_tests::random::Random;
use eunoe_tests::scan::{Finding, Needles, files_below};
use eunoe_tests::wait::until_true;

const TENANT: &str = "demo";
const PURPOSE: &str = "support";
/// The smallest value that a node accepts, so that little data triggers a snapshot.
const LIMITS: &str = "snapshot_log_bytes = 1048576";
/// Enough text for several snapshots.
const TEXT_BYTES: usize = 8 << 20;

/// Generates and records unique canary strings.
struct Canaries {
    random: Random,
    strings: Vec<String>,
}

impl Canaries {
    fn canary(&mut self, kind: &str) -> String {
        let canary = format!("{kind}{}", self.random.letters(16));
        self.strings.push(canary.clone());
        canary
    }

    fn visitor(&mut self) -> Participant {
        input::participant(ParticipantKind::Visitor, self.canary("visitor"))
    }

    fn message(&mut self, conversation: &str, author: &Participant) -> MessageInput {
        let text = self.canary("text");
        let mut message = input::text_message(conversation, author.clone(), PURPOSE, text);
        message.request_id = self.canary("request");
        message.parts[0].about = vec![self.canary("about")];
        let data = Data {
            content_type: "text/plain".to_owned(),
            value: self.canary("data").into_bytes().into(),
        };
        message.parts.push(Part {
            content: Some(part::Content::Data(data)),
            ..Part::default()
        });
        message
    }

    fn conversation(&mut self, principal: &Participant) -> CreateConversationRequest {
        let mut request = input::support(self.canary("reference"), principal.clone(), PURPOSE);
        request.title = self.canary("title");
        request.request_id = self.canary("request");
        let agent = self.canary("agent");
        request
            .participants
            .push(input::participant(ParticipantKind::Agent, agent));
        request
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn e1_no_plaintext_and_no_key_is_in_any_file() {
    let exported = tempfile::tempdir().unwrap();
    let exported = exported.path().join("keys");
    let collector = Collector::start();
    let mut cluster = Cluster::start_with(Setup {
        limits: LIMITS,
        tables: format!("\n[telemetry]\n{}", collector.telemetry(1.0)),
        eunoed: instrumented::eunoed(),
        environment: vec![(keys::EXPORT, exported.clone())],
        ..Setup::default()
    })
    .await;
    let mut canaries = Canaries {
        random: Random::new(),
        strings: Vec::new(),
    };
    let client = cluster.client(TENANT).await;
    let visitor = canaries.visitor();
    let request = canaries.conversation(&visitor);
    let reference = request.external_ref.clone();
    let conversation = client.create_conversation(request).await.unwrap().conversation.id;
    write_in_every_way(&client, &mut canaries, &conversation, &visitor).await;
    fail_in_every_way(&cluster, &client, &mut canaries, &conversation, &visitor).await;
    super::records::store(&cluster, &visitor.subject, |kind| canaries.canary(kind)).await;

    cluster.kill(2).await;
    fill(&client, &mut canaries, &conversation, &visitor).await;
    cluster.restart(&[2]).await;
    write_in_every_way(&client, &mut canaries, &conversation, &visitor).await;
    until_true("every node has taken a snapshot", async || {
        let mut taken = true;
        for node in cluster.nodes() {
            let groups = cluster.status_of(node).await.groups;
            taken &= groups
                .iter()
                .any(|group| group.kind == "data" && group.snapshot > 0);
        }
        taken
    })
    .await;
    for node in cluster.nodes() {
        assert_canaries_are_stored(&cluster.client_of(node, TENANT).await, &reference, &canaries).await;
    }
    let telemetry = telemetry(&cluster, &collector).await;
    drop(client);
    cluster.stop().await;
    assert_files_are_clean(&cluster, &canaries.strings, "word");
    let keys = keys::read(&exported);
    let dirs: Vec<_> = cluster
        .nodes()
        .into_iter()
        .map(|node| cluster.node_dir(node))
        .collect();
    let dirs: Vec<_> = dirs.iter().map(AsRef::as_ref).collect();
    assert!(keys.contains(&keys::root(&dirs)), "the root was not exported");
    assert_files_are_clean(&cluster, &keys, "key");
    assert_telemetry_is_clean(
        [telemetry, collector.bytes()].concat(),
        &canaries.strings,
        &keys,
        &conversation,
    );
    assert_planted_secrets_are_found(&cluster, &canaries.strings, &keys);
}

async fn write_in_every_way(
    client: &Client,
    canaries: &mut Canaries,
    conversation: &str,
    visitor: &Participant,
) {
    let other = canaries.visitor();
    let root = client
        .append(canaries.message(conversation, visitor))
        .await
        .unwrap()
        .message_id;
    let mut reply = canaries.message(conversation, &other);
    reply.parent_message_id.clone_from(&root);
    client.append(reply).await.unwrap();
    let content = (canaries.canary("name"), canaries.canary("value"));
    let annotation = input::annotation(conversation, other.clone(), PURPOSE, root, content);
    client.append(annotation).await.unwrap();
    let batch = (0..5).map(|_| canaries.message(conversation, visitor)).collect();
    for result in client.append_many(batch).await {
        result.unwrap();
    }
    let mut stream = client.stream_append(StreamOptions::default());
    for _ in 0..5 {
        let pending = stream.send(canaries.message(conversation, &other)).await.unwrap();
        pending.await.unwrap();
    }
    stream.finish().await;
    client.typing(conversation, other.clone(), true).await.unwrap();
    let bot = input::participant(ParticipantKind::Bot, canaries.canary("bot"));
    let mut unfinished = canaries.message(conversation, &bot);
    unfinished.parts.truncate(1);
    unfinished.parts[0].about = vec![visitor.subject.clone()];
    let draft = SendDraftRequest {
        message: Some(unfinished),
        number: 1,
        ..Default::default()
    };
    client.send_draft(draft).await.unwrap();
    change_in_every_way(client, canaries, conversation, visitor).await;
    let mut found = client.list_conversations(&other.subject, PURPOSE, 10);
    assert_eq!(found.next_page().await.unwrap().unwrap().conversations.len(), 1);
}

async fn change_in_every_way(
    client: &Client,
    canaries: &mut Canaries,
    conversation: &str,
    visitor: &Participant,
) {
    // Two chunks, each filled with a canary.
    let content = canaries.canary("file").repeat(20_000);
    let header = AttachmentHeader {
        conversation_id: conversation.into(),
        request_id: canaries.canary("request"),
        author: Some(visitor.clone()),
        purpose: PURPOSE.into(),
        ..AttachmentHeader::default()
    };
    let mut content = Cursor::new(content.into_bytes());
    let id = client.put_attachment(header, &mut content, |_| {}).await.unwrap();
    let mut message = canaries.message(conversation, visitor);
    let name = canaries.canary("name");
    message.parts.push(input::attachment(id, name, "text/plain"));
    client.append(message).await.unwrap();

    let ack = client
        .append(canaries.message(conversation, visitor))
        .await
        .unwrap();
    let edit = canaries.message(conversation, visitor);
    let edited = EditMessageRequest {
        conversation: Some(input::by_id(conversation)),
        message: Some(edit_message_request::Message::Seq(ack.seq)),
        request_id: edit.request_id,
        author: edit.author,
        parts: edit.parts,
        purpose: edit.purpose,
        ..EditMessageRequest::default()
    };
    client.edit_message(edited).await.unwrap();
    let redaction = RedactMessageRequest {
        conversation: Some(input::by_id(conversation)),
        message: Some(redact_message_request::Message::Seq(ack.seq)),
        request_id: canaries.canary("request"),
        reason: RedactionReason::Other.into(),
        purpose: PURPOSE.into(),
        ..RedactMessageRequest::default()
    };
    client.redact_message(redaction).await.unwrap();
}

/// Makes rejected calls that contain canaries. Rejected input must not be logged either.
async fn fail_in_every_way(
    cluster: &Cluster,
    client: &Client,
    canaries: &mut Canaries,
    conversation: &str,
    visitor: &Participant,
) {
    let mut message = canaries.message(conversation, visitor);
    client.append(message.clone()).await.unwrap();
    message.parts = vec![input::text(canaries.canary("text"))];
    refused(client.append(message).await, ErrorCode::AlreadyExists);

    let mut message = canaries.message(conversation, visitor);
    message.author = Some(Participant {
        subject: canaries.canary("visitor").repeat(20),
        ..visitor.clone()
    });
    refused(client.append(message).await, ErrorCode::InvalidArgument);
    let mut message = canaries.message(conversation, visitor);
    message.parts = vec![input::text(canaries.canary("text").repeat(20_000))];
    refused(client.append(message).await, ErrorCode::InvalidArgument);
    let mut message = canaries.message(conversation, visitor);
    message.purpose = canaries.canary("purpose");
    let error = client
        .append(message)
        .await
        .err()
        .expect("a foreign purpose is refused");
    assert!(!error.is_retryable(), "{error}");

    let unknown = canaries.canary("conversation");
    let unknown = canaries.message(&unknown, visitor);
    refused(client.append(unknown).await, ErrorCode::InvalidArgument);
    let unknown = canaries.message(&"0f".repeat(16), visitor);
    refused(client.append(unknown).await, ErrorCode::NotFound);
    let unknown = input::by_ref(canaries.canary("reference"));
    refused(
        client.get_conversation(unknown, PURPOSE).await,
        ErrorCode::NotFound,
    );
    let position = TailStart::Position(canaries.canary("position"));
    let tail = client.tail(input::by_id(conversation), PURPOSE, position).await;
    let first = tail.unwrap().next().await.expect("the tail responds");
    refused(first, ErrorCode::InvalidArgument);

    let outsider = cluster.client(&canaries.canary("tenant")).await;
    let error = outsider.append(canaries.message(conversation, visitor)).await;
    refused(error, ErrorCode::NotFound);
    let auditor = connect(cluster.context("auditor", TENANT, None)).await;
    refused(
        auditor.append(canaries.message(conversation, visitor)).await,
        ErrorCode::PermissionDenied,
    );
    let outsider = input::participant(ParticipantKind::Visitor, canaries.canary("visitor"));
    refused(
        client.typing(conversation, outsider, true).await,
        ErrorCode::InvalidArgument,
    );
}

fn refused<T>(result: Result<T, ClientError>, code: ErrorCode) {
    let error = result.err().expect("a bad call is refused");
    assert_eq!(error.code, code, "{error}");
}

/// Writes enough canary text for the state to be flushed and snapshots to be taken.
async fn fill(client: &Client, canaries: &mut Canaries, conversation: &str, visitor: &Participant) {
    let text = canaries.canary("text").repeat(2_000);
    let messages = (0..TEXT_BYTES / text.len())
        .map(|_| input::text_message(conversation, visitor.clone(), PURPOSE, &text))
        .collect();
    for result in client.append_many(messages).await {
        result.unwrap();
    }
}

/// Asserts that the canaries can be read back. Otherwise a store that keeps nothing would pass.
async fn assert_canaries_are_stored(client: &Client, reference: &str, canaries: &Canaries) {
    let name = || input::by_ref(reference);
    let conversation = client.get_conversation(name(), PURPOSE).await.unwrap();
    assert!(canaries.strings.contains(&conversation.title));
    let message = client.get_message_by_seq(name(), 1, PURPOSE).await.unwrap();
    let Some(part::Content::Text(text)) = &message.parts[0].content else {
        panic!("the first part is text");
    };
    assert!(canaries.strings.contains(text));
}

/// Returns the nodes' Prometheus output, once the collector has spans and metrics from all nodes, including
/// those of rejected calls.
async fn telemetry(cluster: &Cluster, collector: &Collector) -> Vec<u8> {
    let refused = ("code".to_owned(), "INVALID_ARGUMENT".to_owned());
    until_true("spans of refused calls arrive", async || {
        let spans = collector.spans();
        spans
            .iter()
            .any(|sent| collector::text(&sent.span.attributes).contains(&refused))
    })
    .await;
    until_true("metrics of refused calls arrive", async || {
        let series = collector.series();
        series.iter().any(|series| series.labels.contains(&refused))
    })
    .await;
    let mut exposition = Vec::new();
    for node in cluster.nodes() {
        let text = cluster.metrics(node).await;
        until_true("a node's spans and metrics arrive", async || {
            let node = node.to_string();
            collector.spans().iter().any(|sent| sent.node == node)
                && collector.series().iter().any(|series| series.node == node)
        })
        .await;
        exposition.extend(text.into_bytes());
    }
    exposition
}

/// Asserts that the telemetry contains no canary, no key and no conversation id, which represents all ids
/// here. Also checks that the search finds what is present.
fn assert_telemetry_is_clean(
    mut telemetry: Vec<u8>,
    strings: &[String],
    keys: &[[u8; keys::KEY_BYTES]],
    conversation: &str,
) {
    let id = hex::decode(conversation).unwrap();
    let strings = Needles::new(strings);
    let keys = Needles::new(keys);
    let ids = Needles::new(&[id.as_slice()]);
    let names = Needles::new(&["ChatService/AppendMessage"]);
    let find = |needles: &Needles, telemetry: &[u8]| needles.find_in(Path::new("telemetry"), telemetry);
    eprintln!("searching {} bytes of traces and metrics", telemetry.len());
    for needles in [&strings, &keys, &ids] {
        let found = find(needles, &telemetry);
        assert!(found.is_empty(), "leaked in telemetry: {found:?}");
    }
    assert!(
        !find(&names, &telemetry).is_empty(),
        "the search missed a method name in the telemetry"
    );
    telemetry.extend_from_slice(conversation.as_bytes());
    assert_eq!(find(&ids, &telemetry).len(), 1);
}

/// Searches a directory, except for the signing key. That is the only secret that a node stores in plaintext,
/// and it decrypts nothing.
fn find_below(strings: &Needles, dir: &Path) -> (Vec<Finding>, usize) {
    let (mut found, bytes) = strings.find_below(dir);
    found.retain(|finding| !finding.path.ends_with("signing.key"));
    (found, bytes)
}

fn assert_files_are_clean<Needle: AsRef<[u8]>>(cluster: &Cluster, strings: &[Needle], what: &str) {
    let needles = Needles::new(strings);
    for node in cluster.nodes() {
        let (found, bytes) = find_below(&needles, &cluster.node_dir(node));
        eprintln!(
            "node {node}: searched for {} {what}s in {bytes} bytes of {} files",
            strings.len(),
            files_below(&cluster.node_dir(node)).len()
        );
        assert!(bytes > TEXT_BYTES, "the files are smaller than the text written");
        assert!(found.is_empty(), "a {what} is stored: {found:?}");
    }
}

/// Control: the same search finds a canary and a key that are planted in a file.
fn assert_planted_secrets_are_found(cluster: &Cluster, strings: &[String], keys: &[[u8; keys::KEY_BYTES]]) {
    let dir = cluster.node_dir(1);
    let plant = |path: &str, text: &[u8]| {
        fs::write(dir.join(path), [b"before ".as_slice(), text, b" after"].concat()).unwrap();
    };
    plant("state/group-1/planted", strings[0].as_bytes());
    let (found, _) = Needles::new(strings).find_below(&dir);
    assert_eq!(found.len(), 1);
    plant("log/planted", &keys[keys.len() - 1]);
    let (found, _) = find_below(&Needles::new(keys), &dir);
    assert_eq!(found.len(), 1);
}
