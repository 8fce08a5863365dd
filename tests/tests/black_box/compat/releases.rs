//! The releases, and the checks of the data that each can write.

use std::env;
use std::path::{Path, PathBuf};

use eunoe_tests::cluster::{Cluster, programs};
use eunoe_tests::wait::until_true;

#[derive(Clone, Copy)]
pub(super) struct Release {
    /// The environment variable that names the directory of its programs: `EUNOE_`, and its file in `compat/`.
    variable: &'static str,
    /// Its newest cluster version.
    pub(super) version: u32,
}

impl Release {
    /// Without the variable, this build is compared with itself.
    pub(super) fn is_this_build(self) -> bool {
        env::var_os(self.variable).is_none()
    }

    pub(super) fn program(self, name: &str) -> PathBuf {
        let current = || programs::eunoe().with_file_name(name);
        env::var_os(self.variable).map_or_else(current, |directory| Path::new(&directory).join(name))
    }

    /// Waits until all nodes of a new cluster have the release's newest cluster version.
    pub(super) async fn until_upgraded(self, cluster: &Cluster) {
        for node in cluster.nodes() {
            until_true("the release has its newest cluster version", async || {
                cluster.status_of(node).await.cluster_version >= self.version
            })
            .await;
        }
    }
}

/// Declares a module with a `RELEASE`, and a test that runs each of the checks on it.
macro_rules! release {
    ($name:ident, $variable:literal, $version:literal: $($module:ident::$check:ident,)*) => {
        pub(super) mod $name {
            pub(in crate::compat) const RELEASE: super::Release = super::Release {
                variable: $variable,
                version: $version,
            };

            $(
                #[tokio::test(flavor = "multi_thread")]
                #[ignore = "for make compat"]
                async fn $check() {
                    crate::compat::$module::$check(RELEASE).await;
                }
            )*
        }
    };
}

release! {
    baseline, "EUNOE_RELEASE", 18:
    absent::a_node_that_misses_the_first_re_key_stays_a_holder,
    absent::revocations_and_a_deferred_share_survive_the_loss_of_a_node,
    context::a_development_directory_opens,
    deferred::deferred_erasures_complete_with_their_tickets,
    floor::data_opens_with_a_node_missing,
    growth::one_group_splits_into_nine_with_a_node_down,
    imported::a_withdrawal_reports_the_consents_without_an_address,
    imported::imported_consents_and_the_brake_open,
    records::records_open_whole,
    requests::requests_and_split_groups_open,
    threads_and_events::threads_and_events_open,
}

release! {
    version_17, "EUNOE_VERSION_17_RELEASE", 17:
    absent::a_node_that_misses_the_first_re_key_stays_a_holder,
    absent::revocations_and_a_deferred_share_survive_the_loss_of_a_node,
    context::a_development_directory_opens,
    deferred::deferred_erasures_complete_with_their_tickets,
    floor::a_node_that_skips_a_release_leaves_the_others_serving,
    floor::data_opens_with_a_node_missing,
    growth::one_group_splits_into_nine_with_a_node_down,
    records::records_open_whole,
    requests::requests_and_split_groups_open,
    threads_and_events::threads_and_events_open,
}

release! {
    version_16, "EUNOE_VERSION_16_RELEASE", 16:
    absent::a_node_that_misses_the_first_re_key_stays_a_holder,
    absent::revocations_and_a_deferred_share_survive_the_loss_of_a_node,
    context::a_development_directory_opens,
    floor::data_opens_with_a_node_missing,
    growth::one_group_splits_into_nine_with_a_node_down,
    records::records_open_whole,
    requests::requests_and_split_groups_open,
}

release! {
    version_8, "EUNOE_VERSION_8_RELEASE", 8:
    absent::a_node_that_misses_the_first_re_key_stays_a_holder,
    absent::revocations_and_a_deferred_share_survive_the_loss_of_a_node,
    context::a_development_directory_opens,
    floor::data_opens_with_a_node_missing,
    growth::one_group_splits_into_nine_with_a_node_down,
    records::records_open_whole,
    staff::only_a_dpo_can_erase_an_agent_with_the_chats_of_their_customers,
    stuck::a_dpo_frees_the_customers_whom_the_release_left_blocked,
}

release! {
    version_7, "EUNOE_VERSION_7_RELEASE", 7:
    absent::a_node_that_misses_the_first_re_key_stays_a_holder,
    floor::data_opens_with_a_node_missing,
    records::records_open_whole,
}

release! {
    version_6, "EUNOE_VERSION_6_RELEASE", 6:
    data::directories_evidence_and_a_backup_open_whole,
    floor::data_opens_with_a_node_missing,
    owners::messages_of_a_visitor_who_is_not_the_principal_are_erased,
}
