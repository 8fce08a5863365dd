//! A node that was down during a log purge catches up by snapshot. A lost node is replaced under a new id. A
//! node that lost its disk is refused under its old id. The Raft log stays bounded throughout.

use std::fs;
use std::sync::Arc;

use eunoe_client::types::{Message, ParticipantKind, part};
use eunoe_client::{Client, MessageQuery, input};
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::until_true;
use tokio::task::JoinSet;

const TENANT: &str = "demo";
const PURPOSE: &str = "support";
/// Number of messages written while a node is down. `EUNOE_CATCH_UP_MESSAGES` overrides it.
const MESSAGES_DEFAULT: usize = 20_000;
/// Small, so that the log is purged past the position of the node that is down.
const LIMITS: &str = "snapshot_log_bytes = 1048576";
/// One segment is being written, one is preallocated, and one or two more are waiting to be freed.
const LOG_DISK_BYTES_MAX: u64 = 5 * (32 << 20);
/// Number of conversations written to, enough to use every group.
const CONVERSATIONS: usize = 16;
const BATCH: usize = 500;
/// Message size. With the default count, each group's log grows to several times its limit.
const TEXT_BYTES: usize = 512;

#[tokio::test(flavor = "multi_thread")]
async fn a_node_catches_up_by_snapshot_and_a_lost_one_is_replaced() {
    let configured = std::env::var("EUNOE_CATCH_UP_MESSAGES");
    let messages = configured.map_or(MESSAGES_DEFAULT, |count| count.parse().unwrap());
    let mut cluster = Cluster::start_with(Setup {
        limits: LIMITS,
        ..Setup::default()
    })
    .await;
    let client = cluster.client(TENANT).await;
    let conversations = create(&client).await;
    let mut writer_state = MessageWriter::default();
    writer_state.write(&client, &conversations, CONVERSATIONS).await;

    let applied_before = applied(&cluster, 3).await;
    cluster.kill(3).await;
    writer_state.write(&client, &conversations, messages).await;
    until_true("the log is purged past the stopped node's position", async || {
        is_purged_behind(&cluster, &applied_before).await
    })
    .await;
    cluster.restart(&[3]).await;
    wait_until_caught_up(&cluster, 3, 1).await;
    let jumped = groups_caught_up_by_snapshot(&cluster, 3, &applied_before).await;
    eprintln!("{jumped} groups caught up by snapshot");
    assert!(jumped > 0, "no group caught up by snapshot");
    for step in [
        "receiving a snapshot",
        "installing a snapshot",
        "the snapshot is installed",
    ] {
        assert!(cluster.log(3).contains(step), "{step}");
    }
    assert_log_is_bounded(&cluster).await;
    writer_state.assert_complete_on(&cluster, 3, &conversations).await;

    cluster.kill(2).await;
    fs::remove_dir_all(cluster.node_dir(2)).unwrap();
    assert_blank_disk_is_refused(&cluster, 2).await;
    let new = cluster.add_node().await;
    assert_eq!(new, 4);
    let removal = ["cluster", "remove", "2", "--role", "operator"];
    let refused = cluster.cli_refused(&removal).await;
    assert_eq!(refused["reason"], "NODE_SILENT", "{refused:?}");
    let removed = cluster.cli(&[&removal[..], &["--lost"]].concat()).await;
    assert_eq!(removed[0]["state"], "REMOVED", "{removed:?}");
    wait_until_caught_up(&cluster, new, 1).await;
    writer_state
        .assert_complete_on(&cluster, new, &conversations)
        .await;
    let groups = cluster.status_of(1).await.groups;
    assert!(
        groups
            .iter()
            .all(|group| group.voters == [1, 3, new] && group.learners.is_empty())
    );

    // The new node counts towards the quorum: it forms a majority with one old node.
    cluster.kill(3).await;
    writer_state.write(&client, &conversations, CONVERSATIONS).await;
    writer_state
        .assert_complete_on(&cluster, new, &conversations)
        .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn added_node_is_bound_to_its_disk_like_the_initial_nodes() {
    let mut cluster = Cluster::start().await;
    let new = cluster.add_node().await;
    cluster.kill(new).await;
    fs::remove_dir_all(cluster.node_dir(new)).unwrap();
    assert_blank_disk_is_refused(&cluster, new).await;
}

/// Counts the messages written to the conversations.
#[derive(Default)]
struct MessageWriter {
    total: usize,
}

impl MessageWriter {
    fn text(number: usize) -> String {
        format!("message number {number:>TEXT_BYTES$}")
    }

    /// Writes `count` messages round-robin to all conversations. `count` is rounded up to a multiple of their
    /// number.
    async fn write(&mut self, client: &Client, conversations: &Arc<Vec<String>>, count: usize) {
        let rounds = count.div_ceil(CONVERSATIONS);
        let first = self.total;
        self.total += rounds * CONVERSATIONS;
        let mut writers = JoinSet::new();
        for index in 0..CONVERSATIONS {
            let client = client.clone();
            let conversation = conversations[index].clone();
            let numbers: Vec<usize> = (0..rounds)
                .map(|round| first + round * CONVERSATIONS + index)
                .collect();
            writers.spawn(async move {
                for batch in numbers.chunks(BATCH) {
                    let visitor = input::participant(ParticipantKind::Visitor, format!("visitor/{index}"));
                    let messages = batch.iter().map(|number| {
                        input::text_message(&conversation, visitor.clone(), PURPOSE, Self::text(*number))
                    });
                    for result in client.append_many(messages.collect()).await {
                        result.expect("append a message");
                    }
                }
            });
        }
        while let Some(writer) = writers.join_next().await {
            writer.expect("the writer task finishes");
        }
    }

    async fn assert_complete_on(&self, cluster: &Cluster, node: u64, conversations: &Arc<Vec<String>>) {
        let client = cluster.client_of(node, TENANT).await;
        for (index, conversation) in conversations.iter().enumerate() {
            let mut query = MessageQuery::all(input::by_id(conversation), PURPOSE);
            query.page_size = 1_000;
            let mut pages = client.list_messages(query);
            let mut texts = Vec::new();
            while let Some(page) = pages.next_page().await.expect("read a page") {
                texts.extend(page.messages.iter().map(text));
            }
            let expected: Vec<String> = (index..self.total)
                .step_by(CONVERSATIONS)
                .map(Self::text)
                .collect();
            assert!(texts == expected, "node {node} has different messages");
        }
    }
}

fn text(message: &Message) -> String {
    match &message.parts[0].content {
        Some(part::Content::Text(text)) => text.clone(),
        _ => panic!("expected a text part"),
    }
}

async fn create(client: &Client) -> Arc<Vec<String>> {
    let mut ids = Vec::new();
    for index in 0..CONVERSATIONS {
        let visitor = input::participant(ParticipantKind::Visitor, format!("visitor/{index}"));
        let request = input::support(format!("talk-{index}"), visitor, PURPOSE);
        ids.push(client.create_conversation(request).await.unwrap().conversation.id);
    }
    Arc::new(ids)
}

/// Applied index of each data group on a node.
async fn applied(cluster: &Cluster, node: u64) -> Vec<(u32, u64)> {
    let groups = cluster.status_of(node).await.groups;
    let data = groups.iter().filter(|group| group.kind == "data");
    data.map(|group| (group.id, group.applied)).collect()
}

/// Whether, in some group, all running replicas have purged the entries that follow `applied`. That group's
/// leader can then only send a snapshot.
pub(crate) async fn is_purged_behind(cluster: &Cluster, applied: &[(u32, u64)]) -> bool {
    let mut purged = applied.to_vec();
    for node in cluster.alive() {
        let groups = cluster.status_of(node).await.groups;
        purged.retain(|(id, applied)| {
            groups
                .iter()
                .any(|group| group.id == *id && (group.purged > *applied || !group.replicas.contains(&node)))
        });
    }
    !purged.is_empty()
}

async fn wait_until_caught_up(cluster: &Cluster, node: u64, other: u64) {
    until_true("the node catches up with another node", async || {
        let mine = applied(cluster, node).await;
        let others = applied(cluster, other).await;
        mine.iter().zip(&others).all(|(mine, other)| mine.1 >= other.1)
    })
    .await;
}

/// Counts the groups in which a node installed a snapshot. A node that caught up by entries alone has purged
/// no further than its own snapshots. This node restarted behind the others' purge point, so its log starts
/// with another node's snapshot.
pub(crate) async fn groups_caught_up_by_snapshot(
    cluster: &Cluster,
    node: u64,
    applied_before: &[(u32, u64)],
) -> usize {
    let groups = cluster.status_of(node).await.groups;
    let jumped = applied_before.iter().filter(|(id, applied)| {
        groups
            .iter()
            .any(|group| group.id == *id && group.snapshot > *applied && group.purged > *applied)
    });
    jumped.count()
}

async fn assert_log_is_bounded(cluster: &Cluster) {
    for node in cluster.alive() {
        let bytes = cluster.status_of(node).await.log_disk_bytes;
        eprintln!("node {node}: the Raft log uses {bytes} bytes");
        assert!(bytes <= LOG_DISK_BYTES_MAX, "the log grows without bound");
    }
}

/// Asserts that starting a node without its data fails with an error that gives the cause, and leaves nothing
/// running.
async fn assert_blank_disk_is_refused(cluster: &Cluster, node: u64) {
    let id = node.to_string();
    let mut command = cluster.eunoe(&["dev", "start-node", &id, "--timeout", "60", "--dir"]);
    let output = command.arg(cluster.dir()).output().await.unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success(), "a blank node was started");
    let expected =
        format!("node {node} is a member of a bootstrapped realm, but its data directory is empty");
    assert!(errors.contains(&expected), "{errors}");
}
