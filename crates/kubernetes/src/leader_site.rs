//! Applies the value `leaderSite`.

use eunoe_cli_common::failure::Failure;
use eunoe_client::Cluster;

use super::manager::Manager;
use super::membership;

pub(super) async fn set(manager: &Manager, cluster: &Cluster<'_>) -> Result<(), Failure> {
    let Some(site) = &manager.release.leader_site else {
        return Ok(());
    };
    membership::change(manager, "setting the leaders' site", async || {
        // Setting the same site again would end the manual transfers.
        match cluster.status().await?.leader_site == *site {
            true => Ok(()),
            false => cluster.set_leader_site(site).await,
        }
    })
    .await
}
