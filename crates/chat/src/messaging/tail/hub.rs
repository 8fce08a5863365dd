//! Finds the subscriptions on this node that a change concerns, and marks them as due.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use eunoe_cluster::context::change_counter::ChangeCounter;
use eunoe_core::data::ConversationKeys;
use eunoe_core::{AppendedRow, Effect, ShardMap};
use eunoe_raft::{Moment, watch};
use eunoe_types::{ConversationId, GroupId, Kid};
use tokio::time::Instant;

use super::checked::Checked;
use super::inbox::Signal;
use super::known_keys::KnownKeys;
use super::listed::{TenantListener, TenantListeners};
use super::live::LiveMessage;
use super::notice::Notice;

/// The longest that a feed waits for the screen.
const SCREEN_WAIT_MAX: Duration = Duration::from_millis(5);

#[derive(Default)]
struct Listeners {
    /// By conversation and serial number, with the tenant's key.
    signals: BTreeMap<(ConversationId, u64), (Kid, Arc<Signal>)>,
    last_serial: u64,
    /// The number of listeners of each tenant.
    tenants: BTreeMap<Kid, usize>,
    /// The keys of each conversation that has a listener.
    keys: BTreeMap<ConversationId, Arc<KnownKeys>>,
    /// Those conversations by key.
    users: BTreeSet<(Kid, ConversationId)>,
    /// Those whose keys are not all in `users`.
    incomplete: BTreeSet<ConversationId>,
}

impl Listeners {
    fn of(&self, id: ConversationId) -> impl Iterator<Item = &Arc<Signal>> {
        let entries = self.signals.range((id, 0)..=(id, u64::MAX));
        entries.map(|(_, (_, signal))| signal)
    }
}

/// Notification hub for the subscriptions on this node.
#[derive(Default)]
pub struct Hub {
    listeners: Mutex<Listeners>,
    tenants: TenantListeners,
    /// Counts changes to the set of usable keys and to rules.
    alerts: ChangeCounter,
    /// Every listener that a change up to here may concern has been marked as suspect.
    screened: watch::Sender<Checked>,
}

/// One subscription's entry in the hub, removed on drop.
pub(super) struct Listener {
    hub: Arc<Hub>,
    key: (ConversationId, u64),
    /// The keys of its conversation, which its other listeners share.
    pub(super) keys: Arc<KnownKeys>,
}

impl Listener {
    /// Adds keys of its conversation, so that their fences find it.
    pub(super) fn learn(&self, answer: &ConversationKeys) {
        if answer.participants.is_empty() && answer.key_sets.is_empty() {
            return;
        }
        // Under the lock, so that no other listener finds a key known before it is in the index.
        let mut listeners = self.hub.lock();
        let id = self.key.0;
        listeners
            .users
            .extend(self.keys.extend(answer).into_iter().map(|kid| (kid, id)));
        listeners
            .incomplete
            .extend(self.keys.is_incomplete().then_some(id));
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        let mut listeners = self.hub.lock();
        let Some((tenant, signal)) = listeners.signals.remove(&self.key) else {
            return;
        };
        // Under the lock, so that the screen either finds the signal or leaves it like this.
        signal.unlist();
        let id = self.key.0;
        if listeners.of(id).next().is_none() {
            listeners.keys.remove(&id);
            listeners.incomplete.remove(&id);
            for kid in self.keys.kids() {
                listeners.users.remove(&(kid, id));
            }
        }
        let count = listeners.tenants.entry(tenant).or_insert(1);
        *count -= 1;
        if *count == 0 {
            listeners.tenants.remove(&tenant);
        }
    }
}

impl Hub {
    pub(crate) fn new(alerts: ChangeCounter) -> Self {
        Self {
            alerts,
            ..Self::default()
        }
    }

    fn lock(&self) -> MutexGuard<'_, Listeners> {
        self.listeners.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Subscribes from now on. Read the state after this call, or a change may be missed.
    pub(super) fn listen(self: &Arc<Self>, id: ConversationId, tenant: Kid, signal: Arc<Signal>) -> Listener {
        let mut listeners = self.lock();
        listeners.last_serial += 1;
        let key = (id, listeners.last_serial);
        listeners.signals.insert(key, (tenant, signal));
        *listeners.tenants.entry(tenant).or_default() += 1;
        Listener {
            hub: Arc::clone(self),
            key,
            keys: Arc::clone(listeners.keys.entry(id).or_default()),
        }
    }

