//! Reloads files that platforms replace while a node runs: certificates, authorities and the issuer's keys.

use std::fmt::Display;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::telemetry::attribute::Attribute;
use eunoe_cluster::telemetry::metrics::{self, count};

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

/// Why a file cannot be read. It completes a sentence that starts with the file's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unreadable {
    /// The file does not exist.
    #[error("does not exist")]
    Missing,
    /// Opening or reading the file failed.
    #[error("cannot be read: {0}")]
    Failed(io::ErrorKind),
    /// The file has more than this many bytes.
    #[error("is larger than {0} bytes")]
    TooLarge(u64),
}

/// Reads a whole file of limited size.
pub(crate) fn read(path: &Path, bytes_max: u64) -> Result<Vec<u8>, Unreadable> {
    let mut bytes = Vec::new();
    match File::open(path).and_then(|file| file.take(bytes_max + 1).read_to_end(&mut bytes)) {
        Ok(length) if length as u64 > bytes_max => Err(Unreadable::TooLarge(bytes_max)),
        Ok(_) => Ok(bytes),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Err(Unreadable::Missing),
        Err(error) => Err(Unreadable::Failed(error.kind())),
    }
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
