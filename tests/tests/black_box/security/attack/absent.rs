//! Checks what the vault of a node that was away reveals about the epochs that it missed.

use std::path::PathBuf;

use super::{Copies, assert_tally, attack, is_read};
use crate::erasure::absent::{until_absent, until_shares_can_be_deferred};
use crate::erasure::{SHORT_LEASE, TENANT, create_chat, erase, start, subject, until_destroyed};

#[tokio::test(flavor = "multi_thread")]
async fn absent_nodes_vault_reveals_erased_data_only_with_a_vault_of_a_missed_epoch() {
    let mut cluster = start(SHORT_LEASE).await;
    until_shares_can_be_deferred(&cluster).await;
    let client = cluster.client_of(1, TENANT).await;
    for name in ["anna", "bert", "dora"] {
        create_chat(&client, name).await;
    }
    let before = Copies::of(&mut cluster).await;
    until_shares_can_be_deferred(&cluster).await;
    cluster.terminate(3).await;
    let away = Copies::of_stopped(&cluster, vec![3]);

    // Anna's erasure starts the first epoch that node 3 misses. Dora and Fifi are live in it.
    let client = cluster.client_of(1, TENANT).await;
    let erasure = erase(&client, subject("anna", true)).await;
    until_destroyed(&client, &erasure.id).await;
    create_chat(&client, "fifi").await;
    cluster.stop().await;
    let missed = Copies::of_stopped(&cluster, vec![1, 2]);
    cluster.restart(&[1, 2]).await;
    let client = cluster.client_of(1, TENANT).await;
    for name in ["dora", "fifi"] {
        let erasure = erase(&client, subject(name, true)).await;
        until_destroyed(&client, &erasure.id).await;
    }
    until_absent(&cluster, &[3]).await;
    cluster.stop().await;
    let after = Copies::of_stopped(&cluster, vec![1, 2]);

    let with = |vaults: &[&[PathBuf]]| attack(&[&before, &away, &missed, &after], &vaults.concat(), &[]);
    let [absent, missed, current] =
        [&away, &missed, &after].map(|copies| copies.vaults().collect::<Vec<_>>());
    let report = with(&[&absent]);
    assert!(report.roots.is_empty() && report.texts.is_empty());
    // With only one current vault, the live data is read through the deferred share.
    for report in [
        with(&[&absent, &current[..1]]),
        with(&[&absent, &current]),
        with(&[&missed[..1], &current]),
    ] {
        assert_tally(&report, "erased", 3, false);
        assert_tally(&report, "active", 1, true);
    }

    // The control: the absent node's vault counts for the epoch that it missed.
    let report = with(&[&absent, &missed[..1]]);
    assert_eq!(report.roots.len(), 1);
    let read = ["anna", "bert", "dora", "fifi"].map(|name| is_read(&report, name));
    assert_eq!(read, [false, true, true, true]);
}
