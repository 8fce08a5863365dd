//! A node's disk reaches its reserve under load.

use eunoe_client::Client;
use eunoe_tests::wait::until_true;

use super::{LONG_RUNNING, Soak};
use crate::common::tenant::Tenant;
use crate::erasure::{TENANT, create_chat, erase, subject};

/// Less than the reserve of a development node.
const FREE_BYTES: u64 = 100 << 20;
const REACHED: &str = "\neunoe_disk_headroom_bytes 0\n";

impl Soak {
    /// Erases a person while the reserve refuses new data, and returns their conversation. The load's writers
    /// repeat their refused messages after a minute, when the disk has space again.
    pub(super) async fn erase_at_the_reserve(&mut self, client: &Client) -> String {
        let name = format!("reserve-{}", self.stored.len());
        let conversation = create_chat(client, &name).await;
        let tenant = Tenant::new(&self.cluster, TENANT);
        let create = format!("conversation create --ref {name}-later --visitor {name}-later");

        self.long_running_disk.report_free(FREE_BYTES);
        until_true("the node has reached its reserve", async || {
            self.cluster.metrics(LONG_RUNNING).await.contains(REACHED)
        })
        .await;
        let on_full_node = format!("{create} --node {LONG_RUNNING}");
        tenant.assert_refused(&on_full_node, "DISK_RESERVE").await;
        erase(client, subject(&name, true)).await;

        self.long_running_disk.make_space();
        until_true("writes resume", async || {
            tenant.output(&create).await.status.success()
        })
        .await;
        conversation
    }
}
