//! Logs why credentials are refused. Any client can cause a refusal, so each cause is logged at most once a
//! minute.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

const INTERVAL: Duration = Duration::from_mins(1);
/// Causes are texts in the code, so this limit is never reached.
const CAUSES_MAX: usize = 256;

/// When each cause was last logged, and how often it has occurred since.
struct Causes(BTreeMap<String, (Instant, u64)>);

impl Causes {
    /// Records a refusal. If it is due to be logged, returns the number of refusals that the line stands for.
    fn record(&mut self, cause: &str, now: Instant) -> Option<u64> {
        let Some((logged, unlogged)) = self.0.get_mut(cause) else {
            if self.0.len() >= CAUSES_MAX {
                return None;
            }
            self.0.insert(cause.to_owned(), (now, 0));
            return Some(1);
        };
        *unlogged += 1;
        (now.saturating_duration_since(*logged) >= INTERVAL).then(|| {
            *logged = now;
            std::mem::take(unlogged)
        })
    }
}

/// Counts a cause. Unless it was logged recently, returns how often it has occurred since.
pub(crate) fn is_due(cause: &str) -> Option<u64> {
    static CAUSES: Mutex<Causes> = Mutex::new(Causes(BTreeMap::new()));
    CAUSES
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .record(cause, Instant::now())
}

/// Logs a refusal, unless its cause was logged recently. `cause` must not quote the credential.
pub(crate) fn log_refusal(reason: &'static str, cause: &str) {
    if let Some(times) = is_due(cause) {
        tracing::warn!(reason, times, "refused a credential: {cause}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_cause_is_logged_once_a_minute_with_its_count() {
        let mut causes = Causes(BTreeMap::new());
        let start = Instant::now();
        let due = [
            ("a", 0),
            ("a", 1),
            ("b", 2),
            ("a", 59),
            ("a", 60),
            ("a", 61),
            ("b", 200),
        ]
        .map(|(cause, second)| causes.record(cause, start + Duration::from_secs(second)));
        assert_eq!(due, [Some(1), None, Some(1), None, Some(3), None, Some(1)]);
    }
}
