//! The node's environment: the wall clock, the lease clock and entropy. Only this module reads them, so that
//! a simulator can replace all three.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::{SystemTime, UNIX_EPOCH};

use eunoe_crypto::{Entropy, EntropyError, OsEntropy};
use eunoe_types::TimeMs;

use crate::failpoint;

/// A simulated environment for the nodes on one thread.
pub trait Environment {
    /// The wall-clock time in UTC. It may jump.
    fn time_of_day(&self) -> TimeMs;

    /// Monotonic milliseconds that keep counting while the machine is suspended.
    fn boot_ms(&self) -> u64;

    /// Fills `out` with pseudorandom bytes.
    fn fill(&self, out: &mut [u8]);
}

thread_local! {
    static SIMULATED: RefCell<Option<Rc<dyn Environment>>> = const { RefCell::new(None) };
}

/// Installs a simulated environment for the nodes on this thread, or restores the real one. Only simulators
/// call this, never the server.
pub fn simulate(environment: Option<Rc<dyn Environment>>) {
    SIMULATED.set(environment);
}

/// Returns whether a simulated node does some work again, as after a crash just before it had noted the end. That is so for
/// half of all random ids.
pub fn repeats(id: &[u8; 16]) -> bool {
    id[15] % 2 == 1 && simulated().is_some()
}

fn simulated() -> Option<Rc<dyn Environment>> {
    SIMULATED.with_borrow(Clone::clone)
}

/// The environment variables with which tests change a node's behaviour. Only a development node obeys them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TestSwitches {
    /// The services reach every data group through their peers (docs/contributing/testing.md#remote-groups).
    pub remote_groups: bool,
}

impl TestSwitches {
    /// Reads this process's switches.
    pub fn read(is_development: bool) -> Self {
        Self::with(is_development, |name| {
            std::env::var_os(name).is_some_and(|value| value == "1")
        })
    }

    fn with(is_development: bool, is_set: impl Fn(&str) -> bool) -> Self {
        let is_on = |name: &str| {
            if is_set(name) && !is_development {
                tracing::warn!("{name} is ignored, because this is not a development node");
            }
            is_set(name) && is_development
        };
        Self {
            remote_groups: is_on("EUNOE_TEST_REMOTE_GROUPS"),
        }
    }
}

/// The wall-clock time in UTC. It may jump, so timestamps that must be monotonic are adjusted where they are
/// applied.
pub fn now() -> TimeMs {
    if let Some(environment) = simulated() {
        return environment.time_of_day();
    }
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let time_ms = u64::try_from(since.as_millis()).unwrap_or(u64::MAX);
    TimeMs(time_ms.saturating_add_signed(failpoint::clock_error_ms())).after_days(failpoint::days_ahead())
}

/// The monotonic clock that confirms the passing of time, in milliseconds. It is the lease clock, plus the
/// days that a test lets pass.
pub(crate) fn monotonic_ms() -> u64 {
    let boot_ms = eunoe_keyring::LeaseClock::now_ms(&BootClock);
    TimeMs(boot_ms).after_days(failpoint::days_ahead()).0
}

/// The lease clock. It is monotonic and keeps counting while the machine is suspended.
#[derive(Clone, Copy, Debug, Default)]
pub struct BootClock;

impl eunoe_keyring::LeaseClock for BootClock {
    fn now_ms(&self) -> u64 {
        if let Some(environment) = simulated() {
            return environment.boot_ms();
        }
        let now = rustix::time::clock_gettime(rustix::time::ClockId::Boottime);
        // Neither part is negative on this clock.
        let seconds = now.tv_sec.unsigned_abs();
        let nanos = now.tv_nsec.unsigned_abs();
        seconds * 1_000 + nanos / 1_000_000
    }
}

/// The system's entropy source.
#[derive(Clone, Copy, Debug, Default)]
pub struct SystemEntropy;

impl Entropy for SystemEntropy {
    fn fill(&mut self, out: &mut [u8]) -> Result<(), EntropyError> {
        match simulated() {
            Some(environment) => {
                environment.fill(out);
                Ok(())
            }
            None => OsEntropy.fill(out),
        }
    }
}

#[cfg(test)]
mod tests {
    use eunoe_keyring::LeaseClock as _;

    use super::*;

    struct FixedEnvironment;

    impl Environment for FixedEnvironment {
        fn time_of_day(&self) -> TimeMs {
            TimeMs(7)
        }

        fn boot_ms(&self) -> u64 {
            9
        }

        fn fill(&self, out: &mut [u8]) {
            out.fill(3);
        }
    }

    #[test]
    fn only_a_development_node_obeys_a_test_switch() {
        assert!(TestSwitches::with(true, |name| name == "EUNOE_TEST_REMOTE_GROUPS").remote_groups);
        assert_eq!(TestSwitches::with(true, |_| false), TestSwitches::default());
        assert_eq!(TestSwitches::with(false, |_| true), TestSwitches::default());
    }

    #[test]
    fn a_simulated_environment_applies_to_its_thread_until_removed() {
        simulate(Some(Rc::new(FixedEnvironment)));
        let mut bytes = [0; 4];
        SystemEntropy.fill(&mut bytes).unwrap();
        assert_eq!((now(), BootClock.now_ms(), bytes), (TimeMs(7), 9, [3; 4]));
        assert_ne!(std::thread::spawn(now).join().unwrap(), TimeMs(7));
        simulate(None);
        assert_ne!(now(), TimeMs(7));
    }
}
