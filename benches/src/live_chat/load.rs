//! Runs the load at one rate. The loop is open: a message is sent when it is due, however slow the system is.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use eunoe_harness::processes::{total_cpu, total_memory_bytes};
use tokio::task::JoinSet;

use super::deliveries::Deliveries;
use super::inboxes::Inboxes;
use crate::cases::PAGE;
use crate::cluster::NODES;
use crate::measure::{ms, percentile};
use crate::{Failure, own_cpu};

/// A rate passes if the 99th percentile from send to delivery is below this.
pub const P99_MS_MAX: f64 = 50.0;
/// Messages for each page read and each new conversation.
const MESSAGES_PER_PAGE: usize = 20;
/// A delivery that has not arrived this long after the last send is missing.
const DRAIN_TIMEOUT: Duration = Duration::from_mins(1);
/// The messages in flight while each conversation gets one.
const SWEEP_CONCURRENCY: usize = 64;

/// When messages are sent.
#[derive(Clone, Copy)]
pub enum Pace {
    /// At this rate, however slowly the system answers.
    Fixed(f64),
    /// At this rate, but a message is skipped while that many lack their ack or a delivery.
    Limited(f64, usize),
}

impl From<f64> for Pace {
    fn from(rate: f64) -> Self {
        Self::Fixed(rate)
    }
}

/// The calls of the load. The system's subscribers report to [`Deliveries`].
pub trait Chat: Send + Sync + 'static {
    /// Appends the message that should get `seq`. Returns the sequence number that the system gave it.
    fn send(&self, conversation: usize, seq: u64) -> impl Future<Output = Result<u64, Failure>> + Send;
    /// Reads the newest page. Returns the number of its readable messages.
    fn page(&self, conversation: usize) -> impl Future<Output = Result<usize, Failure>> + Send;
    /// Creates a conversation with a new person.
    fn create(&self) -> impl Future<Output = Result<(), Failure>> + Send;
}

/// The figures of one rate.
#[derive(Clone, Default)]
pub struct Step {
    /// Messages per second: those that were due, or with a limited pace those that were delivered.
    pub rate: f64,
    /// The time from the last send until everything was finished.
    pub drain: Duration,
    /// Messages that reached both subscribers.
    pub delivered: usize,
    /// The median from the scheduled send time to the later delivery.
    pub p50_ms: f64,
    /// The 99th percentile of that time.
    pub p99_ms: f64,
    /// The median time to read a page.
    pub page_p50_ms: f64,
    /// The median time to start a new person's conversation.
    pub new_chat_p50_ms: f64,
    /// The longest time until an agent's inbox showed a message, if agents watch.
    pub inbox_lag_ms: Option<f64>,
    /// CPU time of all nodes per message. It includes pages, new conversations and idle subscribers.
    pub server_cpu_us: f64,
    /// CPU time of the senders and subscribers per message.
    pub client_cpu_us: f64,
    /// The average memory of a node.
    pub memory_mb: f64,
    /// The part of it that is Eunoe's block cache.
    pub block_cache_mb: f64,
    /// Whether sending stopped early, because too many calls were unfinished.
    pub is_overloaded: bool,
    /// The first call or delivery that failed.
    pub fault: Option<String>,
}

impl Step {
    /// Whether the system sustained the rate.
    pub fn passes(&self) -> bool {
        self.fault.is_none() && !self.is_overloaded && self.delivered > 0 && self.p99_ms < P99_MS_MAX
    }
}

/// A system whose conversations and subscribers are ready.
pub struct Load<C> {
    /// Its client.
    pub chat: Arc<C>,
    /// Where its subscribers report.
    pub deliveries: Arc<Deliveries>,
    /// Where its agents report, if it has any.
    pub inboxes: Option<Arc<Inboxes>>,
    /// Its servers.
    pub pids: Vec<u32>,
}

impl<C: Chat> Load<C> {
    /// Runs one rate and waits for its deliveries. Fails if an earlier rate lost part of the population.
    pub async fn run(&self, pace: impl Into<Pace>, length: Duration) -> Result<Step, Failure> {
        let pace = pace.into();
        if let Some(loss) = self.deliveries.loss() {
            return Err(loss.into());
        }
        let before = total_cpu(&self.pids)?;
        let client_before = own_cpu();
        let mut calls = JoinSet::new();
        let pages = Arc::default();
        let new_chats = Arc::default();
        let started = Instant::now();
        let is_overloaded = !self
            .send_all(pace, length, &mut calls, &pages, &new_chats)
            .await?;
        let sending = started.elapsed();
        self.drain(&mut calls).await?;
        let whole = started.elapsed();
        let server = total_cpu(&self.pids)?.saturating_sub(before);
        let client = own_cpu().saturating_sub(client_before);
        let mut outcome = self.deliveries.take_outcome();
        outcome.latencies.sort_unstable();
        let delivered = outcome.latencies.len();
        let each_us = |cpu: Duration| cpu.as_secs_f64() * 1e6 / delivered.max(1) as f64;
        let (lag, inbox_fault) = self.inboxes.as_ref().map(|it| it.take_outcome()).unzip();
        Ok(Step {
            rate: match pace {
                Pace::Fixed(rate) => rate,
                Pace::Limited(..) => delivered as f64 / whole.as_secs_f64(),
            },
            drain: whole.saturating_sub(sending),
            inbox_lag_ms: lag.map(ms),
            delivered,
            p50_ms: ms(percentile(&outcome.latencies, 50)),
            p99_ms: ms(percentile(&outcome.latencies, 99)),
            page_p50_ms: pages.median_ms(),
            new_chat_p50_ms: new_chats.median_ms(),
            server_cpu_us: each_us(server),
            client_cpu_us: each_us(client),
            memory_mb: total_memory_bytes(&self.pids)? as f64 / 1e6 / NODES as f64,
            block_cache_mb: 0.0,
            is_overloaded,
            fault: self.deliveries.loss().or(outcome.fault).or(inbox_fault.flatten()),
        })
    }

