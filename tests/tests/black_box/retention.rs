//! Data whose retention period has expired is erased, and erased data is purged from the files. The nodes are
//! instrumented, so that their clocks can be advanced.

use std::io::Cursor;

use eunoe_client::erasure_types::{Erasure, ErasureKind, ErasureReason, ErasureState};
use eunoe_client::policy_types::PutRetentionRequest;
use eunoe_client::types::{
    AttachmentHeader, ContentState, EditMessageRequest, Message, edit_message_request,
};
use eunoe_client::{Client, ClientError, MessageQuery, input};
use eunoe_tests::cluster::{Cluster, Setup, connect, instrumented};
use eunoe_tests::forensics::envelopes;
use eunoe_tests::scan::Needles;
use eunoe_tests::wait::{until, until_true};
use eunoe_types::ConversationId;

use crate::common::tenant::Tenant;
use crate::erasure::{
    MESSAGES, PURPOSE, TENANT, append_text, assert_erased, assert_intact, create_chat, erase, reason,
    subject, visitor, wait_for,
};
use crate::security::forensics::kid;
use crate::transparency::receipts::{AuditFiles, path};

/// Number of data groups in an `eunoe dev` cluster.
const DATA_GROUPS: u32 = 4;

pub(crate) async fn put(cluster: &Cluster, class: &str, message_days: u32, closed_days: Option<u32>) {
    let dpo = connect(cluster.context("dpo", TENANT, None)).await;
    let rule = PutRetentionRequest {
        retention_class: class.to_owned(),
        message_days,
        closed_days,
        keep_closed: closed_days.is_none(),
        ..Default::default()
    };
    assert_eq!(dpo.policies().put_retention(rule).await.unwrap().version, 1);
}

/// Creates a conversation in a retention class and returns its id.
pub(crate) async fn open(client: &Client, name: &str, class: &str) -> String {
    let mut request = input::support(name, visitor(name), PURPOSE);
    request.retention_class = class.to_owned();
    client.create_conversation(request).await.unwrap().conversation.id
}

async fn messages(client: &Client, id: &str) -> Vec<Message> {
    let mut pages = client.list_messages(MessageQuery::all(input::by_id(id), PURPOSE));
    let mut all = Vec::new();
    while let Some(page) = pages.next_page().await.unwrap() {
        all.extend(page.messages);
    }
    all
}

