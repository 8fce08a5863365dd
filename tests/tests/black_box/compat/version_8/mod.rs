//! Programs and data of the release with cluster version 8, which has no replica table.

mod staff;
mod stuck;

use super::{VERSION_8, absent, commands, context, growth, interface, records};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn released_data_opens_whole_from_directories_and_from_a_backup() {
    records::assert_data_opens_whole(VERSION_8).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn a_node_that_misses_the_first_re_key_after_the_upgrade_stays_a_holder() {
    absent::assert_absence_after_upgrade_is_survived(VERSION_8).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn the_released_cli_verifies_receipts_that_depend_on_an_absent_holder() {
    absent::assert_receipts_of_an_absence_verify(VERSION_8).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn released_revocations_and_a_deferred_share_survive_the_loss_of_a_node() {
    absent::assert_revocations_and_a_deferred_share_survive(VERSION_8).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn one_group_splits_into_nine_during_appends_a_purge_and_a_watch_with_a_node_down() {
    growth::assert_one_group_splits(VERSION_8).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn the_released_cli_works_with_new_nodes_and_verifies_their_evidence() {
    interface::assert_cli_works_with_new_nodes(VERSION_8).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn the_released_cli_reads_its_context_after_an_upgrade() {
    context::assert_context_stays_readable(VERSION_8).await;
}

#[tokio::test]
#[ignore = "for make compat"]
async fn every_released_command_and_flag_exists() {
    commands::assert_commands_and_flags_exist(VERSION_8).await;
}
