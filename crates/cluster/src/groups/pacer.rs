//! Admission control for uploads. While the cluster is busy with messages, a node stores one chunk at a time
//! over all groups and pauses after each, so that most messages find the disks and processors free.

use std::time::Duration;

use tokio::sync::{Mutex, MutexGuard};
use tokio::time::{Instant, sleep_until, timeout};

use super::traffic::Traffic;

/// The pause after a chunk, as a multiple of the time that the chunk took. A node's turns thus take an eighth
/// of the time, and those of three nodes three eighths. The rest also has to cover the work outside a turn:
/// receiving the chunk, applying it on the followers, and compaction.
const PAUSE_FACTOR: u32 = 7;
/// The longest wait for a turn, after which a chunk proceeds without one. An SDK allows 10 seconds for the
/// response after it has sent its last chunk, and about eight chunks are then still in buffers.
const WAIT_MAX: Duration = Duration::from_millis(750);

/// Hands out turns in the order of arrival. An upload asks for one at a time, so uploads alternate.
pub struct Pacer {
    traffic: Traffic,
    /// The earliest start of the next turn. Locked during a turn and the pause before it.
    next: Mutex<Instant>,
}

/// The right to store one chunk. Dropping it starts the pause.
pub struct Turn<'a> {
    next: MutexGuard<'a, Instant>,
    started: Instant,
}

impl Pacer {
    pub(super) fn new(traffic: Traffic) -> Self {
        Self {
            traffic,
            next: Mutex::new(Instant::now()),
        }
    }

    /// Waits until a chunk may be stored. Hold the result until the chunk is durable. It is `None` if the
    /// cluster is not busy or the chunk has waited for [`WAIT_MAX`].
    pub async fn admit(&self) -> Option<Turn<'_>> {
        if !self.traffic.is_busy() {
            return None;
        }
        timeout(WAIT_MAX, self.turn()).await.ok().flatten()
    }

    async fn turn(&self) -> Option<Turn<'_>> {
        let next = self.next.lock().await;
        if !self.traffic.is_busy() {
            return None;
        }
        if *next > Instant::now() {
            sleep_until(*next).await;
        }
        let started = Instant::now();
        Some(Turn { next, started })
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        // A chunk that waited for an election is no measure of the load, so the pause is capped.
        let pause = self.started.elapsed().saturating_mul(PAUSE_FACTOR);
        *self.next = Instant::now() + pause.min(WAIT_MAX);
    }
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;
    use tokio::time::sleep;

    use super::super::traffic::tests::repeat;
    use super::*;

    /// How long a chunk takes.
    const CHUNK: Duration = Duration::from_millis(10);
    /// How long uploads run: 800 chunks at full speed.
    const RUN: Duration = Duration::from_secs(8);

    /// Returns a pacer in a cluster that has been receiving a message every `interval_ms` for two seconds.
    async fn pacer(messages: u32, interval_ms: u64) -> Pacer {
        let traffic = Traffic::default();
        tokio::spawn(repeat(traffic.clone(), messages, interval_ms));
        sleep(Duration::from_secs(2)).await;
        Pacer::new(traffic)
    }

    /// Uploads for [`RUN`], and returns how long each chunk waited.
    async fn upload(pacer: &Pacer) -> Vec<Duration> {
        let started = Instant::now();
        let mut waits = Vec::new();
        while started.elapsed() < RUN {
            let asked = Instant::now();
            let _turn = pacer.admit().await;
            waits.push(asked.elapsed());
            sleep(CHUNK).await;
        }
        waits
    }

    async fn uploads(pacer: &Pacer, count: usize) -> Vec<Vec<Duration>> {
        join_all((0..count).map(|_| upload(pacer))).await
    }

    #[tokio::test(start_paused = true)]
    async fn uploads_never_wait_without_messages_or_for_a_trickle() {
        for messages in [0, 1_000] {
            let pacer = pacer(messages, 200).await;
            let waits = uploads(&pacer, 4).await.concat();
            assert!(waits.len() > 2_000 && waits.iter().all(Duration::is_zero));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn uploads_share_an_eighth_of_the_time_equally_under_load() {
        let pacer = pacer(1_000, 25).await;
        for waits in uploads(&pacer, 4).await {
            assert!((24..=27).contains(&waits.len()), "{} chunks", waits.len());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_wait_is_bounded_with_many_uploads() {
        let pacer = pacer(1_000, 25).await;
        let waits = uploads(&pacer, 128).await.concat();
        assert!(waits.iter().all(|wait| *wait < WAIT_MAX + CHUNK));
    }

    #[tokio::test(start_paused = true)]
    async fn a_stuck_chunk_blocks_no_other_and_causes_no_long_pause() {
        let pacer = pacer(1_000, 25).await;
        let stuck = pacer.admit().await;
        assert!(stuck.is_some());
        assert!(pacer.admit().await.is_none());
        sleep(RUN).await;
        drop(stuck);
        sleep(CHUNK).await;
        assert!(pacer.admit().await.is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn full_speed_returns_when_the_messages_end() {
        let pacer = pacer(160, 25).await;
        for waits in uploads(&pacer, 4).await {
            assert!(waits[1] > CHUNK);
            assert!(waits[20..].iter().all(Duration::is_zero));
        }
    }
}
