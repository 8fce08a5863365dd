//! The subscriptions of one feed that need attention. An entry is a hint to read the state, or the one message
//! that such a read would find.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use tokio::sync::Notify;

use super::live::LiveMessage;
use super::notice::{EncryptedDraft, Notice, WantedNotices};
use super::sizes::row_bytes;

/// Number of typing notices and read markers buffered for a slow feed before it misses some.
const NOTICES_MAX: usize = 256;
/// Bytes of drafts buffered for a slow feed before it misses some.
const DRAFT_BYTES_MAX: usize = 1 << 20;
/// Checks per round. A new policy makes all subscriptions of a tenant check, which must not delay messages.
const CHECKS_MAX: usize = 32;

/// Bytes of live messages buffered for a feed. Beyond that, its subscriptions read, which costs far more.
const LIVE_BYTES_MAX: usize = 512 << 10;

/// What a subscription needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Due {
    /// Its conversation may have changed.
    Read,
    /// Its conversation has a new message, and no other change since its last read.
    Live(Arc<LiveMessage>),
    /// One of its keys or rules may have changed.
    Check,
}

/// A feed's queue, in which a subscription has at most one read.
#[derive(Default)]
pub(super) struct Inbox {
    queues: Mutex<Queues>,
    filled: Notify,
}

#[derive(Default)]
struct Queues {
    reads: VecDeque<Arc<Signal>>,
    live: Vec<(Arc<Signal>, Arc<LiveMessage>)>,
    live_bytes: usize,
    checks: VecDeque<u64>,
    notices: VecDeque<(Arc<Signal>, Notice)>,
    /// The newest draft of each subscription.
    drafts: BTreeMap<u64, (Arc<Signal>, Arc<EncryptedDraft>)>,
    draft_bytes: usize,
}

impl Queues {
    fn add_draft(&mut self, signal: &Arc<Signal>, draft: &Arc<EncryptedDraft>) {
        let queued = self.drafts.get(&signal.id).map(|(_, queued)| queued);
        let bytes = self.draft_bytes + draft.bytes() - queued.map_or(0, |it| it.bytes());
        if bytes <= DRAFT_BYTES_MAX && !queued.is_some_and(|it| it.supersedes(draft)) {
            self.draft_bytes = bytes;
            self.drafts
                .insert(signal.id, (Arc::clone(signal), Arc::clone(draft)));
        }
    }
}

/// How others reach one subscription.
pub(super) struct Signal {
    /// The subscription's id in its feed.
    pub(super) id: u64,
    /// Weak, because the inbox holds signals.
    inbox: Weak<Inbox>,
    wanted: WantedNotices,
    is_queued: AtomicBool,
    /// Whether a fence or a change of rules may concern the conversation.
    is_suspect: AtomicBool,
    /// Whether it has left the hub, where the screen would find it.
    is_unlisted: AtomicBool,
}

