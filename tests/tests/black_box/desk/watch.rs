//! The stream of an inbox's changes.

use eunoe_client::InboxWatch;
use eunoe_client::desk_types::{InboxFilter, ListInboxRequest, WatchInboxResponse};
use eunoe_tests::cluster::connect;
use eunoe_tests::wait::WAIT_TIMEOUT;

use crate::common::desk::open;
use crate::common::tenant::Tenant;
use crate::rights::start_cluster;

/// Returns the first response for which `is_it` holds.
async fn until(watch: &mut InboxWatch, is_it: impl Fn(&WatchInboxResponse) -> bool) -> WatchInboxResponse {
    let find = async {
        loop {
            let response = watch.next().await.unwrap().unwrap();
            if is_it(&response) {
                return response;
            }
        }
    };
    tokio::time::timeout(WAIT_TIMEOUT, Box::pin(find))
        .await
        .expect("the watch reports the change")
}

fn previews(text: &str) -> impl Fn(&WatchInboxResponse) -> bool {
    move |response| response.entries.iter().any(|entry| entry.preview == text)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_resumes_on_another_node_and_reports_erasures() {
    let cluster = start_cluster().await;
    let tenant = &Tenant::new(&cluster, "watch");
    let client = async |node| connect(cluster.context("platform", tenant.name, node)).await;
    let filter = InboxFilter {
        unassigned: true,
        ..Default::default()
    };
    open(tenant, "cleo", "listed").await;
    let first = client(Some(3)).await;
    let position = first
        .list_inbox(ListInboxRequest::default())
        .await
        .unwrap()
        .position;
    let anna = open(tenant, "anna", "early").await;
    let mut watch = first.watch_inbox(filter.clone(), position);
    until(&mut watch, previews("early")).await;
    let bert = open(tenant, "bert", "live").await;
    until(&mut watch, previews("live")).await;
    tenant.run("conversation assign --ref bert ida").await;
    until(&mut watch, |response| response.removed_ids.contains(&bert)).await;

    cluster.kill(3).await;
    tenant.append("anna", "support", "missed").await;
    let mut watch = client(None).await.watch_inbox(filter.clone(), watch.position());
    until(&mut watch, previews("missed")).await;
    let before_erasure = watch.position().to_owned();
    tenant.run("subject erase anna").await;
    let resumed = client(None).await.watch_inbox(filter.clone(), before_erasure);
    for mut watch in [watch, resumed] {
        let response = until(&mut watch, |response| response.erased_ids.contains(&anna)).await;
        assert!(response.reload && response.entries.is_empty());
    }
    let refused = client(None)
        .await
        .watch_inbox(filter, "AAAA")
        .next()
        .await
        .unwrap();
    assert_eq!(refused.err().unwrap().reason, "INVALID_FIELD");
}
