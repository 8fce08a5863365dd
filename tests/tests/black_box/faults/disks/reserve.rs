//! One tenant's uploads fill a small disk up to its reserve.

use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::until_true;

use super::{NODE, disks, start_on};
use crate::common::tenant::{Tenant, until_upgraded};
use crate::operations::quota::{assert_only_growth_is_refused, shop, upload};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn the_reserve_refuses_new_data_until_an_erasure_frees_space() {
    let mut disks = disks([NODE]);
    let cluster = start_on(&disks, "").await;
    until_upgraded(&cluster).await;
    let shop = shop(&cluster, "shop").await;
    let noisy = Tenant::new(&cluster, "noisy");
    noisy.chat("flood").await;
    disks.get_mut(&NODE).unwrap().leave_free(300 << 20);
    let line = upload(&noisy, "flood", 16 << 20);
    let mut uploads = 0;
    while noisy.output(&line).await.status.success() {
        uploads += 1;
        assert!(uploads < 19, "more than the disk holds");
    }
    assert!(uploads > 0);

    // Deleted log segments must not end the refusals.
    disks.get_mut(&NODE).unwrap().leave_free(100 << 20);
    let reached = "\neunoe_disk_headroom_bytes 0\n";
    until_true(reached, async || cluster.metrics(NODE).await.contains(reached)).await;
    let findings = cluster.operator_of(1).await.cluster().check().await.unwrap();
    assert!(
        findings
            .iter()
            .any(|it| it.message.starts_with("The disk of node 3 is full"))
    );
    for node in cluster.nodes() {
        let append = format!("append --ref flood --from visitor --text more --node {node}");
        until_true("each node has the report of the full disk", async || {
            !noisy.output(&append).await.status.success()
        })
        .await;
    }
    assert_only_growth_is_refused(&shop, "DISK_RESERVE").await;
    let create = "conversation create --ref a --visitor a";
    Tenant::new(&cluster, "new")
        .assert_refused(create, "DISK_RESERVE")
        .await;
    assert_eq!(shop.lines("tenant list").await.len(), 2);

    noisy.run("subject erase flood --urgent --wait destroyed").await;
    until_true("writes resume", async || {
        shop.output(create).await.status.success()
    })
    .await;
    assert!(!cluster.log(NODE).contains("the node stops"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_purge_that_might_fill_the_disk_waits_for_space() {
    let mut disks = disks([1]);
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        data_groups: Some(1),
        data: [(1, disks[&1].path())].into(),
        // At the default rate, other writes of tables can take the little free space before the purge is due.
        limits: "compaction_bytes_per_second = 12582912",
        ..Setup::default()
    })
    .await;
    let tenant = Tenant::new(&cluster, "shop");
    tenant.chat("anna").await;
    tenant.chat("bert").await;
    for _ in 0..7 {
        tenant.run(&upload(&tenant, "bert", 16 << 20)).await;
    }
    let is_flushed = async || cluster.status_of(1).await.groups[1].state_bytes > 96 << 20;
    until_true("the uploads are in the tables", is_flushed).await;
    // The log segments that the node deletes later would be enough for the purge.
    disks.get_mut(&1).unwrap().keep_free(40 << 20);
    tenant.run("subject erase anna --urgent --wait destroyed").await;
    let until_logged = async |text| until_true(text, async || cluster.log(1).contains(text)).await;
    until_logged("free bytes; enlarge the disk").await;
    tenant.lines("read --ref bert").await;
    disks.get_mut(&1).unwrap().leave_free(200 << 20);
    until_logged("files are purged of erased data").await;
}