impl Inbox {
    fn lock(&self) -> MutexGuard<'_, Queues> {
        self.queues.lock().unwrap_or_else(PoisonError::into_inner)
    }

    #[cfg(test)]
    pub(super) fn signal(self: &Arc<Self>, id: u64) -> Arc<Signal> {
        self.signal_for(id, WantedNotices::default())
    }

    pub(super) fn signal_for(self: &Arc<Self>, id: u64, wanted: WantedNotices) -> Arc<Signal> {
        Arc::new(Signal {
            id,
            wanted,
            inbox: Arc::downgrade(self),
            is_queued: AtomicBool::new(false),
            is_suspect: AtomicBool::new(false),
            is_unlisted: AtomicBool::new(false),
        })
    }

    /// Takes all live messages, some checks and up to `reads_max` reads, at most one of each
    /// subscription. A later change queues the subscription again.
    pub(super) fn take(&self, reads_max: usize) -> Vec<(u64, Due)> {
        let Queues {
            reads,
            live,
            live_bytes,
            checks,
            ..
        } = &mut *self.lock();
        let checks = checks.drain(..CHECKS_MAX.min(checks.len()));
        let mut due = Vec::from_iter(checks.map(|id| (id, Due::Check)));
        // A queued read may be for a redaction of the message, or for the reader's removal.
        let is_current = |signal: &Signal| {
            !signal.is_queued.load(Ordering::SeqCst) && !signal.is_unlisted.load(Ordering::SeqCst)
        };
        *live_bytes = 0;
        let live = live.drain(..).filter(|(signal, _)| is_current(signal));
        due.extend(live.map(|(signal, message)| (signal.id, Due::Live(message))));
        let mut ids = BTreeSet::new();
        for signal in reads.drain(..reads_max.min(reads.len())) {
            signal.is_queued.store(false, Ordering::SeqCst);
            // An ended subscription may share its id with a new one.
            due.extend(ids.insert(signal.id).then_some((signal.id, Due::Read)));
        }
        due
    }

    /// Takes all notices.
    pub(super) fn take_notices(&self) -> Vec<(u64, Notice)> {
        let queues = &mut *self.lock();
        queues.draft_bytes = 0;
        let drafts = std::mem::take(&mut queues.drafts).into_values();
        let drafts = drafts.map(|(signal, draft)| (signal, Notice::Draft(draft)));
        // The id of an ended subscription may belong to another conversation by now.
        let current = queues
            .notices
            .drain(..)
            .chain(drafts)
            .filter(|(signal, _)| !signal.is_unlisted.load(Ordering::SeqCst));
        current.map(|(signal, notice)| (signal.id, notice)).collect()
    }

    /// Waits until there is an entry. Cancel-safe.
    pub(super) async fn filled(&self) {
        while self.is_empty() {
            self.filled.notified().await;
        }
    }

    fn is_empty(&self) -> bool {
        let queues = self.lock();
        queues.reads.is_empty()
            && queues.live.is_empty()
            && queues.checks.is_empty()
            && queues.notices.is_empty()
            && queues.drafts.is_empty()
    }
}

impl Signal {
    /// Queues a read, unless one is queued.
    pub(super) fn wake(self: &Arc<Self>) {
        if !self.is_queued.swap(true, Ordering::SeqCst)
            && let Some(inbox) = self.inbox.upgrade()
        {
            inbox.lock().reads.push_back(Arc::clone(self));
            inbox.filled.notify_one();
        }
    }

    /// Queues a new message, or else a read.
    pub(super) fn offer(self: &Arc<Self>, message: &Arc<LiveMessage>) {
        let Some(inbox) = self.inbox.upgrade() else { return };
        let mut queues = inbox.lock();
        let bytes = queues.live_bytes + row_bytes(&message.row);
        if bytes > LIVE_BYTES_MAX {
            drop(queues);
            return self.wake();
        }
        queues.live_bytes = bytes;
        queues.live.push((Arc::clone(self), Arc::clone(message)));
        inbox.filled.notify_one();
    }

    /// Queues a notice, if the subscription wants that kind.
    pub(super) fn notify(self: &Arc<Self>, notice: &Notice) {
        let Some(inbox) = self.inbox.upgrade().filter(|_| self.wanted.includes(notice)) else {
            return;
        };
        let mut queues = inbox.lock();
        if let Notice::Draft(draft) = notice {
            queues.add_draft(self, draft);
        } else {
            if queues.notices.len() == NOTICES_MAX {
                queues.notices.pop_front();
            }
            queues.notices.push_back((Arc::clone(self), notice.clone()));
        }
        inbox.filled.notify_one();
    }

    /// Makes the subscription check its keys and rules.
    pub(super) fn suspect(&self) {
        if !self.is_suspect.swap(true, Ordering::SeqCst)
            && let Some(inbox) = self.inbox.upgrade()
        {
            inbox.lock().checks.push_back(self.id);
            inbox.filled.notify_one();
        }
    }

    /// Makes the next check of the subscription a full one, without queueing it.
    pub(super) fn recheck(&self) {
        self.is_suspect.store(true, Ordering::SeqCst);
    }

    pub(super) fn unlist(&self) {
        self.is_unlisted.store(true, Ordering::SeqCst);
    }

    /// Returns whether a check was requested since the last call. Always true once the screen cannot request
    /// one, because events may still be in transit.
    pub(super) fn take_suspicion(&self) -> bool {
        self.is_suspect.swap(false, Ordering::SeqCst) || self.is_unlisted.load(Ordering::SeqCst)
    }
}