    /// Sends a message to every conversation, without measuring. Each is then an ongoing chat for the nodes' caches.
    pub async fn sweep(&self) -> Result<(), Failure> {
        let mut calls = JoinSet::new();
        for (conversation, seq) in self.deliveries.start_everywhere() {
            if calls.len() == SWEEP_CONCURRENCY {
                calls.join_next().await.transpose()?;
            }
            self.send(&mut calls, conversation, seq, Instant::now());
        }
        self.drain(&mut calls).await?;
        self.deliveries.take_outcome();
        self.inboxes.as_ref().map(|it| it.take_outcome());
        self.deliveries.loss().map_or(Ok(()), |loss| Err(loss.into()))
    }

    fn send(&self, calls: &mut JoinSet<()>, conversation: usize, seq: u64, scheduled: Instant) {
        if let Some(inboxes) = &self.inboxes {
            inboxes.expect(conversation, seq, scheduled);
        }
        calls.spawn(send(self.shared(), conversation, seq));
    }

    fn shared(&self) -> Shared<C> {
        (Arc::clone(&self.chat), Arc::clone(&self.deliveries))
    }

    /// The messages that lack their ack, a delivery or their place in an inbox.
    fn unfinished(&self) -> usize {
        let unshown = self.inboxes.as_ref().map_or(0, |it| it.behind());
        self.deliveries.in_flight().max(unshown)
    }

    /// Starts each call when it is due. Returns false if it gave up.
    async fn send_all(
        &self,
        pace: Pace,
        length: Duration,
        calls: &mut JoinSet<()>,
        pages: &Arc<Times>,
        new_chats: &Arc<Times>,
    ) -> Result<bool, Failure> {
        let (Pace::Fixed(rate) | Pace::Limited(rate, _)) = pace;
        let messages = (rate * length.as_secs_f64()).ceil() as usize;
        // With such a backlog, over 1% of the messages are late. More would only prolong the recovery.
        let backlog_max = (rate as usize).max(messages / 50);
        let started = Instant::now();
        let mut sent = 0;
        for number in 0..messages {
            let scheduled = started + Duration::from_secs_f64(number as f64 / rate);
            if scheduled > Instant::now() {
                tokio::time::sleep_until(scheduled).await;
            }
            while let Some(done) = calls.try_join_next() {
                done?;
            }
            let backlog = calls.len().max(self.deliveries.in_flight());
            match pace {
                Pace::Fixed(_) if backlog > backlog_max => return Ok(false),
                Pace::Limited(_, callers) if backlog >= callers => continue,
                Pace::Fixed(_) | Pace::Limited(..) => sent += 1,
            }
            let Some((conversation, seq)) = self.deliveries.start_message(scheduled) else {
                return Ok(false);
            };
            self.send(calls, conversation, seq, scheduled);
            if sent % MESSAGES_PER_PAGE == 1 {
                calls.spawn(Arc::clone(pages).add(page(self.shared())));
            } else if sent % MESSAGES_PER_PAGE == MESSAGES_PER_PAGE / 2 {
                calls.spawn(Arc::clone(new_chats).add(create(self.shared())));
            }
        }
        Ok(true)
    }

    async fn drain(&self, calls: &mut JoinSet<()>) -> Result<(), Failure> {
        let started = Instant::now();
        while (!calls.is_empty() || self.unfinished() > 0) && self.deliveries.loss().is_none() {
            if started.elapsed() > DRAIN_TIMEOUT {
                let messages = self.unfinished();
                let calls = calls.len();
                self.deliveries
                    .lose(format!("{messages} messages and {calls} calls never completed"));
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
            while let Some(done) = calls.try_join_next() {
                done?;
            }
        }
        Ok(())
    }
}

/// The durations of one kind of call.
#[derive(Default)]
struct Times(Mutex<Vec<Duration>>);

impl Times {
    async fn add(self: Arc<Self>, call: impl Future<Output = ()>) {
        let started = Instant::now();
        call.await;
        self.lock().push(started.elapsed());
    }

    fn median_ms(&self) -> f64 {
        let mut times = self.lock();
        times.sort_unstable();
        ms(percentile(&times, 50))
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Duration>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

type Shared<C> = (Arc<C>, Arc<Deliveries>);

async fn send((chat, deliveries): Shared<impl Chat>, conversation: usize, seq: u64) {
    match chat.send(conversation, seq).await {
        Ok(seq) => deliveries.acknowledge(conversation, seq),
        Err(error) => deliveries.lose(format!("an append failed: {error}")),
    }
}

async fn page((chat, deliveries): Shared<impl Chat>) {
    let Some((conversation, stored)) = deliveries.any() else {
        return;
    };
    match chat.page(conversation).await {
        Ok(read) if read as u64 >= stored.min(PAGE.unsigned_abs().into()) => {}
        Ok(_) => deliveries.fail("a page lacks messages".to_owned()),
        Err(error) => deliveries.fail(format!("a page failed: {error}")),
    }
}

async fn create((chat, deliveries): Shared<impl Chat>) {
    if let Err(error) = chat.create().await {
        deliveries.fail(format!("a new conversation failed: {error}"));
    }
}
