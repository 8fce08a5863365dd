//! A disk that fails on command: it can lose unsynced data, ignore or fail a sync, run out of space, or hang.
//! A separate process serves it from memory through FUSE, so it outlives the nodes that use it and is
//! unmounted however the test ends.

mod file;
mod fuse;
mod model;
mod serve;

use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

pub use serve::serve;
use tempfile::TempDir;

use crate::cluster::programs;

/// The serving process's reply when it has executed a command.
const DONE: &str = "done";

/// A mounted disk, empty at first.
pub struct Disk {
    mount_dir: TempDir,
    process: Child,
    commands: Option<ChildStdin>,
    replies: BufReader<ChildStdout>,
}

impl Disk {
    /// Mounts a new disk.
    ///
    /// # Panics
    ///
    /// If mounting fails. FUSE is required (`/dev/fuse`, and root or `fusermount3`).
    pub fn mount() -> Self {
        let mount_dir = tempfile::Builder::new().prefix("eunoe-disk-").tempdir();
        let mount_dir = mount_dir.expect("create a temporary directory");
        let mut process = Command::new(programs::disk())
            .arg(mount_dir.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("start the disk server");
        let commands = process.stdin.take();
        let replies = process.stdout.take().expect("its output is a pipe");
        let mut disk = Self {
            mount_dir,
            process,
            commands,
            replies: BufReader::new(replies),
        };
        disk.expect_done("mount (requires /dev/fuse, and root or fusermount3)");
        disk
    }

    /// The mount point.
    pub fn path(&self) -> PathBuf {
        self.mount_dir.path().to_owned()
    }

    /// Simulates a power failure that loses all unsynced data. No process may be using the disk.
    pub fn lose_unsynced(&mut self) {
        self.send_command("crash");
    }

    /// Simulates a power failure that an arbitrary part of the unsynced data survives.
    pub fn lose_some(&mut self, seed: u64) {
        self.send_command(&format!("crash {seed}"));
    }

    /// Makes all later syncs report success without syncing.
    pub fn ignore_syncs(&mut self) {
        self.send_command("ignore-syncs");
    }

    /// Makes the next `count` syncs fail. The data that they cover never becomes durable.
    pub fn fail_syncs(&mut self, count: u64) {
        self.send_command(&format!("fail-syncs {count}"));
    }

    /// Limits the free space to `bytes`.
    pub fn leave_free(&mut self, bytes: u64) {
        self.send_command(&format!("leave-free {bytes}"));
    }

    /// Like [`Self::leave_free`], but deleting files does not raise the reported free space above `bytes`.
    pub fn keep_free(&mut self, bytes: u64) {
        self.send_command(&format!("keep-free {bytes}"));
    }

    /// Reports at most `bytes` as free, but accepts every write.
    pub fn report_free(&mut self, bytes: u64) {
        self.send_command(&format!("report-free {bytes}"));
    }

    /// Removes the space limit.
    pub fn make_space(&mut self) {
        self.send_command("leave-free");
    }

    /// Blocks all further changes and syncs. Reads still work.
    pub fn freeze(&mut self) {
        self.send_command("freeze");
    }

    /// Undoes [`Self::freeze`] and executes the blocked operations.
    pub fn thaw(&mut self) {
        self.send_command("thaw");
    }

    fn send_command(&mut self, command: &str) {
        let commands = self.commands.as_mut().expect("the disk is mounted");
        writeln!(commands, "{command}").expect("send a command to the disk server");
        self.expect_done(command);
    }

    fn expect_done(&mut self, command: &str) {
        let mut reply = String::new();
        let read = self.replies.read_line(&mut reply);
        read.expect("read the disk server's reply");
        assert_eq!(reply.trim(), DONE, "disk command failed: {command}");
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // Closing its input makes the process unmount and exit. If it died earlier, only the call below
        // unmounts the disk.
        drop(self.commands.take());
        let _ended = self.process.wait();
        detach(self.mount_dir.path());
    }
}

/// Unmounts the disk even if it is still in use.
fn detach(mount_point: &Path) {
    let quietly = |program: &str, arguments: &[&str]| {
        let mut command = Command::new(program);
        command.args(arguments).arg(mount_point).stdin(Stdio::null());
        let status = command.stdout(Stdio::null()).stderr(Stdio::null()).status();
        status.is_ok_and(|status| status.success())
    };
    // `fusermount3` lets a user other than root unmount their own mounts.
    let _unmounted = quietly("umount", &["-l"]) || quietly("fusermount3", &["-u", "-z"]);
}
