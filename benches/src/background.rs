//! Background append load for measurements under load. The rate is steady as long as the machine keeps up.

use std::error::Error;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use eunoe_client::types::{MessageInput, ParticipantKind};
use eunoe_client::{Client, ClientError, StreamAppender, StreamOptions, input};
use tokio::task::{JoinHandle, JoinSet};

use crate::cases::{PURPOSE, VALUE_BYTES};
use crate::measure::percentile;
use crate::setting;

/// Appends per second over all streams. `EUNOE_BENCH_LOAD` overrides it.
const PER_SECOND: usize = 10_000;
const STREAMS: usize = 8;
const STEP: Duration = Duration::from_millis(20);
/// Delay between an error and the next attempt.
const RETRY_DELAY: Duration = Duration::from_millis(20);
/// The run fails if an append is not stored within this time.
const APPEND_TIMEOUT: Duration = Duration::from_mins(2);

type WriterResult = Result<(), Box<dyn Error + Send + Sync>>;

/// A background append load that runs until [`Background::end`] is called.
pub struct Background {
    started: Instant,
    ended: Arc<AtomicBool>,
    acks: Arc<Acks>,
    streams: Vec<JoinHandle<WriterResult>>,
}

/// Statistics of a background load.
pub struct AppendStats {
    /// Stored messages.
    pub count: u64,
    elapsed: Duration,
    /// The longest time until a message was stored, including all retries.
    pub slowest: Duration,
    /// The 99th percentile of that time.
    pub p99: Duration,
    /// Error responses, excluding those that the SDK retries itself.
    pub errors: u64,
}

impl AppendStats {
    /// Average rate over the whole run.
    pub fn per_second(&self) -> f64 {
        self.count as f64 / self.elapsed.as_secs_f64()
    }
}

impl Background {
    /// Starts appending to the first few of these conversations.
    pub fn start(client: &Client, ids: &[String]) -> Self {
        let ended = Arc::new(AtomicBool::new(false));
        let acks = Arc::new(Acks::default());
        let streams = ids.iter().take(STREAMS).enumerate().map(|(index, id)| {
            let author = input::participant(ParticipantKind::Visitor, format!("visitor/{index}"));
            let writer = Writer {
                client: client.clone(),
                message: input::text_message(id, author, PURPOSE, "x".repeat(VALUE_BYTES)),
                ended: Arc::clone(&ended),
                acks: Arc::clone(&acks),
            };
            tokio::spawn(writer.write())
        });
        Self {
            started: Instant::now(),
            streams: streams.collect(),
            ended,
            acks,
        }
    }

    /// Stops the load and waits until all its messages are stored.
    pub async fn end(self) -> Result<AppendStats, Box<dyn Error>> {
        let count = self.acks.count.load(Ordering::Relaxed);
        let elapsed = self.started.elapsed();
        self.ended.store(true, Ordering::Relaxed);
        for stream in self.streams {
            stream.await?.map_err(|error| error.to_string())?;
        }
        let mut latencies = self.acks.latencies();
        latencies.sort_unstable();
        Ok(AppendStats {
            count,
            elapsed,
            slowest: percentile(&latencies, 100),
            p99: percentile(&latencies, 99),
            errors: self.acks.errors.load(Ordering::Relaxed),
        })
    }
}

/// Appends to one conversation.
struct Writer {
    client: Client,
    message: MessageInput,
    ended: Arc<AtomicBool>,
    acks: Arc<Acks>,
}

/// A stream, and whether it has rejected a message. After one rejection it rejects all later messages.
struct Stream {
    appender: StreamAppender,
    has_refused: Arc<AtomicBool>,
}

impl Writer {
    fn stream(&self) -> Stream {
        Stream {
            appender: self.client.stream_append(StreamOptions::default()),
            has_refused: Arc::default(),
        }
    }

