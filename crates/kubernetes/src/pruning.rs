//! Keeps Argo CD from deleting what the chart does not render. If it tracks objects by label, it takes every object
//! with the release's label for a part of the application.

use std::collections::BTreeMap;

use eunoe_cli_common::failure::Failure;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Secret};
use serde_json::{Value, json};

use super::credentials;
use super::manager::Manager;

pub(super) fn annotations() -> BTreeMap<String, String> {
    let pairs = [
        ("argocd.argoproj.io/sync-options", "Prune=false,Delete=false"),
        ("argocd.argoproj.io/compare-options", "IgnoreExtraneous"),
    ];
    pairs
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .into()
}

/// Returns the patch that adds the annotations.
pub(super) fn patch() -> Value {
    json!({"metadata": {"annotations": annotations()}})
}

/// Annotates the nodes' claims, and the Secrets that the jobs of an older chart created.
pub(super) async fn prevent(manager: &Manager) -> Result<(), Failure> {
    let Manager {
        api, release, record, ..
    } = manager;
    for id in record.nodes.keys() {
        // A claim is safe only while its StatefulSet exists, and a restore needs the old nodes' vaults after that.
        api.of::<PersistentVolumeClaim>()
            .patch_if_present(&release.claim(*id), &patch())
            .await?;
    }
    if release.has_own_certificates() {
        return Ok(());
    }
    let nodes = record.nodes.keys().map(|id| release.object(id));
    let clients = credentials::clients(release)?
        .into_iter()
        .map(|client| client.secret);
    for name in nodes.chain(clients).chain([release.object("ca")]) {
        api.of::<Secret>().patch_if_present(&name, &patch()).await?;
    }
    Ok(())
}
