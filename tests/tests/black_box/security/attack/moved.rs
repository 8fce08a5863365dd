//! PURGED holds for the copies of a group that has moved.

use eunoe_attack::{Report, Tally};
use eunoe_client::erasure_types::ErasureState;
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::forensics::envelopes;
use eunoe_tests::scan::Needles;
use eunoe_tests::wait::until_true;
use eunoe_types::ConversationId;

use super::{Copies, attack};
use crate::erasure::{MESSAGES, TENANT, assert_intact, create_chat, erase, subject, wait_for};
use crate::replicas::{move_replica, set_replicas};
use crate::security::forensics::kid;

#[tokio::test(flavor = "multi_thread")]
async fn after_moves_and_a_purge_no_disk_has_ciphertext_of_an_erased_key() {
    let arguments = &["--epoch-period", "86400", "--purge-deadline", "30"];
    let mut cluster = Cluster::start_with(Setup {
        arguments,
        data_groups: Some(1),
        ..Setup::default()
    })
    .await;
    set_replicas(&cluster, "3 --manual").await;
    cluster.add_node().await;
    cluster.add_node().await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    let bert = create_chat(&client, "bert").await;
    let before = Copies::of(&mut cluster).await;
    let erased = Needles::new(&envelopes(&before.file("1"), 1, ConversationId(kid(&anna).0)));
    assert!(erased.find_below(&before.file("1")).0.len() as u64 >= MESSAGES);

    // Node 3 loses the group before the erasure, and node 2 while its purge is due.
    move_replica(&cluster, 1, 3, 4).await;
    let erasure = erase(&client, subject("anna", true)).await;
    wait_for(&client, &erasure.id, ErasureState::Destroyed).await;
    move_replica(&cluster, 1, 2, 5).await;
    until_true("the erasure is purged", async || {
        client
            .erasures()
            .get(&erasure.id)
            .await
            .unwrap()
            .purge_time
            .is_some()
    })
    .await;
    assert_intact(&client, &bert).await;
    cluster.kill_all().await;

    let after = Copies::of_stopped(&cluster, cluster.nodes());
    for dir in after.dirs() {
        assert!(erased.find_below(&dir).0.is_empty(), "{}", dir.display());
    }
    let vaults = Vec::from_iter(after.vaults());
    let found = |report: &Report, state| Report::tally(&report.messages, state);
    let unread = Tally {
        read: 0,
        partly: 0,
        unread: MESSAGES,
    };
    assert_eq!(
        found(&attack(&[&before, &after], &vaults, &[]), "erased"),
        unread,
        "the old copies have it"
    );
    let report = attack(&[&after], &vaults, &[]);
    let all = report
        .messages
        .values()
        .map(|it| it.read + it.partly + it.unread)
        .sum::<u64>();
    assert_eq!(
        (all, found(&report, "active").read),
        (MESSAGES, MESSAGES),
        "only Bert's messages are left"
    );
}
