//! `eunoe cluster backup`, `backups`, `backups prune` and `drill restore`: backup sets and the fault
//! tolerance that they provide.

use std::time::Duration;

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self};
use eunoe_client::Cluster;
use eunoe_client::cluster_types::{BackupSet, Survival};
use eunoe_views::cluster::backup::{drill_text, set_json, sets_text, survival_json};
use indicatif::{ProgressBar, ProgressStyle};
use serde_json::json;

/// Creates a progress bar that counts bytes. It is visible only on a terminal.
fn progress(what: &'static str) -> ProgressBar {
    let style = ProgressStyle::with_template("{msg} {bytes} ({bytes_per_sec})");
    let bar = ProgressBar::no_length().with_message(what);
    bar.enable_steady_tick(Duration::from_millis(200));
    match style {
        Ok(style) => bar.with_style(style),
        Err(_) => bar,
    }
}

/// `eunoe cluster backup`
pub(crate) async fn create(global: &Global, cluster: &Cluster<'_>) -> Result<(), Failure> {
    let bar = progress("written:");
    let created = cluster.create_backup(|bytes| bar.set_position(bytes)).await;
    bar.finish_and_clear();
    let created = created?;
    for warning in &created.warnings {
        output::warn(global.output, warning);
    }
    show(global, &created.sets, created.survival.as_ref())
}

/// `eunoe cluster backups`
pub(crate) async fn list_all(global: &Global, cluster: &Cluster<'_>) -> Result<(), Failure> {
    let listed = cluster.backups().await?;
    show(global, &listed.sets, listed.survival.as_ref())
}

/// `eunoe cluster backups prune`
pub(crate) async fn prune(global: &Global, cluster: &Cluster<'_>, keep: u32) -> Result<(), Failure> {
    let pruned = cluster.prune_backups(keep, |_| {}).await?;
    let sets = &pruned.sets;
    let survival = pruned.survival.as_ref();
    let json = json!({
        "removed": pruned.removed,
        "sets": sets.iter().map(set_json).collect::<Vec<_>>(),
        "survival": survival.map(survival_json),
    });
    output::result(global.output, &json, || {
        format!(
            "removed {} backup sets; remaining:\n{}",
            pruned.removed,
            sets_text(sets, survival)
        )
    })
}

/// `eunoe cluster backups disable`
pub(crate) async fn disable(global: &Global, cluster: &Cluster<'_>) -> Result<(), Failure> {
    cluster.disable_backups().await?;
    output::result(global.output, &json!({"disabled": true}), || {
        "backups are off: erasures do not wait for an export, and existing backup sets become unusable"
            .to_owned()
    })
}

/// `eunoe cluster drill restore`
pub(crate) async fn drill(global: &Global, cluster: &Cluster<'_>) -> Result<(), Failure> {
    let bar = progress("checked:");
    let result = cluster.drill_restore(|bytes| bar.set_position(bytes)).await;
    bar.finish_and_clear();
    let result = result?;
    let json = json!({
        "sets": result.sets.iter().map(set_json).collect::<Vec<_>>(),
        "rows": result.rows,
        "keys_opened": result.keys_opened,
        "conversations": result.conversations,
        "messages": result.messages,
        "erased_conversations": result.erased_conversations,
        "took_ms": result.took_ms,
        "survival": result.survival.as_ref().map(survival_json),
    });
    output::result(global.output, &json, || drill_text(&result))
}

fn show(global: &Global, sets: &[BackupSet], survival: Option<&Survival>) -> Result<(), Failure> {
    let json = json!({
        "sets": sets.iter().map(set_json).collect::<Vec<_>>(),
        "survival": survival.map(survival_json),
    });
    output::result(global.output, &json, || sets_text(sets, survival))
}
