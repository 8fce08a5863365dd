//! Follows each message to the inbox of its conversation's agent, and notices a watcher that lags.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use super::deliveries::text;

/// The agents. Each has an equal part of the conversations, and watches their inbox.
pub const AGENTS: usize = 20;
/// A rate fails if an inbox shows a message later than this after its scheduled time.
const LAG_MAX: Duration = Duration::from_secs(1);

/// Returns the number of a conversation's agent.
pub fn agent_of(conversation: usize) -> usize {
    conversation % AGENTS
}

/// Whether the agent writes a message. They answer each of the visitor's.
pub fn is_answer(seq: u64) -> bool {
    seq.is_multiple_of(2)
}

/// What an inbox shows of a conversation.
pub struct Shown<'a> {
    /// The agent whose inbox it is.
    pub agent: usize,
    /// The conversation's number.
    pub conversation: usize,
    /// The number of its last message.
    pub head: u64,
    /// That message's text.
    pub preview: &'a str,
    /// The number of messages that the agent has not answered.
    pub unread: u32,
}

/// The messages of one conversation that its inbox does not show yet.
#[derive(Clone, Copy)]
struct Unshown {
    oldest: Instant,
    newest: Instant,
    head: u64,
}

#[derive(Default)]
struct State {
    conversations: Vec<Option<Unshown>>,
    behind: usize,
    lag: Duration,
    is_wrong: bool,
}

/// The inboxes of all agents.
pub struct Inboxes(Mutex<State>);

impl Inboxes {
    /// Starts with conversations whose messages are all shown.
    pub fn new(conversations: usize) -> Self {
        Self(Mutex::new(State {
            conversations: vec![None; conversations],
            ..State::default()
        }))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn expect(&self, conversation: usize, head: u64, scheduled: Instant) {
        let state = &mut *self.lock();
        let unshown = &mut state.conversations[conversation];
        state.behind += usize::from(unshown.is_none());
        *unshown = Some(Unshown {
            oldest: unshown.map_or(scheduled, |it| it.oldest),
            newest: scheduled,
            head,
        });
    }

    /// Records what a watcher received.
    pub fn show(&self, shown: &Shown<'_>) {
        let is_right = shown.agent == agent_of(shown.conversation)
            && shown.preview == text(shown.conversation, shown.head)
            && shown.unread == u32::from(!is_answer(shown.head));
        let state = &mut *self.lock();
        state.is_wrong |= !is_right;
        let Some(unshown) = state.conversations[shown.conversation] else {
            return;
        };
        state.lag = state.lag.max(unshown.oldest.elapsed());
        let has_more = shown.head < unshown.head;
        state.conversations[shown.conversation] = has_more.then_some(Unshown {
            oldest: unshown.newest,
            ..unshown
        });
        state.behind -= usize::from(!has_more);
    }

    /// Records that an agent lists their inbox again, which takes the place of all that their watch has not shown.
    pub fn reload(&self, agent: usize) {
        let state = &mut *self.lock();
        let own = state.conversations.iter_mut().skip(agent).step_by(AGENTS);
        for unshown in own.filter_map(Option::take) {
            state.lag = state.lag.max(unshown.oldest.elapsed());
            state.behind -= 1;
        }
    }

    /// The number of conversations with a message that is not shown yet.
    pub(super) fn behind(&self) -> usize {
        self.lock().behind
    }

    /// Returns the longest lag since the previous call, and why that fails the rate.
    pub(super) fn take_outcome(&self) -> (Duration, Option<String>) {
        let mut state = self.lock();
        let lag = std::mem::take(&mut state.lag);
        let fault = match std::mem::take(&mut state.is_wrong) {
            true => Some("an inbox has a wrong entry".to_owned()),
            false => (lag > LAG_MAX).then(|| format!("a watcher lagged by {} ms", lag.as_millis())),
        };
        (lag, fault)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn show(inboxes: &Inboxes, agent: usize, head: u64, unread: u32) {
        inboxes.show(&Shown {
            agent,
            conversation: 21,
            head,
            preview: &text(21, head),
            unread,
        });
    }

    #[test]
    fn a_message_that_is_shown_late_fails_the_rate_although_a_later_one_replaced_it() {
        let inboxes = Inboxes::new(22);
        inboxes.expect(21, 2, Instant::now().checked_sub(2 * LAG_MAX).unwrap());
        inboxes.expect(21, 3, Instant::now());
        show(&inboxes, 1, 3, 1);
        assert_eq!(inboxes.behind(), 0);
        assert!(inboxes.take_outcome().1.unwrap().contains("lagged"));
        assert_eq!(inboxes.take_outcome().1, None);
    }

    #[test]
    fn an_older_entry_leaves_the_conversation_behind() {
        let inboxes = Inboxes::new(22);
        inboxes.expect(21, 2, Instant::now());
        inboxes.expect(21, 3, Instant::now());
        show(&inboxes, 1, 2, 0);
        assert_eq!(inboxes.behind(), 1);
    }

    #[test]
    fn a_reload_ends_one_agents_backlog_and_keeps_its_lag() {
        let inboxes = Inboxes::new(22);
        inboxes.expect(21, 2, Instant::now().checked_sub(2 * LAG_MAX).unwrap());
        inboxes.expect(20, 2, Instant::now());
        inboxes.reload(1);
        assert_eq!(inboxes.behind(), 1);
        assert!(inboxes.take_outcome().1.unwrap().contains("lagged"));
    }

    #[test]
    fn another_agents_conversation_and_a_wrong_count_are_faults() {
        for (agent, unread) in [(2, 0), (1, 1)] {
            let inboxes = Inboxes::new(22);
            show(&inboxes, agent, 2, unread);
            assert!(inboxes.take_outcome().1.unwrap().contains("wrong"));
        }
    }
}
