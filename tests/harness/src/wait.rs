//! Waits for conditions rather than for fixed times.

use std::time::Duration;

use tokio::time::Instant;

/// Longer than any step takes on a busy machine. Only a failing test reaches this timeout.
pub const WAIT_TIMEOUT: Duration = Duration::from_mins(2);

/// The interval between checks of the condition grows with the wait, because a check may start a process or open a
/// TLS connection.
const POLL_MIN: Duration = Duration::from_millis(50);
const POLL_MAX: Duration = Duration::from_millis(250);

/// Calls `poll` until it returns a value, and returns that.
///
/// # Panics
///
/// If there is no value within [`WAIT_TIMEOUT`]. `what` describes the awaited condition.
pub async fn until<T>(what: &str, mut poll: impl AsyncFnMut() -> Option<T>) -> T {
    let started = Instant::now();
    loop {
        if let Some(value) = poll().await {
            return value;
        }
        assert!(
            started.elapsed() < WAIT_TIMEOUT,
            "timed out after {} s waiting until: {what}",
            WAIT_TIMEOUT.as_secs()
        );
        tokio::time::sleep((started.elapsed() / 10).clamp(POLL_MIN, POLL_MAX)).await;
    }
}

/// Calls `holds` until it returns true.
///
/// # Panics
///
/// If it does not within [`WAIT_TIMEOUT`].
pub async fn until_true(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    until(what, async || holds().await.then_some(())).await;
}