/// Waits until the cluster has started `count` retention erasures, and returns them.
pub(crate) async fn expired(client: &Client, count: usize) -> Vec<Erasure> {
    until("the expired data is being erased", async || {
        let page = client
            .erasures()
            .list(0)
            .next_page()
            .await
            .unwrap()
            .unwrap_or_default();
        let own = page
            .into_iter()
            .filter(|erasure| erasure.reason() == ErasureReason::Retention);
        Some(own.collect::<Vec<_>>()).filter(|found| found.len() == count)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn e23_day_and_conversation_each_expire_by_one_key_and_all_else_stays() {
    let failpoints = tempfile::tempdir().unwrap();
    let cluster = Cluster::start_with(Setup {
        arguments: &["--epoch-period", "1"],
        eunoed: instrumented::eunoed(),
        environment: vec![(instrumented::FAILPOINTS, failpoints.path().to_owned())],
        ..Setup::default()
    })
    .await;
    let client = cluster.client(TENANT).await;
    put(&cluster, "short", 5, None).await;
    put(&cluster, "closing", 30, Some(0)).await;
    let unknown = {
        let mut request = input::support("none", visitor("none"), PURPOSE);
        request.retention_class = "none".to_owned();
        client.create_conversation(request).await
    };
    assert_eq!(reason(&unknown.err().unwrap()), "NO_SUCH_RETENTION_CLASS");

    // Two people's conversations in one class, with messages on one day and ten days later, and a
    // conversation with a long retention.
    let kept = create_chat(&client, "kept").await;
    let short = [
        open(&client, "anna", "short").await,
        open(&client, "bert", "short").await,
    ];
    for (id, name) in short.iter().zip(["anna", "bert"]) {
        append_text(&client, id, name, "early").await.unwrap();
    }
    instrumented::set_clocks_ahead(failpoints.path(), 10);
    for (id, name) in short.iter().zip(["anna", "bert"]) {
        append_text(&client, id, name, "late").await.unwrap();
    }

    // The early day expired before the late one started.
    let day = expired(&client, 1).await.remove(0);
    assert!(day.kind() == ErasureKind::RetentionBucket);
    assert_eq!(day.keys, 1, "one key covers everything written on that day");
    wait_for(&client, &day.id, ErasureState::Destroyed).await;
    for node in cluster.nodes() {
        let node_client = cluster.client_of(node, TENANT).await;
        for id in &short {
            let states: Vec<ContentState> = messages(&node_client, id)
                .await
                .iter()
                .map(Message::state)
                .collect();
            assert!(states == [ContentState::Erased, ContentState::Ok]);
        }
        assert_intact(&node_client, &kept).await;
    }
    let files = AuditFiles::of(&cluster).await;
    let receipt = files.file("day.eunoe-receipt");
    let get = ["erasure", "receipt", &day.id, "-o", path(&receipt)];
    cluster.cli(&get).await;
    let (code, output) = files.verify(&cluster, &receipt, None).await;
    assert!(code == Some(0) && output.contains("BUCKET"), "{output}");

    // A conversation that expires completely when it is closed, and another conversation that stays open.
    let closing = open(&client, "closing", "closing").await;
    let staying = create_chat(&client, "staying").await;
    for _ in 0..MESSAGES {
        append_text(&client, &closing, "closing", "soon gone")
            .await
            .unwrap();
    }
    client
        .close_conversation(input::by_id(&closing), PURPOSE)
        .await
        .unwrap();
    let erasure = expired(&client, 2).await.remove(0);
    assert!(erasure.kind() == ErasureKind::Conversation && erasure.keys == 1);
    wait_for(&client, &erasure.id, ErasureState::Destroyed).await;
    assert_erased(&client, &closing).await;
    assert_intact(&client, &staying).await;
    assert_intact(&client, &kept).await;
}

/// Edits the only message of a conversation to add a file. With `of_message` the file is uploaded for that
/// message, otherwise for any message.
async fn add_file(client: &Client, id: &str, name: &str, of_message: bool) -> Result<String, ClientError> {
    let message = messages(client, id).await.remove(0);
    let header = AttachmentHeader {
        conversation_id: id.to_owned(),
        author: Some(visitor(name)),
        purpose: PURPOSE.into(),
        edited_message_id: if of_message { message.id } else { String::new() },
        ..AttachmentHeader::default()
    };
    let file = client
        .put_attachment(header, &mut Cursor::new(b"a photo"), |_| {})
        .await?;
    let edit = EditMessageRequest {
        conversation: Some(input::by_id(id)),
        message: Some(edit_message_request::Message::Seq(1)),
        author: Some(visitor(name)),
        parts: vec![input::attachment(&file, "photo.jpg", "image/jpeg")],
        purpose: PURPOSE.into(),
        ..EditMessageRequest::default()
    };
    client.edit_message(edit).await?;
    Ok(file)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn attachment_added_by_an_edit_expires_with_its_message() {
    let failpoints = tempfile::tempdir().unwrap();
    let cluster = Cluster::start_with(Setup {
        eunoed: instrumented::eunoed(),
        environment: vec![(instrumented::FAILPOINTS, failpoints.path().to_owned())],
        ..Setup::default()
    })
    .await;
    let client = cluster.client(TENANT).await;
    put(&cluster, "short", 5, None).await;
    let id = open(&client, "anna", "short").await;
    append_text(&client, &id, "anna", "early").await.unwrap();
    instrumented::set_clocks_ahead(failpoints.path(), 3);
    let of_today = add_file(&client, &id, "anna", false).await.err().unwrap();
    assert_eq!(of_today.field.as_deref(), Some("parts[0].attachment"));
    let file = add_file(&client, &id, "anna", true).await.unwrap();
    let read = async || {
        let mut download = client.get_attachment(input::by_id(&id), &file, PURPOSE, 0);
        download.next().await
    };
    assert_eq!(read().await.unwrap().as_deref(), Some(&b"a photo"[..]));
    // The message's day has expired, but the day of the edit has not.
    instrumented::set_clocks_ahead(failpoints.path(), 7);
    expired(&client, 1).await;
    assert_eq!(reason(&read().await.err().unwrap()), "ERASED");
}

#[tokio::test(flavor = "multi_thread")]
async fn after_purged_the_bytes_are_in_no_file_of_any_node() {
    let mut cluster = Cluster::start_with(Setup {
        arguments: &["--epoch-period", "86400", "--purge-deadline", "2"],
        ..Setup::default()
    })
    .await;
    let client = cluster.client(TENANT).await;
    let erased = create_chat(&client, "anna").await;
    let kept = create_chat(&client, "bert").await;
    // A follower may lag behind the acks. A read makes it apply them.
    for node in cluster.nodes() {
        let reader = cluster.client_of(node, TENANT).await;
        assert_intact(&reader, &erased).await;
        assert_intact(&reader, &kept).await;
    }
    cluster.stop().await;
    let needles = |id: &str| {
        let id = ConversationId(kid(id).0);
        let found = envelopes(&cluster.node_dir(1), DATA_GROUPS, id);
        assert_eq!(found.len() as u64, MESSAGES);
        Needles::new(&found)
    };
    let erased_needles = needles(&erased);
    let live_needles = needles(&kept);
    for node in cluster.nodes() {
        assert!(
            !erased_needles.find_below(&cluster.node_dir(node)).0.is_empty(),
            "the search missed the ciphertext before the erasure"
        );
    }
    let nodes = cluster.nodes();
    cluster.restart(&nodes).await;

    let client = cluster.client(TENANT).await;
    let erasure = erase(&client, subject("anna", true)).await;
    wait_for(&client, &erasure.id, ErasureState::Destroyed).await;
    until_true("all nodes attest that their files are purged", async || {
        let erasure = client.erasures().get(&erasure.id).await.unwrap();
        assert!(erasure.purge_time.is_none() || erasure.unpurged_nodes.is_empty());
        erasure.purge_time.is_some()
    })
    .await;
    assert_erased(&client, &erased).await;
    assert_intact(&client, &kept).await;
    assert_eq!(cluster.status_of(1).await.oldest_dead_seconds, 0);
    cluster.stop().await;
    for node in cluster.nodes() {
        let (found, _) = erased_needles.find_below(&cluster.node_dir(node));
        assert_eq!(found, [], "node {node} still has erased ciphertext");
        assert!(!live_needles.find_below(&cluster.node_dir(node)).0.is_empty());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn redacted_and_edited_text_leaves_the_files_without_an_erasure() {
    let mut cluster = Cluster::start_with(Setup {
        nodes: 1,
        arguments: &["--epoch-period", "86400", "--purge-deadline", "4"],
        ..Setup::default()
    })
    .await;
    let chat = create_chat(&cluster.client(TENANT).await, "anna").await;
    cluster.stop().await;
    let stored = envelopes(&cluster.node_dir(1), DATA_GROUPS, ConversationId(kid(&chat).0));
    let replaced = Needles::new(&stored[..2]);
    let is_stored =
        |cluster: &Cluster, needles: &Needles| !needles.find_below(&cluster.node_dir(1)).0.is_empty();
    assert!(is_stored(&cluster, &replaced));
    cluster.restart(&[1]).await;
    // A node rewrites its files once after a start, whatever has changed.
    let rewrites = || {
        cluster
            .log(1)
            .matches("purged of redacted and edited content")
            .count()
    };
    let waiting = cluster.node_dir(1).join("unpurged-since");
    let before = rewrites();
    until_true("the first rewrite is over", async || rewrites() > before).await;

    let shop = Tenant::new(&cluster, TENANT);
    shop.run(&format!("redact --id {chat} --seq 1 --reason sensitive"))
        .await;
    shop.run(&format!("edit --id {chat} --seq 2 --text better")).await;
    let before = rewrites();
    until_true("the node notices the changes", async || {
        waiting.exists() || rewrites() > before
    })
    .await;
    until_true("a rewrite has covered them", async || {
        !waiting.exists() || rewrites() > before + 1
    })
    .await;
    cluster.stop().await;
    assert!(!is_stored(&cluster, &replaced));
    assert!(is_stored(&cluster, &Needles::new(&stored[2..])));
}
