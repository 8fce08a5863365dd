//! Tracks the cluster's processes. A process is identified by its pid, its start time and the boot id, so
//! that an unrelated process that reuses the pid is never mistaken for it.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::time::Duration;

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files;

use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::layout::Layout;

const LOCK_TRIES: u32 = 200;
const POLL: Duration = Duration::from_millis(50);

/// A process that was started and may have exited.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Process {
    pub(super) pid: u32,
    /// Start time in clock ticks since boot.
    start_ticks: u64,
    /// The machine's boot id.
    boot: String,
}

/// The processes of one cluster, as stored in `processes.json`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Processes {
    /// The `eunoe dev` process that is running in the foreground or starting nodes.
    pub(super) supervisor: Option<Process>,
    /// Node processes by node id.
    pub(super) nodes: BTreeMap<u64, Process>,
}

impl Process {
    /// Identifies the process that currently has this pid.
    pub(super) fn of(pid: u32) -> Result<Self, Failure> {
        let (_, start_ticks) =
            stat(pid).ok_or_else(|| Failure::local(format!("process {pid} has already exited")))?;
        let boot = boot()?;
        Ok(Self {
            pid,
            start_ticks,
            boot,
        })
    }

    /// Returns whether the process is still running. A zombie counts as exited.
    pub(super) fn is_alive(&self) -> bool {
        let same_boot = boot().is_ok_and(|boot| boot == self.boot);
        same_boot && stat(self.pid).is_some_and(|(alive, start)| alive && start == self.start_ticks)
    }

    /// Sends a signal if the process is still running.
    pub(super) fn signal(&self, signal: Signal) -> Result<(), Failure> {
        let pid = i32::try_from(self.pid).ok().and_then(Pid::from_raw);
        let pid = pid.ok_or_else(|| Failure::local(format!("{} is not a valid process id", self.pid)))?;
        // Open the pidfd before checking the identity, so that it cannot refer to a different process
        // afterwards.
        let Ok(handle) = pidfd_open(pid, PidfdFlags::empty()) else {
            return Ok(());
        };
        if !self.is_alive() {
            return Ok(());
        }
        match pidfd_send_signal(&handle, signal) {
            Err(error) if error != rustix::io::Errno::SRCH => {
                Err(Failure::io(&format!("signal process {}", self.pid), &error))
            }
            _ => Ok(()),
        }
    }
}

impl Processes {
    pub(super) fn read(layout: &Layout) -> Result<Self, Failure> {
        let path = layout.processes_file();
        match fs::read_to_string(&path) {
            Ok(text) => serde_json::from_str(&text).map_err(|error| Failure::file("read", &path, &error)),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(Failure::file("read", &path, &error)),
        }
    }

    /// Updates the file under an exclusive lock.
    pub(super) async fn update<T>(
        layout: &Layout,
        change: impl FnOnce(&mut Self) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let path = layout.lock_file();
        let unlockable = |error: &dyn std::fmt::Display| Failure::file("lock", &path, error);
        let lock = OpenOptions::new().create(true).append(true).open(&path);
        let lock = lock.map_err(|error| unlockable(&error))?;
        let mut tries = 0;
        while let Err(error) = lock.try_lock() {
            tries += 1;
            if !matches!(error, fs::TryLockError::WouldBlock) || tries == LOCK_TRIES {
                return Err(unlockable(&error));
            }
            tokio::time::sleep(POLL).await;
        }
        let mut processes = Self::read(layout)?;
        let result = change(&mut processes)?;
        let text = serde_json::to_string(&processes).map_err(|error| unlockable(&error))?;
        files::write(&layout.processes_file(), &text, files::Access::Public)?;
        Ok(result)
    }

    /// Records the process that runs a node.
    pub(super) async fn record(layout: &Layout, id: u64, process: &Process) -> Result<(), Failure> {
        Self::update(layout, |processes| {
            processes.nodes.insert(id, process.clone());
            Ok(())
        })
        .await
    }

    /// Returns the running nodes.
    pub(super) fn alive_nodes(&self) -> Vec<(u64, Process)> {
        let nodes = self.nodes.iter().filter(|(_, process)| process.is_alive());
        nodes.map(|(id, process)| (*id, process.clone())).collect()
    }
}

/// Waits until all the processes have exited. Returns those that are still running at the timeout.
pub(super) async fn wait_for_exit(mut processes: Vec<(u64, Process)>, time: Duration) -> Vec<(u64, Process)> {
    let until = Instant::now() + time;
    loop {
        processes.retain(|(_, process)| process.is_alive());
        if processes.is_empty() || Instant::now() >= until {
            return processes;
        }
        tokio::time::sleep(POLL).await;
    }
}

/// Returns whether the process is alive and its start time, or `None` if it does not exist.
fn stat(pid: u32) -> Option<(bool, u64)> {
    let text = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The second field is the command name in parentheses, and may itself contain spaces and parentheses.
    let (_, rest) = text.rsplit_once(')')?;
    let mut fields = rest.split_ascii_whitespace();
    let state = fields.next()?;
    // The state was field 3. The thread count is field 20, and the start time is field 22.
    let threads: u32 = fields.nth(16)?.parse().ok()?;
    let start = fields.nth(1)?.parse().ok()?;
    // The main thread may have exited while other threads still hold the files open.
    Some((!matches!(state, "Z" | "X") || threads > 1, start))
}

fn boot() -> Result<String, Failure> {
    let path = std::path::Path::new("/proc/sys/kernel/random/boot_id");
    Ok(files::read(path)?.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use std::process::{Child, Command};

    use super::*;

    fn sleeper() -> Child {
        Command::new("sleep").arg("600").spawn().unwrap()
    }

    #[tokio::test]
    async fn a_process_is_alive_until_it_exits() {
        let mut child = sleeper();
        let process = Process::of(child.id()).unwrap();
        assert!(process.is_alive());
        process.signal(Signal::TERM).unwrap();
        // The process is a zombie that still holds its pid, and it counts as exited.
        let left = wait_for_exit(vec![(1, process.clone())], Duration::from_mins(1)).await;
        assert_eq!(left, []);
        child.wait().unwrap();
        assert!(!process.is_alive());
        process.signal(Signal::KILL).unwrap();
    }

    #[test]
    fn a_process_that_reuses_the_pid_is_not_signalled() {
        let mut child = sleeper();
        let ours = Process::of(child.id()).unwrap();
        let other_start = Process {
            start_ticks: ours.start_ticks - 1,
            ..ours.clone()
        };
        let other_boot = Process {
            boot: "another".to_owned(),
            ..ours
        };
        for unrelated in [other_start, other_boot] {
            assert!(!unrelated.is_alive());
            unrelated.signal(Signal::KILL).unwrap();
        }
        assert!(ours.is_alive());
        child.kill().unwrap();
        child.wait().unwrap();
    }

    #[tokio::test]
    async fn concurrent_updates_to_the_file_are_all_kept() {
        let dir = tempfile::tempdir().unwrap();
        let layout = Layout::at(dir.path()).unwrap();
        let me = Process::of(std::process::id()).unwrap();
        let changes = (1..=8).map(|id| {
            let layout = layout.clone();
            let me = me.clone();
            tokio::spawn(async move { Processes::record(&layout, id, &me).await.unwrap() })
        });
        for change in changes.collect::<Vec<_>>() {
            change.await.unwrap();
        }
        let processes = Processes::read(&layout).unwrap();
        assert_eq!(processes.alive_nodes().len(), 8);
    }
}
