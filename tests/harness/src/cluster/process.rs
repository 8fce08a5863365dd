//! A handle to a process that may have exited, and whose id may have been reused.

use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};

/// A process, identified by its id and its start time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Process {
    pid: i32,
    start_ticks: u64,
}

impl Process {
    /// Returns the process with this id, if it exists and its command line contains `dir`. An id read from a
    /// file may have been reused by an unrelated process.
    pub fn of(pid: i32, dir: &Path) -> Option<Self> {
        let (_, start_ticks) = stat(pid)?;
        let command_line = fs::read(format!("/proc/{pid}/cmdline")).ok()?;
        let ours = String::from_utf8_lossy(&command_line).contains(dir.to_str()?);
        ours.then_some(Self { pid, start_ticks })
    }

    /// Returns an unreaped child of this process. Its id cannot have been reused, even if it has exited.
    pub fn of_child(pid: i32) -> Option<Self> {
        let (_, start_ticks) = stat(pid)?;
        Some(Self { pid, start_ticks })
    }

    /// Its id.
    pub fn id(&self) -> i32 {
        self.pid
    }

    /// Whether it is stopped by a signal.
    pub fn is_stopped(&self) -> bool {
        let text = fs::read_to_string(format!("/proc/{}/stat", self.pid)).unwrap_or_default();
        let after_name = text.rsplit_once(')').map(|(_, rest)| rest.trim_start());
        self.is_alive() && after_name.is_some_and(|rest| rest.starts_with('T'))
    }

    /// Whether it is running. A zombie is not.
    pub fn is_alive(&self) -> bool {
        stat(self.pid).is_some_and(|(runs, start)| runs && start == self.start_ticks)
    }

    /// Whether all its threads have exited. A thread that is blocked on a disk can outlive the main thread.
    pub fn is_gone(&self) -> bool {
        let others = |tasks: fs::ReadDir| tasks.count() > 1;
        let is_held = || fs::read_dir(format!("/proc/{}/task", self.pid)).is_ok_and(others);
        !(self.is_alive() || stat(self.pid).is_some_and(|(_, start)| start == self.start_ticks) && is_held())
    }

    /// Dumps all private writable memory of the process: heap, stacks and key memory. This includes pages
    /// that are excluded from core dumps.
    ///
    /// # Panics
    ///
    /// If the process has exited, or the user is not allowed to read its memory.
    pub fn memory(&self) -> Vec<u8> {
        let maps = fs::read_to_string(format!("/proc/{}/maps", self.pid))
            .expect("read the memory maps of a running process");
        let memory = fs::File::open(format!("/proc/{}/mem", self.pid))
            .expect("the test is allowed to read the process's memory");
        let mut bytes = Vec::new();
        for line in maps.lines() {
            let mut fields = line.split_ascii_whitespace();
            let range = fields.next().unwrap_or_default();
            let permissions = fields.next().unwrap_or_default();
            let Some((from, to)) = range.split_once('-').filter(|_| permissions == "rw-p") else {
                continue;
            };
            let number =
                |text| u64::from_str_radix(text, 16).expect("a mapping's bounds are hexadecimal addresses");
            let from = number(from);
            let to = number(to);
            let mut part = vec![0; usize::try_from(to - from).expect("a mapping's size fits in usize")];
            // Skip regions that were unmapped in the meantime.
            if memory.read_exact_at(&mut part, from).is_ok() {
                bytes.extend(part);
            }
        }
        assert!(self.is_alive(), "the process has exited");
        bytes
    }

    /// Sends a signal, unless the process has exited.
    ///
    /// # Panics
    ///
    /// If sending fails.
    pub fn signal(&self, signal: Signal) {
        let pid = Pid::from_raw(self.pid).expect("a process id is positive");
        // Open the pidfd before checking the process's identity, because a pidfd always refers to the same
        // process.
        let Ok(handle) = pidfd_open(pid, PidfdFlags::empty()) else {
            return;
        };
        if self.is_alive() {
            let sent = pidfd_send_signal(&handle, signal);
            assert!(
                sent.is_ok() || !self.is_alive(),
                "failed to send a signal: {sent:?}"
            );
        }
    }
}

/// Whether the process is running, and its start time.
fn stat(pid: i32) -> Option<(bool, u64)> {
    let text = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The second field is the name in parentheses, which may itself contain spaces and parentheses.
    let (_, rest) = text.rsplit_once(')')?;
    let mut fields = rest.split_ascii_whitespace();
    let state = fields.next()?;
    let start = fields.nth(18)?.parse().ok()?;
    Some((!matches!(state, "Z" | "X"), start))
}
