//! Programs and data of the release with cluster version 16, which has no threads or audit events.

use eunoe_tests::cluster::{Cluster, Setup};

use super::{Cli, VERSION_16, absent, commands, context, growth, interface, records, requests};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn released_data_opens_whole_from_directories_and_from_a_backup() {
    records::assert_data_opens_whole(VERSION_16).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn a_node_that_misses_the_first_re_key_after_the_upgrade_stays_a_holder() {
    absent::assert_absence_after_upgrade_is_survived(VERSION_16).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn the_released_cli_verifies_receipts_that_depend_on_an_absent_holder() {
    absent::assert_receipts_of_an_absence_verify(VERSION_16).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn released_revocations_and_a_deferred_share_survive_the_loss_of_a_node() {
    absent::assert_revocations_and_a_deferred_share_survive(VERSION_16).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn one_group_splits_into_nine_during_appends_a_purge_and_a_watch_with_a_node_down() {
    growth::assert_one_group_splits(VERSION_16).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn the_released_cli_works_with_new_nodes_and_verifies_their_evidence() {
    interface::assert_cli_works_with_new_nodes(VERSION_16).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn the_released_cli_reads_its_context_after_an_upgrade() {
    context::assert_context_stays_readable(VERSION_16).await;
}

#[tokio::test]
#[ignore = "for make compat"]
async fn every_released_command_and_flag_exists() {
    commands::assert_commands_and_flags_exist(VERSION_16).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn released_requests_and_split_groups_open_from_directories_and_from_a_backup() {
    requests::assert_requests_and_split_groups_open(VERSION_16).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn the_released_cli_reads_threads_and_reacts_in_them() {
    interface::assert_cli_reads_threads(VERSION_16).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn no_reply_is_sent_to_the_released_nodes() {
    if VERSION_16.is_this_build() {
        return;
    }
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        eunoed: VERSION_16.program("eunoed"),
        ..Setup::default()
    })
    .await;
    let [_, new] = Cli::both(VERSION_16, &cluster);
    new.run("conversation create --ref t --visitor anna").await;
    let root = new.run("append --ref t --from visitor --text question").await;
    for line in ["append --from visitor --text more --parent", "read --thread"] {
        let line = format!("{line} {} --ref t", root[0]["message_id"].as_str().unwrap());
        new.assert_refused(&line, "UPGRADE_UNDER_WAY").await;
    }
    assert_eq!(new.run("read --ref t --roots").await.len(), 1);
}