    async fn write(self) -> WriterResult {
        let per_second = setting("EUNOE_BENCH_LOAD", PER_SECOND) as f64;
        let each = (per_second * STEP.as_secs_f64() / STREAMS as f64).ceil() as usize;
        // Request ids never repeat those of an earlier load, even on a reused cluster.
        let mut number = SystemTime::now().duration_since(UNIX_EPOCH)?.as_nanos();
        let mut stream = self.stream();
        let mut step = tokio::time::interval(STEP);
        let mut in_flight: JoinSet<Result<(), ClientError>> = JoinSet::new();
        while !self.ended.load(Ordering::Relaxed) {
            step.tick().await;
            if stream.has_refused.load(Ordering::Relaxed) {
                let failed_stream = std::mem::replace(&mut stream, self.stream());
                in_flight.spawn(async move {
                    failed_stream.appender.finish().await;
                    Ok(())
                });
            }
            for _ in 0..each {
                number += 1;
                let message = MessageInput {
                    request_id: number.to_string(),
                    ..self.message.clone()
                };
                self.append(&mut stream, message, &mut in_flight).await;
            }
            while let Some(stored) = in_flight.try_join_next() {
                stored??;
            }
        }
        stream.appender.finish().await;
        while let Some(stored) = in_flight.join_next().await {
            stored??;
        }
        Ok(())
    }

    async fn append(
        &self,
        stream: &mut Stream,
        message: MessageInput,
        in_flight: &mut JoinSet<Result<(), ClientError>>,
    ) {
        // Start timing before the send: a stream that accepts no more messages also counts as a stall.
        let sent_at = Instant::now();
        let sent = stream.appender.send(message.clone()).await;
        let has_refused = Arc::clone(&stream.has_refused);
        let first = async move {
            let result = match sent {
                Ok(ack) => ack.await,
                Err(error) => Err(error),
            };
            has_refused.fetch_or(result.is_err(), Ordering::Relaxed);
            result
        };
        let client = self.client.clone();
        let retry = move || {
            let client = client.clone();
            let message = message.clone();
            Box::pin(async move { client.append(message).await })
        };
        let acks = Arc::clone(&self.acks);
        in_flight.spawn(async move { acks.count(sent_at, first, retry).await });
    }
}

#[derive(Default)]
struct Acks {
    count: AtomicU64,
    latencies: Mutex<Vec<Duration>>,
    errors: AtomicU64,
}

impl Acks {
    fn latencies(&self) -> MutexGuard<'_, Vec<Duration>> {
        self.latencies.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts a message once it is stored. A failed message is retried until then, because its sender would
    /// still be waiting.
    async fn count<T, E, C>(
        &self,
        sent_at: Instant,
        first: impl Future<Output = Result<T, E>>,
        retry: impl Fn() -> C,
    ) -> Result<(), E>
    where
        C: Future<Output = Result<T, E>>,
    {
        let mut result = first.await;
        while let Err(error) = result {
            self.errors.fetch_add(1, Ordering::Relaxed);
            if sent_at.elapsed() > APPEND_TIMEOUT {
                return Err(error);
            }
            tokio::time::sleep(RETRY_DELAY).await;
            result = retry().await;
        }
        self.count.fetch_add(1, Ordering::Relaxed);
        self.latencies().push(sent_at.elapsed());
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn latency_of_a_rejected_message_includes_its_retries() {
        let acks = Acks::default();
        let sent_at = Instant::now();
        let attempts = AtomicU64::new(0);
        let stored_us = AtomicU64::new(0);
        let retry = || async {
            let now = u64::try_from(sent_at.elapsed().as_micros()).unwrap();
            stored_us.store(now, Ordering::Relaxed);
            let is_refused = attempts.fetch_add(1, Ordering::Relaxed) == 0;
            if is_refused { Err("again") } else { Ok(()) }
        };
        let counted = acks.count(sent_at, async { Err("refused") }, retry).await;
        assert_eq!(counted, Ok(()));
        let slowest = u64::try_from(acks.latencies()[0].as_micros()).unwrap();
        assert_eq!(acks.count.into_inner(), 1);
        assert_eq!(acks.errors.into_inner(), 2);
        let stored = stored_us.into_inner();
        assert!(stored > 0 && slowest >= stored, "{slowest} µs, {stored} µs");
    }
}