    /// Listens to all changes of a tenant's conversations from now on.
    pub fn listen_to_tenant(&self, tenant: Kid) -> TenantListener {
        self.tenants.listen(tenant)
    }

    /// Whether this node has any subscription.
    pub fn has_listeners(&self) -> bool {
        !self.lock().signals.is_empty()
    }

    /// Returns the data groups in which a conversation has a subscription.
    pub(super) fn groups(&self, map: &ShardMap) -> BTreeSet<GroupId> {
        let listeners = self.lock();
        let first_from = |shard| {
            let mut first = ConversationId([0; 16]);
            first.0[0] = shard;
            listeners
                .signals
                .range((first, 0)..)
                .next()
                .map(|((id, _), _)| id.shard())
        };
        let shards = std::iter::successors(first_from(0), |shard| first_from(shard.0.checked_add(1)?));
        shards.map(|shard| map.group_of(shard)).collect()
    }

    /// Passes a notice to the subscriptions of a conversation.
    pub fn notify(&self, id: &ConversationId, notice: &Notice) {
        self.lock().of(*id).for_each(|signal| signal.notify(notice));
    }

    /// The number of times that keys were fenced, changed or dropped, or that rules changed.
    pub(super) fn alerts(&self) -> u64 {
        self.alerts.count()
    }

    /// Subscribes to the [`alerts`](Self::alerts).
    pub(super) fn watch_keys(&self) -> watch::Receiver<u64> {
        self.alerts.watch()
    }

    pub(super) fn screened(&self) -> Checked {
        *self.screened.borrow()
    }

    pub(super) fn set_screened(&self, checked: Checked) {
        self.screened.send_replace(checked);
    }

    /// Waits briefly for the screen to pass all alerts so far. Until it has, each subscription checks for itself.
    pub(super) async fn await_screen(&self) {
        let alerts = self.alerts();
        if self.screened().alerts < alerts {
            let mut screened = self.screened.subscribe();
            let passed = screened.wait_for(|checked| checked.alerts >= alerts);
            let _passed_or_slow = tokio::time::timeout(SCREEN_WAIT_MAX, passed).await;
        }
    }

    /// Marks as suspect the subscriptions whose conversations use a key, or may use it.
    pub(super) fn suspect(&self, kid: Kid) {
        let listeners = self.lock();
        let users = listeners
            .users
            .range((kid, ConversationId([0; 16]))..=(kid, ConversationId([u8::MAX; 16])));
        let ids = users
            .map(|(_, id)| *id)
            .chain([ConversationId(kid.0)])
            .chain(listeners.incomplete.iter().copied());
        ids.flat_map(|id| listeners.of(id))
            .for_each(|signal| signal.suspect());
        if listeners.tenants.contains_key(&kid) {
            let own = listeners.signals.values().filter(|(tenant, _)| *tenant == kid);
            own.for_each(|(_, signal)| signal.suspect());
        }
    }

    pub(super) fn suspect_all(&self) {
        let listeners = self.lock();
        listeners.signals.values().for_each(|(_, it)| it.suspect());
    }

    /// Passes on the effects of entries that were proposed before `logged`.
    pub fn applied(&self, group: GroupId, effects: &[Effect], logged: Moment) {
        let listeners = self.lock();
        let applied = Instant::now();
        let decode = |appended: &AppendedRow| {
            let row = appended.decode().ok()?;
            Some(Arc::new(LiveMessage::new(appended.seq, row, logged, applied)))
        };
        let has_inboxes = !self.tenants.is_empty();
        // The last message of each conversation of the current command, and its decoded form if it was needed.
        let mut last = BTreeMap::new();
        for effect in effects {
            match effect {
                Effect::ConversationChanged(id) => {
                    last.remove(id);
                    listeners.of(*id).for_each(Signal::wake);
                }
                Effect::MessageAppended(id, appended) => {
                    let mut message = None;
                    for signal in listeners.of(*id) {
                        match message.get_or_insert_with(|| decode(appended)) {
                            Some(message) => signal.offer(message),
                            // The read reports the fault.
                            None => signal.wake(),
                        }
                    }
                    if has_inboxes {
                        last.insert(*id, (appended, message));
                    }
                }
                Effect::Listed(listed) => {
                    self.tenants.announce(group, listed, |id| {
                        let (appended, message) = last.get_mut(id)?;
                        message.get_or_insert_with(|| decode(appended)).clone()
                    });
                    last.clear();
                }
                Effect::AttributeChanged(..)
                | Effect::ControlChanged
                | Effect::KeysChanged(_)
                | Effect::StatusesChanged => {}
            }
        }
    }

