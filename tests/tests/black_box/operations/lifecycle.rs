//! A single node: running without peers, shutting down on request, and enforcing its limits.

use std::assert_matches;
use std::fs;

use eunoe_client::types::{MessageInput, ParticipantKind};
use eunoe_client::{Client, ClientError, ErrorCode, Retry, Tail, TailStart, input};
use eunoe_tests::cluster::{Cluster, Setup, connect};
use eunoe_tests::wait::{WAIT_TIMEOUT, until, until_true};
use rustix::process::Signal;

use crate::load::Load;

const TENANT: &str = "demo";
const PURPOSE: &str = "support";

fn message(conversation: &str, text: &str) -> MessageInput {
    let visitor = input::participant(ParticipantKind::Visitor, "visitor/1");
    input::text_message(conversation, visitor, PURPOSE, text)
}

async fn create(cluster: &Cluster) -> String {
    let visitor = input::participant(ParticipantKind::Visitor, "visitor/1");
    let request = input::support("talk", visitor, PURPOSE);
    let client = cluster.client(TENANT).await;
    client.create_conversation(request).await.unwrap().conversation.id
}

#[tokio::test(flavor = "multi_thread")]
async fn one_node_is_a_whole_cluster_and_survives_a_kill() {
    let mut cluster = Cluster::start_with(Setup {
        nodes: 1,
        ..Setup::default()
    })
    .await;
    let conversation = create(&cluster).await;
    let client = cluster.client(TENANT).await;
    for seq in 1..=100 {
        assert_eq!(
            client.append(message(&conversation, "text")).await.unwrap().seq,
            seq
        );
    }
    cluster.kill(1).await;
    cluster.restart(&[1]).await;
    let ack = client.append(message(&conversation, "after")).await.unwrap();
    assert_eq!(ack.seq, 101);
    let name = input::by_id(&conversation);
    assert_eq!(
        client.get_message_by_seq(name, 100, PURPOSE).await.unwrap().seq,
        100
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn terminated_node_transfers_leadership_and_exits_with_0() {
    let mut cluster = Cluster::start().await;
    let client = cluster.client(TENANT).await;
    let load = Load::start(&client).await;
    for node in cluster.nodes() {
        cluster.terminate(node).await;
        let (mut child, process) = cluster.start_as_child(node).await;
        let led = until("a node leads a group", async || {
            // Only the preferred leader gets one unasked.
            let operator = cluster.operator_of(node).await;
            operator.cluster().transfer_leader(1, node).await.ok()?;
            let led_groups = led_groups(&cluster, node).await;
            (!led_groups.is_empty()).then_some(led_groups)
        })
        .await;
        load.progress().advance(100).await;

        process.signal(Signal::TERM);
        let exit = tokio::time::timeout(WAIT_TIMEOUT, child.wait()).await;
        let status = exit.expect("the node exits after SIGTERM").unwrap();
        assert_eq!(status.code(), Some(0), "{status}");
        let other = cluster.alive()[0];
        let groups = cluster.status_of(other).await.groups;
        for group in groups.iter().filter(|group| led.contains(&group.id)) {
            assert!(
                group.leader.is_some_and(|leader| leader != node),
                "group {} has no new leader",
                group.id
            );
        }
        load.progress().advance(100).await;
        cluster.restart(&[node]).await;
    }
    load.end_and_check(&cluster).await;
}

/// The groups that the node reports that it leads. Empty while it does not respond.
async fn led_groups(cluster: &Cluster, node: u64) -> Vec<u32> {
    let operator = connect(cluster.context("operator", "", Some(node))).await;
    let Ok(status) = operator.cluster().status().await else {
        return Vec::new();
    };
    let led = status.groups.iter().filter(|group| group.leader == Some(node));
    led.map(|group| group.id).collect()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn node_is_not_ready_without_a_quorum() {
    let mut cluster = Cluster::start().await;
    assert!(cluster.readiness(1).await.0);
    for node in [2, 3] {
        cluster.kill(node).await;
    }
    let why = until("the isolated node is not ready", async || {
        let (ready, why) = cluster.readiness(1).await;
        (!ready).then_some(why)
    })
    .await;
    assert!(why.contains("quorum") || why.contains("lease"), "{why}");
    let metrics = cluster.metrics(1).await;
    assert!(
        metrics
            .lines()
            .any(|line| line.starts_with("eunoe_serving") && line.ends_with(" 0"))
    );
    cluster.restart(&[2, 3]).await;
    until_true("the node is ready again", async || cluster.readiness(1).await.0).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn isolated_node_reports_no_lost_shares_and_no_stale_leaders() {
    let cluster = Cluster::start().await;
    // A graceful shutdown transfers leadership, so the node last knew the others as leaders.
    cluster.terminate(1).await;
    for node in [2, 3] {
        cluster.kill(node).await;
    }
    let (_child, _) = cluster.start_as_child(1).await;
    let operator = cluster.operator_of(1).await;
    let status = until("the node has replayed its Raft log", async || {
        let status = operator.cluster().status().await.ok()?;
        (status.nodes.len() == 3 && status.root.is_some()).then_some(status)
    })
    .await;
    let shares: Vec<_> = status
        .nodes
        .iter()
        .map(|node| (node.reachable, node.share_kept))
        .collect();
    assert_eq!(shares, [(true, None), (false, None), (false, None)]);
    let leaders: Vec<_> = status.groups.iter().map(|group| group.leader).collect();
    assert!(
        !leaders.contains(&Some(2)) && !leaders.contains(&Some(3)),
        "{leaders:?}"
    );
}

/// Opens a tail from the first message and waits for that message.
async fn tail(client: &Client, conversation: &str) -> Result<Tail, ClientError> {
    let name = input::by_id(conversation);
    let mut tail = client.tail(name, PURPOSE, TailStart::AfterSeq(0)).await?;
    let first = tokio::time::timeout(WAIT_TIMEOUT, tail.next()).await;
    first
        .expect("the tail yields an event")
        .expect("the tail stays open")?;
    Ok(tail)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn tails_are_limited_per_tenant_and_closing_one_frees_its_permit() {
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        limits: "tails_per_tenant = 2",
        ..Setup::default()
    })
    .await;
    let conversation = create(&cluster).await;
    let patient = cluster.client_of(1, TENANT).await;
    patient.append(message(&conversation, "text")).await.unwrap();
    let mut open = Vec::new();
    for _ in 0..2 {
        open.push(tail(&patient, &conversation).await.unwrap());
    }
    let mut context = cluster.context("platform", TENANT, Some(1));
    // Shorter than the server's retry delay, so the client returns the error instead of waiting.
    context.timeouts.call = std::time::Duration::from_millis(250);
    let impatient = connect(context).await;
    let refusal = tail(&impatient, &conversation).await.err().unwrap();
    assert_eq!(
        (refusal.code, &*refusal.reason),
        (ErrorCode::ResourceExhausted, "CALLER_TAILS")
    );
    assert_matches!(
        refusal.retry, Retry::AfterMs(ms) if ms > 0,
        "{refusal:?}"
    );
    // Each tenant has its own limit: the error is about the missing conversation, not about the tail limit.
    let other = cluster.client_of(1, "other").await;
    assert_ne!(
        tail(&other, &conversation).await.err().unwrap().reason,
        "CALLER_TAILS"
    );
    open.pop();
    tail(&patient, &conversation).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn calls_above_the_quota_are_refused_with_a_retry_delay() {
    let cluster = Cluster::start_with(Setup {
        limits: "tenant_messages_per_second = 2",
        ..Setup::default()
    })
    .await;
    let conversation = create(&cluster).await;
    let mut context = cluster.context("platform", TENANT, Some(1));
    // Shorter than the server's retry delay, so the client returns the error instead of waiting.
    context.timeouts.call = std::time::Duration::from_millis(250);
    let impatient = connect(context).await;
    let refusal = until("the quota is used up", async || {
        let sent = impatient.append(message(&conversation, "one of many")).await;
        sent.err()
            .filter(|error| error.code == ErrorCode::ResourceExhausted)
    })
    .await;
    assert_eq!(refusal.reason, "TENANT_QUOTA");
    assert_matches!(
        refusal.retry, Retry::AfterMs(ms) if ms > 0,
        "{refusal:?}"
    );
    for name in ["one", "two", "three"] {
        let erased = impatient
            .erasures()
            .request(crate::erasure::subject(name, false))
            .await;
        assert_eq!(erased.map(drop).unwrap_err().code, ErrorCode::NotFound);
    }
    // Other tenants are unaffected, and a client that waits for the retry delay succeeds.
    let other = cluster.client_of(1, "other").await;
    let visitor = input::participant(ParticipantKind::Visitor, "visitor/1");
    let request = input::support("talk", visitor, PURPOSE);
    let theirs = other.create_conversation(request).await.unwrap().conversation.id;
    assert_eq!(other.append(message(&theirs, "text")).await.unwrap().seq, 1);
    let patient = cluster.client_of(1, TENANT).await;
    for _ in 0..5 {
        patient
            .append(message(&conversation, "waits its turn"))
            .await
            .unwrap();
    }
}

/// Such a node would have forgotten what it acknowledged, and three of them would bootstrap a second cluster
/// with the same name.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_node_that_lost_its_log_does_not_start() {
    let mut cluster = Cluster::start().await;
    let id = create(&cluster).await;
    cluster.kill(2).await;
    let log = cluster.data_dir(2).join("log");
    let aside = cluster.data_dir(2).join("aside");
    fs::rename(&log, &aside).unwrap();
    // An empty directory, as after an operator deletes the files to free space, then a missing one, as
    // without its volume.
    for is_there in [true, false] {
        if is_there {
            fs::create_dir(&log).unwrap();
        }
        let (mut child, _process) = cluster.start_as_child(2).await;
        let exit = tokio::time::timeout(WAIT_TIMEOUT, child.wait()).await;
        assert!(!exit.expect("the node exits").unwrap().success());
        assert!(
            cluster.log(2).contains("this node has run before"),
            "{}",
            cluster.log(2)
        );
        fs::remove_dir_all(&log).unwrap_or_default();
    }
    fs::rename(&aside, &log).unwrap();
    cluster.restart(&[2]).await;
    let name = input::by_id(&id);
    let client = cluster.client_of(2, TENANT).await;
    assert_eq!(client.get_conversation(name, PURPOSE).await.unwrap().id, id);
}
