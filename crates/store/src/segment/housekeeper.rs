//! The thread that creates and removes segment files, so that neither delays the sync of a write.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender};

use super::file::{self, PreparedSegment};
use super::shared::SharedLog;
use crate::disk;
use std::time::Duration;

/// A request from the writer.
pub(crate) enum Job {
    /// Prepare the file of this segment.
    Prepare(u64),
    /// Remove the segments before this one, the oldest first.
    RemoveBefore(u64),
}

/// The pause between the steps of preparing a segment. All replicas fill their segments at about the same time, so
/// without it their syncs would all be slow together.
const STEP_PAUSE: Duration = Duration::from_millis(25);

pub(crate) struct Housekeeper {
    pub(crate) dir: PathBuf,
    pub(crate) segment_bytes: u64,
    pub(crate) shared: Arc<SharedLog>,
    pub(crate) jobs: Receiver<Job>,
    pub(crate) prepared: SyncSender<io::Result<PreparedSegment>>,
}

impl Housekeeper {
    /// Runs jobs until the writer exits.
    pub(crate) fn run(self) {
        while let Ok(job) = self.jobs.recv() {
            match job {
                Job::Prepare(segment) => {
                    let file = file::prepare(&self.dir, segment, self.segment_bytes, || {
                        self.shared.pause_preparation(STEP_PAUSE)
                    });
                    if self.prepared.send(file).is_err() {
                        return;
                    }
                }
                Job::RemoveBefore(segment) => self.remove_before(segment),
            }
        }
    }

    /// Syncs the directory after each removal. If a newer file were gone after a crash and an older one were
    /// not, the log would appear to be missing a segment.
    fn remove_before(&self, segment: u64) {
        loop {
            let oldest = self.shared.lock().segments.keys().next().copied();
            let Some(oldest) = oldest.filter(|oldest| *oldest < segment) else {
                return;
            };
            let path = file::path(&self.dir, oldest);
            let removed = std::fs::remove_file(&path).map_err(disk::fault("remove", &path));
            if let Err(fault) = removed.and_then(|()| disk::sync_dir(&self.dir)) {
                tracing::error!(error = %fault, "stopping the Raft log: cannot remove a segment");
                self.shared.lock().failed.get_or_insert(Arc::new(fault.into()));
                return;
            }
            self.shared.lock().segments.remove(&oldest);
        }
    }
}
