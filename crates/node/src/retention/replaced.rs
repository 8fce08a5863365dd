//! Measures how long this node's files have had the ciphertext of redacted, edited or corrected values. Unlike erased
//! keys, the control group does not count those, so each node keeps the time in a file of its own.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::env;
use eunoe_cluster::node_error::NodeError;
use eunoe_types::TimeMs;
use tokio::time::Instant;

/// The file in the data directory, with the milliseconds since 1970. Without it, each restart would begin the wait anew.
const FILE: &str = "unpurged-since";

/// A moment by both clocks. Only the wall clock survives a restart, and only the other cannot be set back.
#[derive(Clone, Copy)]
pub(super) struct Moment {
    time: TimeMs,
    instant: Instant,
}

impl Moment {
    pub(super) fn now() -> Self {
        Self {
            time: env::now(),
            instant: Instant::now(),
        }
    }

    pub(super) fn elapsed(self) -> Duration {
        let by_date = Duration::from_millis(env::now().0.saturating_sub(self.time.0));
        self.instant.elapsed().max(by_date)
    }
}

/// Since when the files may have had replaced ciphertext.
#[derive(Default)]
pub(super) struct Replaced(Option<Moment>);

impl Replaced {
    /// Notes new changes, and returns the age of the oldest that no rewrite has covered.
    pub(super) async fn age(&mut self, shared: &NodeContext) -> Result<Option<Duration>, NodeError> {
        if self.0.is_none() && has_any(shared)? {
            let path = file(shared);
            let stored = shared.blocking(move || read(&path)).await?;
            let now = Moment::now();
            let time = stored.map_or(now.time, |stored| stored.min(now.time));
            self.set(shared, Some(Moment { time, ..now })).await?;
        }
        Ok(self.0.map(Moment::elapsed))
    }

    /// Notes a complete rewrite of all files, which covers the changes before it `started`.
    pub(super) async fn note_rewrite(
        &mut self,
        shared: &NodeContext,
        started: Moment,
    ) -> Result<(), NodeError> {
        self.set(shared, has_any(shared)?.then_some(started)).await
    }

    async fn set(&mut self, shared: &NodeContext, since: Option<Moment>) -> Result<(), NodeError> {
        self.0 = since;
        let path = file(shared);
        // A full disk must not stop the rewrite that frees it.
        if let Err(error) = shared
            .blocking(move || write(&path, since.map(|it| it.time)))
            .await?
        {
            tracing::warn!(%error, "failed to record since when the files have replaced content");
        }
        Ok(())
    }
}

fn has_any(shared: &NodeContext) -> Result<bool, NodeError> {
    Ok(shared
        .groups()?
        .replicas()
        .into_iter()
        .any(|group| group.has_obsolete_ciphertext()))
}

fn file(shared: &NodeContext) -> PathBuf {
    shared.config.data_dir.join(FILE)
}

fn read(path: &Path) -> Option<TimeMs> {
    fs::read_to_string(path).ok()?.trim().parse().ok().map(TimeMs)
}

fn write(path: &Path, since: Option<TimeMs>) -> io::Result<()> {
    // A simulated node has no directory.
    if !path.parent().is_some_and(Path::is_dir) {
        return Ok(());
    }
    match since {
        Some(since) => Ok(eunoe_store::write_atomic(
            path,
            format!("{}\n", since.0).as_bytes(),
        )?),
        None => match fs::remove_file(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            removed => removed,
        },
    }
}
