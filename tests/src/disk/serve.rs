//! The disk server. It mounts a disk, executes one command per line of standard input, and unmounts the disk
//! when the input closes. That also happens if the parent process is killed.

use std::io::{self, BufRead as _, Write as _};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use fuser::{Config, MountOption};

use super::fuse::{FuseDisk, State};
use super::{DONE, detach};
use crate::random::Random;

/// Serves a disk at `mount_point` until standard input closes.
///
/// # Errors
///
/// If the disk cannot be mounted, or a command is unknown.
pub fn serve(mount_point: &Path) -> io::Result<()> {
    let state = Arc::new(Mutex::new(State::new()));
    let mut config = Config::default();
    config.mount_options = vec![MountOption::FSName("eunoe-test-disk".into())];
    let session = fuser::spawn_mount(FuseDisk(state.clone()), mount_point, &config)?;
    let result = run_commands(&state);
    // Detach first, so that nothing waits for this process indefinitely. Its exit disconnects any remaining
    // users of the disk.
    detach(mount_point);
    drop(session);
    result
}

fn run_commands(state: &Mutex<State>) -> io::Result<()> {
    let mut out = io::stdout();
    writeln!(out, "{DONE}")?;
    for line in io::stdin().lock().lines() {
        let line = line?;
        let (command, number) = line.split_once(' ').unwrap_or((&line, ""));
        let number: Option<u64> = number.parse().ok();
        let mut state = state.lock().unwrap_or_else(PoisonError::into_inner);
        match (command, number) {
            ("crash", seed) => state.model.crash(seed.map(Random::from_seed)),
            ("ignore-syncs", None) => state.model.faults.ignores_sync = true,
            ("fail-syncs", Some(count)) => state.model.faults.failing_syncs = count,
            ("leave-free" | "keep-free", bytes) => {
                let used = state.model.bytes();
                state.model.faults.bytes_max = bytes.map(|free| used + free);
                state.model.faults.free_max = bytes.filter(|_| command == "keep-free");
            }
            ("report-free", bytes) => state.model.faults.free_max = bytes,
            ("freeze", None) => state.freeze(),
            ("thaw", None) => state.thaw(),
            _ => return Err(io::Error::new(io::ErrorKind::InvalidInput, line)),
        }
        drop(state);
        writeln!(out, "{DONE}")?;
    }
    Ok(())
}
