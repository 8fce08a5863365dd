//! Eunoe's speed rests on syncs that many messages share. This counts them, so it holds on a machine of any speed.

use eunoe_client::{StreamOptions, input};
use eunoe_tests::cluster::Cluster;
use eunoe_tests::exposition;

use crate::erasure::{PURPOSE, TENANT, create_chat, visitor};

const MESSAGES: u32 = 4_096;
/// The least average number of messages for each sync. Without batching it is 1.
const MESSAGES_PER_SYNC_MIN: u32 = 4;

async fn count_syncs(cluster: &Cluster, node: u64) -> f64 {
    let name = "eunoe_log_syncs_total";
    exposition::parse(&cluster.metrics(node).await).unwrap()[name].sum(name, &[])
}

#[tokio::test(flavor = "multi_thread")]
async fn streamed_appends_share_syncs_on_every_node() {
    let cluster = Cluster::start().await;
    let client = cluster.client(TENANT).await;
    let id = create_chat(&client, "anna").await;
    let mut before = Vec::new();
    for node in cluster.nodes() {
        before.push((node, count_syncs(&cluster, node).await));
    }
    let (mut stream, mut acks) = (client.stream_append(StreamOptions::default()), Vec::new());
    for _ in 0..MESSAGES {
        let message = input::text_message(&id, visitor("anna"), PURPOSE, "hello");
        acks.push(stream.send(message).await.unwrap());
    }
    for ack in acks {
        ack.await.unwrap();
    }
    for (node, before) in before {
        let syncs = count_syncs(&cluster, node).await - before;
        let allowed = 1.0..=f64::from(MESSAGES / MESSAGES_PER_SYNC_MIN);
        assert!(
            allowed.contains(&syncs),
            "node {node} made {syncs} syncs for {MESSAGES} messages"
        );
    }
}
