//! Reloads files that platforms replace while a node runs: certificates, authorities and the issuer's keys.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use eunoe_node::telemetry::attribute::Attribute;
use eunoe_node::telemetry::metrics::{self, count};

/// Interval between checks of the files.
const INTERVAL: Duration = Duration::from_secs(5);

/// The outcome of checking the files for changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReloadOutcome {
    /// The files are unchanged since the last check.
    Unchanged,
    /// The files changed, and the new contents are now in use.
    Reloaded,
    /// The files are unchanged since the last check and still unusable. The error was already reported.
    StillInvalid,
}

/// Polls for new contents indefinitely. Each error from `reload` is logged, so unusable contents are logged
/// once if `reload` reports them once. Every failed poll is counted. The previous contents stay in use for as
/// long as `reload` allows.
pub(crate) async fn poll_files<E: Display + Send + 'static>(
    what: &'static str,
    reload: impl Fn() -> Result<ReloadOutcome, E> + Send + Sync + 'static,
) {
    let reload = Arc::new(reload);
    loop {
        tokio::time::sleep(INTERVAL).await;
        let reload = Arc::clone(&reload);
        let Ok(outcome) = tokio::task::spawn_blocking(move || reload()).await else {
            // The runtime is shutting down.
            return;
        };
        match &outcome {
            Ok(ReloadOutcome::Reloaded) => tracing::info!(what, "reloaded changed files"),
            Ok(ReloadOutcome::Unchanged | ReloadOutcome::StillInvalid) => {}
            Err(error) => tracing::error!(what, %error, "changed files cannot be used"),
        }
        if !matches!(outcome, Ok(ReloadOutcome::Unchanged | ReloadOutcome::Reloaded)) {
            count(&metrics::RELOADS_FAILED, 1, &[Attribute::Files(what)]);
        }
    }
}
