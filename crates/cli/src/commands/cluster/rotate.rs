//! `eunoe cluster rotate-root`: replaces the root key on demand.

use std::time::Duration;

use clap::Args;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::{Global, seconds};
use eunoe_cli_common::output;
use eunoe_client::Cluster;
use eunoe_client::cluster_types::RotateRootResponse;
use serde_json::json;
use tokio::time::{Instant, sleep};

/// Interval between progress checks.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// `eunoe cluster rotate-root`
#[derive(Args)]
pub(crate) struct RotateArgs {
    /// Epoch of the root to replace [default: the current one]. Specify it so that a repeated command does
    /// not replace the next root too
    #[arg(long)]
    epoch: Option<u64>,
    /// Return immediately instead of waiting until no key depends on the old root
    #[arg(long)]
    no_wait: bool,
    /// Maximum number of seconds to wait
    #[arg(long, value_name = "SECONDS", default_value = "600", value_parser = seconds)]
    timeout: Duration,
}

/// Runs the command.
pub(super) async fn run(
    global: &Global,
    cluster: &Cluster<'_>,
    arguments: &RotateArgs,
) -> Result<(), Failure> {
    let replaced = match arguments.epoch {
        Some(epoch) => epoch,
        None => match cluster.status().await? {
            status if status.outdated => {
                return Err(Failure::local(
                    "no node with a quorum answered, so the current epoch is unknown",
                ));
            }
            status => status.epoch,
        },
    };
    let until = Instant::now() + arguments.timeout;
    let mut rotated = cluster.rotate_root(replaced).await?;
    let is_complete = |rotated: &RotateRootResponse| rotated.current && rotated.pages_left == 0;
    while !arguments.no_wait && !is_complete(&rotated) {
        if Instant::now() >= until {
            return Err(Failure::local(format!(
                "the root of epoch {replaced} and the keys that depend on it are not yet fully replaced: \
                 {} pages remain; the rotation continues in the background, and `eunoe cluster rotate-root \
                 --epoch {replaced}` shows its progress",
                rotated.pages_left
            )));
        }
        sleep(POLL_INTERVAL).await;
        rotated = cluster.rotate_root(replaced).await?;
    }
    let epoch = rotated.epoch;
    let current = rotated.current;
    let left = rotated.pages_left;
    let root = cluster.status().await?.root.unwrap_or_default();
    let absent = [root.absent, root.reserve].concat();
    let json = json!({"replaced": replaced, "epoch": epoch, "current": current, "pages_left": left, "absent": absent});
    output::result(global.output, &json, || {
        let how = if current { "replaced" } else { "being replaced" };
        let pages = match left {
            0 => "no key depends on the old root".to_owned(),
            left => format!("{left} pages of the key trees still have old keys"),
        };
        format!("root of epoch {replaced} {how} by the root of epoch {epoch}; {pages}")
    })?;
    if !absent.is_empty() {
        let warning = format!(
            "these nodes are away, so their earlier shares, and any copy of them, still count towards the new \
             root: {}. Start or remove them to end that",
            output::list(&absent)
        );
        output::warn(global.output, &warning);
    }
    Ok(())
}