#[cfg(test)]
mod tests {
    use eunoe_core::data::{MessageRow, RevisionState};
    use eunoe_raft::Moment;
    use eunoe_types::{MessageId, Seq, TimeMs};
    use tokio::time::Instant;

    use super::super::notice::TypingNotice;
    use super::super::notice::tests::draft;
    use super::super::sizes::FRAME_BYTES;
    use super::*;

    fn message() -> Arc<LiveMessage> {
        let row = MessageRow {
            id: MessageId([1; 16]),
            time: TimeMs(1),
            participant: 0,
            purpose: 0,
            sections: Vec::new(),
            attachments: Vec::new(),
            revision_state: RevisionState::Original,
            parent: None,
        };
        Arc::new(LiveMessage::new(Seq(1), row, Moment::default(), Instant::now()))
    }

    #[test]
    fn any_other_change_replaces_a_waiting_message_with_a_read() {
        let inbox = Arc::new(Inbox::default());
        let message = message();
        let [changed, ended, quiet] = [1, 2, 3].map(|id| inbox.signal(id));
        [&changed, &ended, &quiet]
            .into_iter()
            .for_each(|signal| signal.offer(&message));
        changed.wake();
        ended.unlist();
        assert_eq!(inbox.take(8), [(3, Due::Live(message)), (1, Due::Read)]);
    }

    #[test]
    fn slow_feed_reads_instead_of_buffering_messages() {
        let inbox = Arc::new(Inbox::default());
        let buffered = LIVE_BYTES_MAX / row_bytes(&message().row);
        for _ in 0..2 {
            (0..=buffered as u64).for_each(|id| inbox.signal(id).offer(&message()));
            assert_eq!(inbox.take(8)[buffered..], [(buffered as u64, Due::Read)]);
        }
    }

    #[test]
    fn subscription_is_queued_once_until_it_is_taken() {
        let inbox = Arc::new(Inbox::default());
        let one = inbox.signal(1);
        let two = inbox.signal(2);
        [&one, &two, &one, &inbox.signal(2)]
            .into_iter()
            .for_each(Signal::wake);
        assert_eq!(inbox.take(8), [(1, Due::Read), (2, Due::Read)]);
        one.wake();
        assert_eq!(inbox.take(8), [(1, Due::Read)]);
    }

    #[test]
    fn backlog_of_checks_does_not_delay_a_read() {
        let inbox = Arc::new(Inbox::default());
        (0..1_000).for_each(|id| inbox.signal(id).suspect());
        inbox.signal(999).wake();
        assert_eq!(inbox.take(8)[CHECKS_MAX..], [(999, Due::Read)]);
    }

    #[test]
    fn slow_feed_keeps_the_newest_typing_notices() {
        let inbox = Arc::new(Inbox::default());
        let active = true;
        let notice = |participant| Notice::Typing(TypingNotice { participant, active });
        (0..300).for_each(|participant| inbox.signal(1).notify(&notice(participant)));
        let kept = inbox.take_notices();
        assert_eq!(kept.len(), NOTICES_MAX);
        assert_eq!(kept.last(), Some(&(1, notice(299))));
    }

    const DRAFTS: WantedNotices = WantedNotices {
        drafts: true,
        read_markers: false,
    };

    #[test]
    fn only_the_newest_draft_waits_for_a_subscription_that_wants_drafts() {
        let inbox = Arc::new(Inbox::default());
        for signal in [inbox.signal_for(1, DRAFTS), inbox.signal(2)] {
            [1, 3, 2]
                .into_iter()
                .for_each(|number| signal.notify(&draft(number)));
        }
        assert_eq!(inbox.take_notices(), [(1, draft(3))]);
    }

    #[test]
    fn slow_feed_buffers_a_limited_size_of_drafts() {
        let inbox = Arc::new(Inbox::default());
        for _ in 0..2 {
            (0..1_000).for_each(|id| inbox.signal_for(id, DRAFTS).notify(&draft(1)));
            assert_eq!(
                inbox.take_notices().len(),
                DRAFT_BYTES_MAX / (4_096 + FRAME_BYTES)
            );
        }
    }
}
