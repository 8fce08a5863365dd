//! A competing load on every core.
//!
//! A busy process must weigh as much as one thread or process of the measured system. With `sched_autogroup_enabled`,
//! Linux shares the cores between sessions first. Eunoe's nodes stay in the benchmark's session, while each of
//! PostgreSQL's processes starts its own, and would get as much as all busy processes together.

use std::io;
use std::process::{Child, Command};
use std::thread;

/// It ends with the benchmark, even if that is killed.
const SPIN: &str = "while kill -0 $PPID; do n=0; while [ $((n += 1)) -lt 10000 ]; do :; done; done";

/// Where the measured system's processes run, and so the busy ones.
#[derive(Clone, Copy)]
pub(super) enum Sessions {
    Shared,
    OneEach,
}

/// One busy process for each core, until this is dropped.
pub(super) struct Competition(Vec<Child>);

impl Competition {
    pub(super) fn start(sessions: Sessions) -> io::Result<Self> {
        let launcher = match sessions {
            Sessions::Shared => "env",
            Sessions::OneEach => "setsid",
        };
        let mut competition = Self(Vec::new());
        for _ in 0..thread::available_parallelism()?.get() {
            let busy = Command::new(launcher).args(["sh", "-c", SPIN]).spawn()?;
            competition.0.push(busy);
        }
        Ok(competition)
    }
}

impl Drop for Competition {
    fn drop(&mut self) {
        for busy in &mut self.0 {
            let _already_gone = busy.kill().and_then(|()| busy.wait());
        }
    }
}
