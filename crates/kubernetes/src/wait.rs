//! Polling with a deadline, which logs what it waits for.

use std::time::{Duration, Instant};

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::output;

const INTERVAL: Duration = Duration::from_secs(1);

/// The result of one poll.
pub(super) enum Poll<T> {
    Done(T),
    /// What is still in the way.
    Waiting(String),
}

pub(super) async fn until<T>(
    timeout: Duration,
    mut poll: impl AsyncFnMut() -> Result<Poll<T>, Failure>,
) -> Result<T, Failure> {
    let started = Instant::now();
    let mut logged = String::new();
    loop {
        let obstacle = match poll().await? {
            Poll::Done(value) => return Ok(value),
            Poll::Waiting(obstacle) => obstacle,
        };
        if started.elapsed() >= timeout {
            return Err(Failure::local(format!(
                "gave up after {} s: {obstacle}",
                timeout.as_secs()
            )));
        }
        if obstacle != logged {
            output::note(&format!("waiting: {obstacle}"));
            logged = obstacle;
        }
        tokio::time::sleep(INTERVAL).await;
    }
}
