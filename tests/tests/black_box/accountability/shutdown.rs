//! Open calls cannot keep a stopping node from storing its last reads.

use eunoe_tests::cluster::Cluster;
use futures::stream::pending;
use tonic::Status;
use tonic_types::StatusExt as _;

use crate::chat::raw::raw_chat;
use crate::common::shop::{column, shop};
use crate::common::tenant::Tenant;

const TENANT: &str = "stopped";
const NODE: u64 = 2;

fn reason(status: &Status) -> Option<String> {
    status.get_details_error_info().map(|info| info.reason)
}

pub(super) async fn idle_streams_end_and_a_stalled_upload_loses_no_read(cluster: &mut Cluster) {
    let mut chat = raw_chat(cluster, TENANT, NODE);
    let mut appends = chat.stream_append(pending()).await.unwrap().into_inner();
    let mut tails = chat.tail_conversations(pending()).await.unwrap().into_inner();
    // It lasts until the node closes its connections, after the whole grace period.
    let upload = tokio::spawn(async move { chat.put_attachment(pending()).await });

    let tenant = shop(cluster, TENANT).await;
    tenant.run("subject set anna email=anna@nord.example").await;
    tenant.run(&format!("subject get anna --node {NODE}")).await;
    assert!(!upload.is_finished());
    cluster.terminate(NODE).await;
    for ended in [
        appends.message().await.err().unwrap(),
        tails.message().await.err().unwrap(),
    ] {
        assert_eq!(reason(&ended).as_deref(), Some("STOPPING"));
    }
    assert_eq!(reason(&upload.await.unwrap().err().unwrap()), None);

    cluster.restart(&[NODE]).await;
    let kept = Tenant::new(cluster, TENANT).lines("subject accesses anna").await;
    assert_eq!(column(&kept, "kind"), ["ATTRIBUTES"]);
}
