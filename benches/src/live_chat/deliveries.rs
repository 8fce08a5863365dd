//! Follows each message from its scheduled time to its ack and its subscribers, and notices a delivery that
//! is repeated, out of order or wrong.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// Number of subscribers of a conversation.
pub const SUBSCRIBERS: usize = 2;

/// The 50-byte text of a message. It differs for each, so that a wrong delivery shows.
pub fn text(conversation: usize, seq: u64) -> String {
    format!("Has my parcel been sent yet? Order {conversation:07}-{seq:07}")
}

/// The state of all conversations. They are numbered from 0.
pub struct Deliveries(Mutex<State>);

struct State {
    conversations: Vec<Progress>,
    /// The conversations without a message in flight.
    idle: Vec<usize>,
    random: u64,
    outcome: Outcome,
    /// Why the system no longer serves the whole population.
    loss: Option<String>,
}

/// The sequence numbers that a conversation has reached.
#[derive(Clone)]
struct Progress {
    sent: u64,
    scheduled: Instant,
    acknowledged: u64,
    delivered: [u64; SUBSCRIBERS],
}

/// What happened since the previous [`Deliveries::take_outcome`].
#[derive(Default)]
pub(super) struct Outcome {
    /// From the scheduled time of each message until its last subscriber had it.
    pub(super) latencies: Vec<Duration>,
    /// The first thing that went wrong.
    pub(super) fault: Option<String>,
}

impl State {
    fn random_below(&mut self, limit: usize) -> Option<usize> {
        self.random = crate::cases::next_random(self.random);
        ((self.random >> 33) as usize).checked_rem(limit)
    }

    fn release_if_complete(&mut self, conversation: usize) {
        let progress = &self.conversations[conversation];
        if progress.acknowledged == progress.sent && progress.delivered == [progress.sent; SUBSCRIBERS] {
            self.idle.push(conversation);
        }
    }
}

impl Deliveries {
    /// Starts with conversations that each have `history` messages.
    pub fn new(conversations: usize, history: u64) -> Self {
        let progress = Progress {
            sent: history,
            scheduled: Instant::now(),
            acknowledged: history,
            delivered: [history; SUBSCRIBERS],
        };
        Self(Mutex::new(State {
            conversations: vec![progress; conversations],
            idle: (0..conversations).collect(),
            random: 0,
            outcome: Outcome::default(),
            loss: None,
        }))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Picks a random idle conversation for a message. Returns it with the message's sequence number.
    pub(super) fn start_message(&self, scheduled: Instant) -> Option<(usize, u64)> {
        let mut state = self.lock();
        let idle = state.idle.len();
        let index = state.random_below(idle)?;
        let conversation = state.idle.swap_remove(index);
        let progress = &mut state.conversations[conversation];
        progress.sent += 1;
        progress.scheduled = scheduled;
        Some((conversation, progress.sent))
    }

    /// Starts a message in every idle conversation. Returns each with the message's sequence number.
    pub(super) fn start_everywhere(&self) -> Vec<(usize, u64)> {
        let state = &mut *self.lock();
        let started = state.idle.drain(..).map(|conversation| {
            state.conversations[conversation].sent += 1;
            (conversation, state.conversations[conversation].sent)
        });
        started.collect()
    }

    /// Picks a random conversation. Returns it with the number of its acknowledged messages.
    pub(super) fn any(&self) -> Option<(usize, u64)> {
        let mut state = self.lock();
        let all = state.conversations.len();
        let conversation = state.random_below(all)?;
        Some((conversation, state.conversations[conversation].acknowledged))
    }

    /// The number of a conversation's acknowledged messages.
    pub fn acknowledged(&self, conversation: usize) -> u64 {
        self.lock().conversations[conversation].acknowledged
    }

    pub(super) fn acknowledge(&self, conversation: usize, seq: u64) {
        let mut state = self.lock();
        if seq != state.conversations[conversation].sent {
            state
                .loss
                .get_or_insert_with(|| "an ack has the wrong sequence number".to_owned());
            return;
        }
        state.conversations[conversation].acknowledged = seq;
        state.release_if_complete(conversation);
    }

    /// Records that a subscriber received a message.
    pub fn deliver(&self, conversation: usize, subscriber: usize, seq: u64, content: &str) {
        let is_intact = content == text(conversation, seq);
        let mut state = self.lock();
        let is_next = |progress: &&mut Progress| seq == progress.sent && seq > progress.delivered[subscriber];
        let Some(progress) = state.conversations.get_mut(conversation).filter(is_next) else {
            drop(state);
            return self.fail("a delivery was repeated or out of order".to_owned());
        };
        progress.delivered[subscriber] = seq;
        if progress.delivered == [seq; SUBSCRIBERS] {
            let latency = progress.scheduled.elapsed();
            state.outcome.latencies.push(latency);
        }
        if !is_intact {
            state
                .outcome
                .fault
                .get_or_insert_with(|| "a delivery has the wrong text".to_owned());
        }
        state.release_if_complete(conversation);
    }

    /// Fails the current rate.
    pub(super) fn fail(&self, cause: String) {
        self.lock().outcome.fault.get_or_insert(cause);
    }

    /// Records that a conversation or a subscriber is out of use. This fails the current rate and ends the
    /// measurement, because later rates would have a smaller load.
    pub fn lose(&self, cause: String) {
        self.lock().loss.get_or_insert(cause);
    }

    pub(super) fn loss(&self) -> Option<String> {
        self.lock().loss.clone()
    }

    /// Number of messages that lack their ack or a delivery.
    pub(super) fn in_flight(&self) -> usize {
        let state = self.lock();
        state.conversations.len() - state.idle.len()
    }

    pub(super) fn take_outcome(&self) -> Outcome {
        std::mem::take(&mut self.lock().outcome)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_one_in_flight() -> Deliveries {
        let deliveries = Deliveries::new(1, 3);
        assert_eq!(deliveries.start_message(Instant::now()), Some((0, 4)));
        deliveries
    }

    #[test]
    fn conversation_is_busy_until_the_ack_and_both_deliveries() {
        let deliveries = with_one_in_flight();
        deliveries.deliver(0, 0, 4, &text(0, 4));
        deliveries.acknowledge(0, 4);
        assert_eq!(deliveries.start_message(Instant::now()), None);
        assert!(deliveries.take_outcome().latencies.is_empty());
        deliveries.deliver(0, 1, 4, &text(0, 4));
        let outcome = deliveries.take_outcome();
        assert_eq!((outcome.latencies.len(), outcome.fault), (1, None));
        assert_eq!(deliveries.start_message(Instant::now()), Some((0, 5)));
    }

    #[test]
    fn repeated_unsent_and_altered_deliveries_are_faults() {
        for (conversation, subscriber, seq, content) in [
            (0, 0, 4, text(0, 4)),
            (0, 1, 3, text(0, 3)),
            (0, 1, 5, text(0, 5)),
            (1, 1, 4, text(1, 4)),
            (0, 1, 4, text(1, 4)),
        ] {
            let deliveries = with_one_in_flight();
            deliveries.deliver(0, 0, 4, &text(0, 4));
            deliveries.deliver(conversation, subscriber, seq, &content);
            assert!(deliveries.take_outcome().fault.is_some(), "{content}");
        }
    }

    #[test]
    fn gap_in_the_counter_is_a_loss() {
        let deliveries = with_one_in_flight();
        deliveries.acknowledge(0, 5);
        assert!(deliveries.loss().is_some());
    }

    #[test]
    fn text_has_fifty_bytes() {
        assert_eq!(text(99_999, 100).len(), 50);
    }
}
