//! `eunoe cluster rotate-root`: a new root key on demand.

use std::time::Duration;

use clap::Args;
use eunoe_client::Cluster;
use eunoe_client::cluster_types::RotateRootResponse;
use serde_json::json;
use tokio::time::{Instant, sleep};

use crate::common::failure::Failure;
use crate::common::options::{Global, seconds};
use crate::common::output;

/// Between two looks at how far it is.
const PAUSE: Duration = Duration::from_millis(250);

/// `eunoe cluster rotate-root`
#[derive(Args)]
pub(crate) struct RotateArgs {
    /// The epoch whose root is to be replaced [default: the current one]. Name it, and asking again replaces no other one
    #[arg(long)]
    epoch: Option<u64>,
    /// Return at once, and not when nothing hangs on the old root any more
    #[arg(long)]
    no_wait: bool,
    /// Seconds that it may take until then
    #[arg(long, value_name = "SECONDS", default_value = "600", value_parser = seconds)]
    timeout: Duration,
}

/// Does what was asked.
pub(super) async fn run(
    global: &Global,
    cluster: &Cluster<'_>,
    arguments: &RotateArgs,
) -> Result<(), Failure> {
    let replaced = match arguments.epoch {
        Some(epoch) => epoch,
        None => cluster.status().await?.epoch,
    };
    let until = Instant::now() + arguments.timeout;
    let mut rotated = cluster.rotate_root(replaced).await?;
    let is_over = |rotated: &RotateRootResponse| rotated.current && rotated.pages_left == 0;
    while !arguments.no_wait && !is_over(&rotated) {
        if Instant::now() >= until {
            return Err(Failure::local(format!(
                "the root of epoch {replaced} and what hangs on it are not all replaced yet: {} pages are left; it goes on by \
                 itself, and `eunoe cluster rotate-root --epoch {replaced}` says how far it is",
                rotated.pages_left
            )));
        }
        sleep(PAUSE).await;
        rotated = cluster.rotate_root(replaced).await?;
    }
    let (epoch, current, left) = (rotated.epoch, rotated.current, rotated.pages_left);
    let json = json!({"replaced": replaced, "epoch": epoch, "current": current, "pages_left": left});
    output::result(global.output, &json, || {
        let how = if current { "replaced" } else { "is being replaced" };
        let pages = match left {
            0 => "and no key hangs on it any more".to_owned(),
            left => format!("and {left} pages of the key trees still have keys of then"),
        };
        format!("the root of epoch {replaced} {how} by that of epoch {epoch}, {pages}")
    })
}
