//! A majority of voters is lost under load, and recovered as described in docs/operations/members.md under
//! "The quorum is lost".

use std::fs;

use eunoe_client::types::MessageInput;
use eunoe_client::{ClientError, Outcome, input};
use eunoe_proto::chat::chat_service_client::ChatServiceClient;
use eunoe_proto::chat::{AppendMessageRequest, ListMessagesRequest};
use eunoe_tests::cluster::Cluster;
use eunoe_tests::exposition;
use eunoe_tests::wait::{WAIT_TIMEOUT, until_true};
use tonic::codegen::http::Uri;
use tonic::{Response, Status};

use crate::erasure::{
    MESSAGES, PURPOSE, TENANT, URGENT_REKEYS_ONLY, create_chat, read_conversation, start, until_shared_among,
    visitor,
};
use crate::faults::partition::{short_timeout_client, until_it_holds_no_keys};
use crate::load::{Load, Progress};
use crate::security::bad_calls::caller::{Address, Caller, Http, Identity};

/// The one node of three that keeps running.
const SURVIVOR: u64 = 1;
/// Number of acknowledged messages that count as evidence of progress.
const ADVANCE: u64 = 1_000;

/// A raw gRPC client for one node. The SDK would retry until its timeout.
fn calls_to(cluster: &Cluster, node: u64) -> ChatServiceClient<Http> {
    let tls = cluster.dir().join("tls");
    let platform = Caller {
        identity: Some(Identity::of_cluster(&tls, "platform")),
        ..Caller::default()
    };
    let to = Address {
        endpoint: cluster.context("platform", TENANT, Some(node)).endpoints[0].clone(),
        ca: fs::read(tls.join("ca.pem")).unwrap(),
    };
    ChatServiceClient::with_origin(platform.connect(&to), Uri::from_static("https://localhost"))
}

/// The error that a call fails with.
async fn refusal<T>(call: impl Future<Output = Result<Response<T>, Status>>) -> ClientError {
    let result = tokio::time::timeout(WAIT_TIMEOUT, call).await;
    let refused = result.expect("the node responds").err();
    refused
        .expect("an isolated node serves no reads or writes")
        .into()
}

/// Asserts that the remaining node rejects reads and writes with the right reasons, first while it has its
/// keys and then without them. Returns the error of the write made while it had them.
async fn assert_rejects_calls(cluster: &Cluster, progress: &Progress, message: &MessageInput) -> ClientError {
    let mut node = calls_to(cluster, SURVIVOR);
    let id = &message.conversation_id;
    let read = ListMessagesRequest {
        tenant: TENANT.to_owned(),
        conversation: Some(input::by_id(id)),
        purpose: PURPOSE.to_owned(),
        ..ListMessagesRequest::default()
    };
    let write = AppendMessageRequest {
        as_visitor: false,
        tenant: TENANT.to_owned(),
        message: Some(message.clone()),
    };
    let unread = refusal(node.list_messages(read.clone())).await;
    assert_eq!(unread.reason, "NO_QUORUM", "{unread}");
    // By now, everything that a majority stored before the kills has been acknowledged.
    let acks = progress.acks();
    let unwritten = refusal(node.append_message(write.clone())).await;
    let is_named = matches!(&*unwritten.reason, "NO_LEADER" | "OUTCOME_UNKNOWN");
    assert!(is_named, "{unwritten}");

    until_it_holds_no_keys(
        cluster,
        SURVIVOR,
        &short_timeout_client(cluster, SURVIVOR).await,
        id,
    )
    .await;
    let sealed = [
        refusal(node.list_messages(read)).await,
        refusal(node.append_message(write)).await,
    ];
    for refused in sealed {
        assert_eq!(refused.reason, "NODE_SEALED", "{refused}");
    }
    assert_eq!(progress.acks(), acks, "an isolated node acknowledged a message");
    unwritten
}

/// Waits until neither the status nor the metrics of the remaining node name a leader.
async fn until_no_leader_is_named(cluster: &Cluster) {
    until_true("the status names no leader", async || {
        let status = cluster.status_of(SURVIVOR).await;
        status.groups.iter().all(|group| group.leader.is_none())
            && status.nodes.iter().all(|node| node.leader_of.is_empty())
    })
    .await;
    let families = exposition::parse(&cluster.metrics(SURVIVOR).await).unwrap();
    for name in ["eunoe_group_leader", "eunoe_group_has_leader"] {
        assert_eq!(families[name].sum(name, &[]), 0.0, "{name}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn minority_acks_nothing_and_no_acked_message_is_lost_after_recovery() {
    let mut cluster = start(URGENT_REKEYS_ONLY).await;
    until_shared_among(&cluster, &[1, 2, 3]).await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    let message = MessageInput {
        request_id: "anyone".to_owned(),
        ..input::text_message(&anna, visitor("anna"), PURPOSE, "Is anyone there?")
    };
    let load = Load::start(&client).await;
    let progress = load.progress();
    progress.advance(ADVANCE).await;
    for node in [2, 3] {
        cluster.kill(node).await;
    }
    let refused = assert_rejects_calls(&cluster, &progress, &message).await;
    until_no_leader_is_named(&cluster).await;

    // Restart the nodes on their own disks, in any order. Two of three are enough.
    for node in [3, 2] {
        cluster.restart(&[node]).await;
        progress.advance(ADVANCE).await;
    }
    load.end_and_check(&cluster).await;
    // The rejected client retries, and its message is stored once.
    let ack = client.append(message).await.unwrap();
    assert!(
        refused.outcome == Outcome::Unknown || !ack.replayed,
        "a message was stored although it was rejected as having no effect"
    );
    assert_eq!(ack.seq, MESSAGES + 1);
    assert_eq!(
        read_conversation(&client, &anna).await.0.len() as u64,
        MESSAGES + 1
    );
}
