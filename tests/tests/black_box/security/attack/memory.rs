//! Checks what can be recovered from memory dumps of running nodes.

use std::path::PathBuf;

use eunoe_client::erasure_types::{ErasureGrade, ErasureState};
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::until_true;

use super::{Copies, assert_tally, attack, is_read, write};
use crate::erasure::{
    SHORT_LEASE, TENANT, URGENT_REKEYS_ONLY, assert_erased, assert_intact, create_chat, erase, start,
    subject, until_destroyed, wait_for,
};
use crate::faults::partition::{
    assert_unavailable, check_unreadable, leader, short_timeout_client, until_it_holds_no_keys,
};

/// Dumps the memory of all nodes into files next to the disk copies.
fn dump_memories(cluster: &Cluster, copies: &Copies, when: &str) -> Vec<PathBuf> {
    let nodes = cluster.nodes();
    let files = nodes.iter().map(|node| {
        let memory = cluster.process(*node).memory();
        write(&copies.file(&format!("memory-{node}-{when}")), &memory)
    });
    files.collect()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn e27_memory_dumps_contain_live_keys_but_no_erased_keys() {
    let mut cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    let bert = create_chat(&client, "bert").await;
    drop(client);
    let before = Copies::of(&mut cluster).await;
    for node in cluster.nodes() {
        let node_client = cluster.client_of(node, TENANT).await;
        assert_intact(&node_client, &anna).await;
        assert_intact(&node_client, &bert).await;
    }
    let serving = dump_memories(&cluster, &before, "before");

    // Positive control: without any vault, the memory of one serving node decrypts everything.
    let report = attack(&[&before], &[], &serving[..1]);
    assert!(report.memory_keys.3 > 0, "no record key was found in memory");
    assert_tally(&report, "active", 2, true);
    assert!(is_read(&report, "anna"));

    let client = cluster.client(TENANT).await;
    let erasure = erase(&client, subject("anna", true)).await;
    wait_for(&client, &erasure.id, ErasureState::Destroyed).await;
    for node in cluster.nodes() {
        let node_client = cluster.client_of(node, TENANT).await;
        assert_erased(&node_client, &anna).await;
        assert_intact(&node_client, &bert).await;
    }
    drop(client);
    let later = dump_memories(&cluster, &before, "after");
    let after = Copies::of(&mut cluster).await;
    let vaults: Vec<PathBuf> = after.vaults().collect();
    let report = attack(&[&before, &after], &vaults, &later);
    assert_tally(&report, "erased", 1, false);
    assert_tally(&report, "active", 1, true);
    assert!(!is_read(&report, "anna"));
    assert_eq!(
        report.memory.page_trials_left_out, 0,
        "some page keys were not tried"
    );
}

/// E9: a node that was cut off during an erasure has no keys in memory once its lease has expired.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn e9_node_cut_off_during_an_erasure_refuses_reads_and_drops_its_keys() {
    let mut cluster = Cluster::start_with(Setup {
        arguments: SHORT_LEASE,
        cuttable: true,
        ..Setup::default()
    })
    .await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    let bert = create_chat(&client, "bert").await;
    drop(client);
    let before = Copies::of(&mut cluster).await;
    let leader_id = leader(&cluster, 1).await.unwrap();
    let cut = *cluster.nodes().iter().find(|node| **node != leader_id).unwrap();
    let cut_client = short_timeout_client(&cluster, cut).await;
    for id in [&anna, &bert] {
        assert_intact(&cut_client, id).await;
    }
    let memory = |when: &str| {
        let file = before.file(&format!("memory-of-{cut}-{when}"));
        write(&file, &cluster.process(cut).memory())
    };
    let serving = memory("serving");

    cluster.cut_off(cut);
    let client = cluster.client_of(leader_id, TENANT).await;
    let erasure = erase(&client, subject("anna", true)).await;
    let (destroyed, _) = until_destroyed(&client, &erasure.id).await;
    assert!(
        destroyed.grade() == ErasureGrade::Threshold,
        "a partitioned node attested the destruction"
    );
    assert_eq!(destroyed.missing_nodes, [cut]);
    until_it_holds_no_keys(&cluster, cut, &cut_client, &anna).await;
    assert_unavailable(&cut_client, &bert).await;
    let lease_expired = memory("lease-expired");
    assert_erased(&client, &anna).await;
    cluster.heal();
    until_true("the node responds again", async || {
        check_unreadable(&cut_client, &anna).await.is_ok()
    })
    .await;
    assert_intact(&cut_client, &bert).await;
    drop((client, cut_client));
    let after = Copies::of(&mut cluster).await;

    // Positive control: before the node was cut off, its memory alone decrypted everything.
    let report = attack(&[&before], &[], &[serving]);
    assert_tally(&report, "active", 2, true);
    let report = attack(&[&before], &[], std::slice::from_ref(&lease_expired));
    assert_eq!(report.memory_keys, (0, 0, 0, 0), "a key is left in memory");
    assert_eq!(
        report.memory.page_trials_left_out, 0,
        "some page keys were not tried"
    );
    // Combining the dump with all other files does not reveal the erased data either.
    let vaults: Vec<PathBuf> = after.vaults().collect();
    let report = attack(&[&before, &after], &vaults, &[lease_expired]);
    assert_tally(&report, "erased", 1, false);
    assert_tally(&report, "active", 1, true);
    assert!(!is_read(&report, "anna"));
}
