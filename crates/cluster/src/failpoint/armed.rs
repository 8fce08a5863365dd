//! Armed failpoints. When one is reached, the process signals itself, or a simulated node terminates.

use std::cell::RefCell;
use std::fs;
use std::panic::resume_unwind;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::OnceLock;
use std::thread;
use std::time::Duration;

use rustix::process::{Signal, getpid, kill_process};

use super::Failpoint;

/// The failpoint directory. Only a test program sets it.
static DIR: OnceLock<PathBuf> = OnceLock::new();

/// The file that holds the number of days that have passed on both the wall clock and the monotonic clock,
/// for all processes that use the directory. Leases and timers are not affected.
const DAYS_AHEAD: &str = "days-ahead";

/// The file that holds the number of days by which only the wall clock is wrong. If process ids follow the
/// number, it applies only to those processes.
const CLOCK_ERROR: &str = "clock-error";

/// How long to wait for a signal to be delivered.
const SIGNAL_DELIVERY: Duration = Duration::from_millis(200);

/// Returns whether the currently running simulated node terminates at a step.
type Hook = Rc<dyn Fn(Failpoint) -> bool>;

thread_local! {
    static SIMULATED: RefCell<Option<Hook>> = const { RefCell::new(None) };
}

/// Installs `hook`, which is called for every step that a node on this thread reaches. For simulators.
pub fn simulate(hook: Option<Hook>) {
    SIMULATED.set(hook);
}

/// Performs the action that the step is armed with.
///
/// # Panics
///
/// If the signal cannot be sent. A task of a simulated node that terminates here unwinds without a message:
/// nothing after the step runs, and the simulator terminates the rest of the node.
pub(super) fn reached(step: Failpoint) {
    if let Some(hook) = SIMULATED.with_borrow(Clone::clone) {
        if hook(step) {
            resume_unwind(Box::new(step));
        }
        return;
    }
    let Some(signal) = armed_with(step) else { return };
    kill_process(getpid(), signal).expect("a process may signal itself");
    // The signal is delivered asynchronously to any thread of the process, so this thread must not continue
    // yet.
    thread::sleep(SIGNAL_DELIVERY);
}

/// Sets the failpoint directory. A file there named after a process id and a step, such as `4711-switch-applied`, arms
/// that step once. The file contains `kill` or `stop`. Only the first call has an effect.
pub fn arm_from(dir: PathBuf) {
    DIR.get_or_init(|| dir);
}

/// Reads the number of days from the file [`DAYS_AHEAD`] in the failpoint directory.
pub(crate) fn days_ahead() -> u32 {
    let days = DIR
        .get()
        .and_then(|dir| fs::read_to_string(dir.join(DAYS_AHEAD)).ok());
    days.and_then(|days| days.trim().parse().ok()).unwrap_or_default()
}

/// Reads this process's clock error from the file [`CLOCK_ERROR`] in the failpoint directory.
pub(crate) fn clock_error_ms() -> i64 {
    let text = DIR
        .get()
        .and_then(|dir| fs::read_to_string(dir.join(CLOCK_ERROR)).ok());
    let text = text.unwrap_or_default();
    let numbers: Vec<i64> = text
        .split_whitespace()
        .filter_map(|word| word.parse().ok())
        .collect();
    match numbers.split_first() {
        Some((days, ids)) if ids.is_empty() || ids.contains(&std::process::id().into()) => days * 86_400_000,
        Some(_) | None => 0,
    }
}

/// Returns the step's signal and disarms the step, so that it fires once.
fn armed_with(step: Failpoint) -> Option<Signal> {
    let file = DIR.get()?.join(format!("{}-{}", std::process::id(), step.name()));
    let action = fs::read_to_string(&file).ok()?;
    fs::remove_file(&file).ok()?;
    match action.as_str() {
        "kill" => Some(Signal::KILL),
        "stop" => Some(Signal::STOP),
        other => panic!("unknown failpoint action {other}"),
    }
}
