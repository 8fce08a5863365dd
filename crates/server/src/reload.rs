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
pub enum Look {
    /// The files are unchanged since the last check.
    Same,
    /// The files changed, and the new contents are now in use.
    New,
    /// The files are unchanged since the last check and still unusable. The error was already reported.
    StillBad,
}

/// Polls for new contents indefinitely. Each error from `reload` is logged, so unusable contents are logged
/// once if `reload` reports them once. Every failed poll is counted. The previous contents stay in use for as
/// long as `reload` allows.
pub(crate) async fn follow<E: Display + Send + 'static>(
    what: &'static str,
    reload: impl Fn() -> Result<Look, E> + Send + Sync + 'static,
) {
    let reload = Arc::new(reload);
    loop {
        tokio::time::sleep(INTERVAL).await;
        let reload = Arc::clone(&reload);
        let Ok(look) = tokio::task::spawn_blocking(move || reload()).await else {
            // The runtime is shutting down.
            return;
        };
        match &look {
            Ok(Look::New) => tracing::info!(what, "reloaded changed files"),
            Ok(Look::Same | Look::StillBad) => {}
            Err(error) => tracing::error!(what, %error, "changed files cannot be used"),
        }
        if !matches!(look, Ok(Look::Same | Look::New)) {
            count(&metrics::RELOADS_FAILED, 1, &[Attribute::Files(what)]);
        }
    }
}
