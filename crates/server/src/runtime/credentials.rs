//! Waits at start-up for certificates and keys that a platform's agent may be writing.

use std::path::PathBuf;
use std::time::Duration;

use eunoe_cluster::config::Config;
use tokio::time::{Instant, sleep};

use crate::tls;

/// A file that is still missing after this time is more likely misconfigured than late.
const WAIT_MAX: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Waits for a limited time until no such file is missing or empty.
/// Loading a file reports what is still wrong with it.
pub(super) async fn wait(config: &Config) {
    let mut files = vec![&config.tls.ca, &config.tls.cert, &config.tls.key];
    files.extend(tls::other_authorities(config));
    let is_absent = |file: &PathBuf| !file.metadata().is_ok_and(|metadata| metadata.len() > 0);
    let deadline = Instant::now() + WAIT_MAX;
    for file in files {
        if is_absent(file) {
            tracing::warn!(file = %file.display(), "waiting for a file that is missing or empty");
        }
        while is_absent(file) && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
        }
    }
}
