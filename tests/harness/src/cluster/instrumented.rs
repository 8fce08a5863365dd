//! The instrumented `eunoed`, for tests that need its keys or that kill or stop it at a failpoint.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

use super::{Cluster, programs};

/// The environment variable that names the directory in which failpoints are armed.
pub const FAILPOINTS: &str = "EUNOE_FAILPOINTS";

/// The environment variable that names the socket for [`read_rows`].
pub const READ_ROWS: &str = "EUNOE_READ_ROWS";

/// Returns the rows of state that a node has read, by the type of the job's future. `-` has the other reads.
///
/// # Panics
///
/// If no node was started with this socket as [`READ_ROWS`].
pub fn read_rows(socket: &Path) -> BTreeMap<String, u64> {
    let connection = UnixStream::connect(socket).expect("connect to the node");
    let lines = std::io::read_to_string(connection).expect("read the counts");
    let counts = lines.lines().filter_map(|line| line.split_once(' '));
    counts
        .map(|(rows, job)| (job.to_owned(), rows.parse().expect("a number of rows")))
        .collect()
}

/// The path of the instrumented `eunoed`.
///
/// # Panics
///
/// If it was not built: `make test` builds it before it runs tests.
pub fn eunoed() -> PathBuf {
    programs::require_file(programs::build_dir().join("eunoed-instrumented"))
}

/// Lets `days` days pass on all instrumented nodes, counted from the machine's time. Their monotonic clocks
/// confirm those days.
///
/// # Panics
///
/// If the offset file cannot be written.
pub fn set_clocks_ahead(failpoints: &Path, days: u32) {
    let file = failpoints.join("days-ahead");
    let new = failpoints.join("days-ahead.new");
    // Write atomically, because the nodes read the file continuously.
    fs::write(&new, days.to_string()).expect("write the clock offset file");
    fs::rename(&new, &file).expect("rename the clock offset file");
}

/// Makes the wall clock of these instrumented processes wrong by `days` days, or that of all if there are
/// none. Their monotonic clocks do not change.
///
/// # Panics
///
/// If the file cannot be written.
pub fn set_clock_error(failpoints: &Path, days: i64, processes: &[i32]) {
    let file = failpoints.join("clock-error");
    let new = failpoints.join("clock-error.new");
    let processes: Vec<String> = processes.iter().map(i32::to_string).collect();
    fs::write(&new, format!("{days} {}", processes.join(" "))).expect("write the clock error file");
    fs::rename(&new, &file).expect("rename the clock error file");
}

/// What happens to a process when it reaches a failpoint.
#[derive(Clone, Copy, Debug)]
pub enum FailpointAction {
    /// It is killed.
    Kill,
    /// It is stopped until it receives SIGCONT.
    Stop,
}

/// A failpoint armed for a node's process.
pub struct ArmedFailpoint(PathBuf);

impl ArmedFailpoint {
    /// Whether the process has reached the failpoint.
    pub fn is_reached(&self) -> bool {
        !self.0.exists()
    }
}

impl Cluster {
    /// Arms a failpoint: the node's current process is killed or stopped the next time that it reaches
    /// `step`.
    ///
    /// # Panics
    ///
    /// If the cluster was not started with [`FAILPOINTS`] and [`eunoed`].
    pub fn arm(&self, failpoints: &Path, node: u64, step: &str, action: FailpointAction) -> ArmedFailpoint {
        let keyword = match action {
            FailpointAction::Kill => "kill",
            FailpointAction::Stop => "stop",
        };
        let file = failpoints.join(format!("{}-{step}", self.process(node).id()));
        // Write atomically, because the process checks the file whenever it reaches the step.
        let new = file.with_extension("new");
        fs::write(&new, keyword).expect("write the failpoint file");
        fs::rename(&new, &file).expect("rename the failpoint file");
        ArmedFailpoint(file)
    }
}