    /// Makes the subscriptions of these conversations read.
    pub(super) fn changed(&self, conversations: &[ConversationId]) {
        let listeners = self.lock();
        conversations
            .iter()
            .flat_map(|id| listeners.of(*id))
            .for_each(Signal::wake);
    }

    /// Makes all subscriptions read, because a snapshot has replaced a group's state, or keys are reinstated.
    pub fn replaced(&self) {
        self.tenants.replaced();
        let listeners = self.lock();
        listeners.signals.values().for_each(|(_, it)| it.wake());
    }
}

#[cfg(test)]
mod tests {
    use eunoe_core::data::ParticipantKind;

    use super::super::inbox::{Due, Inbox};
    use super::super::notice::TypingNotice;
    use super::*;

    const ONE: ConversationId = ConversationId([1; 16]);
    const TWO: ConversationId = ConversationId([2; 16]);
    const ACME: Kid = Kid([8; 16]);
    const OTHER: Kid = Kid([9; 16]);

    #[test]
    fn listener_gets_only_its_conversation_and_is_removed_on_drop() {
        let hub = Arc::new(Hub::default());
        let inbox = Arc::new(Inbox::default());
        let listener = hub.listen(ONE, ACME, inbox.signal(7));
        hub.applied(GroupId(1), &[Effect::ConversationChanged(TWO)], Moment::now());
        assert_eq!(inbox.take(8), []);
        hub.applied(GroupId(1), &[Effect::ConversationChanged(ONE)], Moment::now());
        assert_eq!(inbox.take(8), [(7, Due::Read)]);
        let notice = Notice::Typing(TypingNotice {
            participant: 3,
            active: true,
        });
        hub.notify(&ONE, &notice);
        assert_eq!(inbox.take_notices(), [(7, notice)]);
        drop(listener);
        assert!(!hub.has_listeners() && hub.lock().tenants.is_empty());
    }

    #[test]
    fn groups_are_those_with_a_listener() {
        let hub = Arc::new(Hub::default());
        let inbox = Arc::new(Inbox::default());
        let ids = [ONE, TWO, ConversationId([u8::MAX; 16])];
        let listeners = ids.map(|id| hub.listen(id, ACME, inbox.signal(7)));
        assert_eq!(
            hub.groups(&ShardMap::initial(64)),
            ids.map(|id| id.shard().group(64)).into()
        );
        drop(listeners);
        assert_eq!(hub.groups(&ShardMap::initial(64)), BTreeSet::new());
    }

    #[test]
    fn subscription_that_left_the_hub_checks_for_itself_and_gets_no_typing_notice() {
        let hub = Arc::new(Hub::default());
        let inbox = Arc::new(Inbox::default());
        let signal = inbox.signal(7);
        let listener = hub.listen(ONE, ACME, Arc::clone(&signal));
        let participant = 3;
        let active = true;
        hub.notify(&ONE, &Notice::Typing(TypingNotice { participant, active }));
        assert!(!signal.take_suspicion());
        drop(listener);
        assert!(signal.take_suspicion() && signal.take_suspicion());
        assert_eq!(inbox.take_notices(), []);
    }

    #[test]
    fn change_of_a_key_concerns_only_the_listeners_that_use_it() {
        let hub = Arc::new(Hub::default());
        let inbox = Arc::new(Inbox::default());
        let signals = [inbox.signal(1), inbox.signal(2)];
        let listeners = [
            hub.listen(ONE, ACME, Arc::clone(&signals[0])),
            hub.listen(TWO, OTHER, Arc::clone(&signals[1])),
        ];
        let person = Kid([6; 16]);
        listeners[1].learn(&ConversationKeys {
            participants: vec![(person, ParticipantKind::Visitor)],
            ..ConversationKeys::default()
        });
        hub.alerts.notify();
        assert_eq!(inbox.take(8), [], "an alert alone wakes no subscription");
        for (kid, suspects) in [
            (ACME, [true, false]),
            (TWO.kid(), [false, true]),
            (person, [false, true]),
            (Kid([5; 16]), [false, false]),
        ] {
            hub.suspect(kid);
            assert_eq!(signals.each_ref().map(|it| it.take_suspicion()), suspects);
        }
        drop(listeners);
        assert!(hub.lock().users.is_empty() && hub.lock().keys.is_empty());
    }
}
