//! Notifies the waiting tails on this node that a conversation changed. Notifications are only hints: a tail
//! reads the state itself.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use eunoe_core::Effect;
use eunoe_raft::watch;
use eunoe_types::{ConversationId, GroupId};
use tokio::sync::broadcast;

use eunoe_raft::StateObserver;

/// Number of typing notices buffered for a slow tail before it misses some.
const TYPING_BUFFER: usize = 16;

/// A typing notice. It carries a participant's number, never a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TypingNotice {
    /// Number of the participant.
    pub participant: u32,
    /// Whether the participant is typing or has stopped.
    pub active: bool,
}

struct Channels {
    changed: watch::Sender<()>,
    typing: broadcast::Sender<TypingNotice>,
    listeners: usize,
}

/// Notification hub for the tails on this node.
#[derive(Default)]
pub struct Hub {
    conversations: Mutex<HashMap<ConversationId, Channels>>,
    /// Counts changes to the set of usable keys.
    keys: watch::Sender<u64>,
}

/// One tail's subscription.
pub(crate) struct Listener {
    hub: Arc<Hub>,
    id: ConversationId,
    /// Signals that the conversation may have changed.
    pub(crate) changed: watch::Receiver<()>,
    /// Typing notices.
    pub(crate) typing: broadcast::Receiver<TypingNotice>,
}

impl Drop for Listener {
    fn drop(&mut self) {
        let mut conversations = self.hub.lock();
        if let Some(channels) = conversations.get_mut(&self.id) {
            channels.listeners -= 1;
            if channels.listeners == 0 {
                conversations.remove(&self.id);
            }
        }
    }
}

impl Hub {
    fn lock(&self) -> MutexGuard<'_, HashMap<ConversationId, Channels>> {
        self.conversations.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Subscribes from now on. Read the state after this call, or a change may be missed.
    pub(crate) fn listen(self: &Arc<Self>, id: ConversationId) -> Listener {
        let mut conversations = self.lock();
        let channels = conversations.entry(id).or_insert_with(|| Channels {
            changed: watch::Sender::new(()),
            typing: broadcast::Sender::new(TYPING_BUFFER),
            listeners: 0,
        });
        channels.listeners += 1;
        Listener {
            hub: Arc::clone(self),
            id,
            changed: channels.changed.subscribe(),
            typing: channels.typing.subscribe(),
        }
    }

    /// Passes a typing notice to the tails of a conversation.
    pub fn typing(&self, id: &ConversationId, notice: TypingNotice) {
        if let Some(channels) = self.lock().get(id) {
            // There may be no listeners left.
            let _listeners = channels.typing.send(notice);
        }
    }

    /// Signals that keys were fenced, changed or dropped.
    pub fn keys_changed(&self) {
        self.keys.send_modify(|count| *count += 1);
    }

    /// Subscribes to changes to the set of usable keys.
    pub fn watch_keys(&self) -> watch::Receiver<u64> {
        self.keys.subscribe()
    }

    fn wake(&self, changed: impl IntoIterator<Item = ConversationId>) {
        let conversations = self.lock();
        if conversations.is_empty() {
            return;
        }
        for id in changed {
            if let Some(channels) = conversations.get(&id) {
                channels.changed.send_replace(());
            }
        }
    }

    fn wake_all(&self) {
        self.lock().values().for_each(|channels| {
            channels.changed.send_replace(());
        });
    }
}

impl StateObserver for Hub {
    fn applied(&self, _group: GroupId, effects: &[Effect]) {
        self.wake(effects.iter().filter_map(|effect| match effect {
            Effect::ConversationChanged(id) => Some(*id),
            Effect::ControlChanged => None,
        }));
    }

    fn replacing(&self, _group: GroupId) {}

    fn replaced(&self, _group: GroupId) {
        self.wake_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listener_gets_only_its_conversation_and_is_removed_on_drop() {
        let hub = Arc::new(Hub::default());
        let (one, two) = (ConversationId([1; 16]), ConversationId([2; 16]));
        let mut listener = hub.listen(one);
        let second = hub.listen(one);
        hub.applied(GroupId(1), &[Effect::ConversationChanged(two)]);
        assert!(!listener.changed.has_changed().expect("the hub is alive"));
        hub.applied(GroupId(1), &[Effect::ConversationChanged(one)]);
        assert!(listener.changed.has_changed().expect("the hub is alive"));
        hub.typing(
            &one,
            TypingNotice {
                participant: 3,
                active: true,
            },
        );
        assert_eq!(listener.typing.try_recv().map(|notice| notice.participant), Ok(3));
        drop(second);
        drop(listener);
        assert!(hub.lock().is_empty());
    }
}
