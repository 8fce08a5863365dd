//! A name that is used again after an erasure means the new conversation, also on a node that lags.

use std::time::Duration;

use serde_json::json;

use crate::cluster::{Cluster, run};
use crate::common::desk::open;
use crate::common::tenant::Tenant;

/// Lets node 3 learn of every change later than the next call reaches it.
async fn delay_node_3(cluster: &Cluster) {
    for other in [1, 2] {
        let delay = Duration::from_millis(200);
        cluster.world.set_delay(other, 3, delay).await;
    }
}

/// Creates the conversation `anna` with one message through node 1, and reads it through node 3.
async fn assert_new_chat_is_read(tenant: &Tenant<'_>) {
    tenant
        .run("conversation create --ref anna --visitor anna --node 1")
        .await;
    tenant
        .run("append --ref anna --from visitor --text new --node 1")
        .await;
    let read = tenant.run("read --ref anna --node 3").await;
    assert_eq!(read["text"], json!("new"), "{read}");
}

#[test]
fn a_lagging_node_reads_the_next_conversation_of_an_erased_reference() {
    run(async |cluster| {
        let tenant = Tenant::new(cluster, "reused");
        open(&tenant, "anna", "old").await;
        delay_node_3(cluster).await;
        tenant.run("conversation erase --ref anna --node 1").await;
        assert_new_chat_is_read(&tenant).await;
    });
}

#[test]
fn a_node_that_missed_the_erasure_reads_the_next_conversation() {
    run(async |cluster| {
        let tenant = Tenant::new(cluster, "missed");
        open(&tenant, "anna", "old").await;
        tenant.run("read --ref anna --node 3").await;
        for other in [1, 2] {
            cluster.world.cut(other, 3).await;
        }
        tenant.run("conversation erase --ref anna --node 1").await;
        delay_node_3(cluster).await;
        cluster.world.heal().await;
        assert_new_chat_is_read(&tenant).await;
    });
}
