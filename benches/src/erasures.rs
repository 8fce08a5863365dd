//! Erases people, and measures the time until their keys are destroyed.

use std::error::Error;
use std::time::{Duration, Instant};

use eunoe_client::erasure_types::{Erasure, ErasureReason, ErasureState, RequestErasureRequest, Target};
use eunoe_client::types::Timestamp;
use eunoe_client::{Client, ClientError};
use futures::stream::{self, StreamExt as _, TryStreamExt as _};

/// Requests in flight.
const CONCURRENCY: usize = 4;
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// An erasure that is not destroyed within this time is treated as stuck.
const TIMEOUT: Duration = Duration::from_mins(10);
const LIST_INTERVAL: Duration = Duration::from_millis(200);
/// An erasure that is not purged within this time is treated as stuck.
pub const PURGE_TIMEOUT: Duration = Duration::from_mins(15);

/// Erases people urgently. Returns the time from fence to key destruction for each, in ascending order.
pub async fn erase(client: &Client, names: &[String]) -> Result<Vec<Duration>, Box<dyn Error>> {
    let requests = stream::iter(names).map(async |name| {
        let request = RequestErasureRequest {
            target: Some(Target::Subject(name.clone())),
            reason: ErasureReason::SubjectRequest.into(),
            urgent: true,
            ..RequestErasureRequest::default()
        };
        Ok::<_, ClientError>(client.erasures().request(request).await?.erasure.id)
    });
    let ids: Vec<String> = requests.buffer_unordered(CONCURRENCY).try_collect().await?;
    let started = Instant::now();
    let waiting = stream::iter(ids).map(async |id| {
        loop {
            let erasure = client.erasures().get(&id).await?;
            if erasure.state() == ErasureState::Destroyed {
                let took = between(&erasure.fence_time, &erasure.destroy_time);
                return took.ok_or("an erasure has no timestamps".into());
            }
            if started.elapsed() > TIMEOUT {
                return Err::<_, Box<dyn Error>>("an erasure was not destroyed".into());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    });
    let mut times: Vec<Duration> = waiting.buffer_unordered(CONCURRENCY).try_collect().await?;
    times.sort_unstable();
    Ok(times)
}

/// Whether an erasure's ciphertext is purged from all files.
pub fn is_purged(erasure: &Erasure) -> bool {
    erasure.state() == ErasureState::Destroyed && erasure.purge_time.is_some()
}

/// Polls the newest erasures until `find` returns a value for them.
pub async fn wait_for<T>(
    client: &Client,
    find: impl Fn(Vec<Erasure>) -> Option<T>,
) -> Result<T, Box<dyn Error>> {
    let started = Instant::now();
    while started.elapsed() < PURGE_TIMEOUT {
        let newest = client.erasures().list(0).next_page().await?.unwrap_or_default();
        if let Some(found) = find(newest) {
            return Ok(found);
        }
        tokio::time::sleep(LIST_INTERVAL).await;
    }
    Err("an erasure did not start, or was not purged from the files".into())
}

/// The time between two states of an erasure, if it reached both.
pub fn between(from: &Option<Timestamp>, to: &Option<Timestamp>) -> Option<Duration> {
    let at = |time: &Option<Timestamp>| {
        let time = time.as_ref()?;
        let seconds = u64::try_from(time.seconds).ok()?;
        Some(Duration::new(seconds, u32::try_from(time.nanos).ok()?))
    };
    at(to)?.checked_sub(at(from)?)
}
