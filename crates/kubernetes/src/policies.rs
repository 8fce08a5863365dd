//! Stops an upgrade after which the nodes would refuse a tenant, because it has no processing policy.

use std::collections::BTreeSet;

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::output;
use eunoe_types::Role;

use super::credentials;
use super::manager::Manager;

/// Asks as each of the release's clients that may read policies, which an operator may not.
pub(super) async fn check(manager: &Manager, ready: &[u64]) -> Result<(), Failure> {
    let Manager { release, record, .. } = manager;
    if !release.requires_policy || record.requires_policy || release.is_restore() || ready.is_empty() {
        return Ok(());
    }
    let mut lacking = BTreeSet::new();
    for client in credentials::clients(release)? {
        if [Role::Platform, Role::Dpo, Role::Auditor].contains(&client.role) {
            match tenants_without_policy(manager, &client.secret, ready).await {
                Ok(tenants) => lacking.extend(tenants),
                // This upgrade may be the one that repairs the client or the cluster.
                Err(failure) => output::note(&format!(
                    "the tenants of {} are not checked: {failure}",
                    client.secret
                )),
            }
        }
    }
    match lacking.is_empty() {
        true => Ok(()),
        false => Err(Failure::usage(format!(
            "the new nodes would refuse these tenants, which have no processing policy: {}. Apply one for each (see \
             `eunoe policy init`), or set `require_policy = false` in the [limits] table of config",
            Vec::from_iter(lacking).join(", ")
        ))),
    }
}

async fn tenants_without_policy(
    manager: &Manager,
    secret: &str,
    ids: &[u64],
) -> Result<Vec<String>, Failure> {
    let client = manager.client(secret, ids).await?;
    Ok(client.policies().tenants_without_policy().await?)
}
