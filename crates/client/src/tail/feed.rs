//! Many tails for one consumer, on one `TailConversations` stream per node.
//!
//! A subscription is in exactly one place: a route's backlog, a route's stream, the retries or the failures.
//! The queues may still name a subscription that was cancelled, and skip it.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap, VecDeque};
use std::time::Duration;

use eunoe_proto::chat::conversation_name::Name;
use eunoe_proto::chat::subscription_event::Outcome;
use eunoe_proto::chat::{ConversationName, Subscription, SubscriptionEvent};
use eunoe_types::ErrorCode;
use prost::Message as _;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::cursor::{Cursor, TailEvent, TailStart};
use super::link::{self, Change, Link, Report, SUBSCRIPTION_BYTES_MAX};
use super::route::{Route, Seat, SubscriptionId};
use crate::hints::HintKey;
use crate::retry::{Attempts, Repeat};
use crate::{Client, ClientError};

/// Responses that are read ahead of the consumer. Beyond them, flow control slows the nodes down.
const READ_AHEAD: usize = 4;
/// Wait before reopening a lost stream. Without it, each subscription's retry could cause a connection
/// attempt.
const REOPEN_PAUSE: Duration = Duration::from_millis(100);

/// The events of many conversations. See [`Client::feed`].
///
/// Each subscription has the guarantees of a [`crate::Tail`], and fails without affecting the others.
/// Dropping the feed ends them all.
pub struct Feed {
    client: Client,
    entries: HashMap<SubscriptionId, Entry>,
    /// One for each endpoint.
    routes: Vec<Route>,
    /// The source of subscription ids, wire ids and link numbers.
    last_number: u64,
    reporter: mpsc::Sender<Report>,
    reports: mpsc::Receiver<Report>,
    /// The rest of the last response, and the node that sent it.
    events: std::vec::IntoIter<SubscriptionEvent>,
    events_node: usize,
    retries: BinaryHeap<Reverse<(Instant, SubscriptionId)>>,
    failures: VecDeque<(SubscriptionId, ClientError)>,
}

struct Entry {
    cursor: Cursor,
    seat: Option<Seat>,
    /// Boxed, because few subscriptions are being retried at any time.
    attempts: Option<Box<Attempts>>,
    avoid: Option<usize>,
    /// Whether it has followed a leader hint since the leader changed, or since it last failed while running.
    has_moved: bool,
}

impl Entry {
    fn hint_key(&self) -> Option<HintKey> {
        match self.cursor.request.conversation.as_ref()?.name.as_ref()? {
            Name::Id(id) => Some(HintKey::of(id)),
            Name::ExternalRef(_) => None,
        }
    }
}

impl Client {
    /// Returns an empty feed, which follows any number of conversations over one stream per node.
    pub fn feed(&self) -> Feed {
        let (reporter, reports) = mpsc::channel(READ_AHEAD);
        let routes = std::iter::repeat_with(Route::default);
        Feed {
            client: self.clone(),
            entries: HashMap::new(),
            routes: routes.take(self.channels().node_count()).collect(),
            last_number: 0,
            reporter,
            reports,
            events: Vec::new().into_iter(),
            events_node: 0,
            retries: BinaryHeap::new(),
            failures: VecDeque::new(),
        }
    }
}

impl Feed {
    /// Queues a subscription. [`Self::next`] sends it, and returns its events or its error.
    ///
    /// [`TailStart::Now`] means the moment at which a node accepts the subscription. To miss nothing after a
    /// read or an append, start from its position.
    pub fn subscribe(
        &mut self,
        conversation: ConversationName,
        purpose: &str,
        start: TailStart,
    ) -> SubscriptionId {
        self.last_number += 1;
        let id = SubscriptionId(self.last_number);
        let cursor = Cursor::new(conversation, purpose, start);
        let is_too_large = cursor.request.encoded_len() > SUBSCRIPTION_BYTES_MAX;
        let entry = Entry {
            cursor,
            seat: None,
            attempts: None,
            avoid: None,
            has_moved: false,
        };
        self.entries.insert(id, entry);
        if is_too_large {
            self.failures
                .push_back((id, ClientError::subscription_too_large()));
        } else {
            self.place(id);
        }
        id
    }

    /// Ends a subscription. No further event of it is returned. Does nothing if it has already ended.
    pub fn unsubscribe(&mut self, id: SubscriptionId) {
        if let Some(seat) = self.entries.remove(&id).and_then(|entry| entry.seat) {
            self.routes[seat.node].release(seat);
        }
    }

    /// Returns the number of subscriptions that have not ended.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Returns whether no subscription is left.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Like [`crate::Tail::position`]. `None` once the subscription has ended.
    pub fn position(&self, id: SubscriptionId) -> Option<&str> {
        self.entries.get(&id)?.cursor.position()
    }

    /// Returns the next event of any subscription, or `None` if no subscription is left. An error or
    /// [`TailEvent::Closed`] ends its subscription.
    ///
    /// This method is cancel-safe.
    pub async fn next(&mut self) -> Option<(SubscriptionId, Result<TailEvent, ClientError>)> {
        while !self.entries.is_empty() {
            if let Some((id, error)) = self.failures.pop_front() {
                if self.entries.remove(&id).is_some() {
                    return Some((id, Err(error)));
                }
            } else if let Some(event) = self.events.next() {
                if let Some((id, event)) = self.accept(event) {
                    return Some((id, Ok(event)));
                }
            } else {
                self.wait().await;
            }
        }
        None
    }

    /// Sends what is due, then handles one report or waits until the next retry.
    async fn wait(&mut self) {
        while let Some(&Reverse((due, id))) = self.retries.peek()
            && due <= Instant::now()
        {
            self.retries.pop();
            self.place(id);
        }
        while let Some(node) = self.routes.iter().position(Route::is_ready_to_send) {
            self.send_next(node);
        }
        let report = match self.retries.peek() {
            Some(&Reverse((due, _))) => {
                let report = tokio::time::timeout_at(due, self.reports.recv()).await;
                report.ok().flatten()
            }
            None => self.reports.recv().await,
        };
        match report {
            Some(Report::Events { node, events }) => {
                self.routes[node].is_failing = false;
                self.events = events.into_iter();
                self.events_node = node;
            }
            Some(Report::Lost { node, link, error }) => self.recover_stream(node, link, error),
            Some(Report::Probed { node, is_usable }) => self.finish_moves(node, is_usable),
            None => {}
        }
    }

    /// Adds a subscription to the backlog of the best node.
    fn place(&mut self, id: SubscriptionId) {
        let Some(entry) = self.entries.get(&id) else {
            return;
        };
        let order = self.client.channels().order(entry.avoid, entry.hint_key());
        self.routes[order[0]].backlog.push_back(id);
    }

    /// Sends the first subscription of a backlog, unless its leader has become known while it waited.
    fn send_next(&mut self, node: usize) {
        let Some(id) = self.routes[node].backlog.pop_front() else {
            return;
        };
        let Some(entry) = self.entries.get_mut(&id) else {
            return;
        };
        let channels = self.client.channels();
        if let Some(leader) = entry.hint_key().and_then(|key| channels.leader(key))
            && leader != node
            && Some(leader) != entry.avoid
        {
            self.routes[leader].backlog.push_back(id);
            return;
        }
        self.last_number += 1;
        let wire_id = self.last_number;
        entry.seat = Some(Seat {
            node,
            wire_id,
            is_answered: false,
        });
        let route = &mut self.routes[node];
        route.seated.insert(wire_id, id);
        route.unanswered += 1;
        let pause = route.is_failing.then_some(REOPEN_PAUSE);
        let open = || Link::open(self.client.clone(), node, wire_id, pause, self.reporter.clone());
        let link = route.link.get_or_insert_with(open);
        link.send(Change::Subscribe(Subscription {
            id: wire_id,
            tail: Some(entry.cursor.request.clone()),
        }));
    }

    /// Applies an event of the last response. Returns `None` if it contains nothing for the consumer.
    fn accept(&mut self, event: SubscriptionEvent) -> Option<(SubscriptionId, TailEvent)> {
        let node = self.events_node;
        let id = *self.routes[node].seated.get(&event.id)?;
        let entry = self.entries.get_mut(&id)?;
        let accepted = match event.outcome? {
            Outcome::Tail(response) => entry.cursor.accept(response),
            Outcome::Error(status) => Err(ClientError::from_rpc(&status)),
        };
        let delivery = match accepted {
            Ok(delivery) => delivery,
            Err(error) => {
                self.retry(id, node, error.resumable());
                return None;
            }
        };
        entry.attempts = None;
        if let Some(seat) = &mut entry.seat
            && !seat.is_answered
        {
            seat.is_answered = true;
            self.routes[node].unanswered -= 1;
            self.note_leader(id, event.id, &event.leader);
        } else if !event.leader.is_empty() {
            // A node names a later leader only once, so following it cannot go in circles.
            entry.has_moved = false;
            self.note_leader(id, event.id, &event.leader);
        }
        if matches!(delivery, Some(TailEvent::Closed(_))) {
            self.unsubscribe(id);
        }
        Some((id, delivery?))
    }

    /// Learns the leader from a subscription's event, and prepares to move the subscription there.
    fn note_leader(&mut self, id: SubscriptionId, wire_id: u64, address: &str) {
        let Some(entry) = self.entries.get_mut(&id) else {
            return;
        };
        let channels = self.client.channels();
        let node = self.events_node;
        let leader = match address {
            "" => Some(node),
            address => channels.position(address),
        };
        if let Some(hint_key) = entry.hint_key() {
            channels.set_leader(hint_key, leader);
        }
        let Some(leader) = leader.filter(|&leader| leader != node && !entry.has_moved) else {
            return;
        };
        let route = &mut self.routes[leader];
        entry.has_moved = true;
        // The subscription keeps running here until the leader is known to be reachable.
        if route.arrivals.is_empty() {
            link::probe(self.client.clone(), leader, self.reporter.clone());
        }
        route.arrivals.push((id, wire_id));
    }

    fn finish_moves(&mut self, leader: usize, is_usable: bool) {
        let arrivals = std::mem::take(&mut self.routes[leader].arrivals);
        if !is_usable {
            return;
        }
        for (id, wire_id) in arrivals {
            if let Some(entry) = self.entries.get_mut(&id)
                && let Some(seat) = entry.seat.take_if(|seat| seat.wire_id == wire_id)
            {
                entry.avoid = None;
                self.routes[seat.node].release(seat);
                self.routes[leader].backlog.push_back(id);
            }
        }
    }

    /// Handles the end of a stream for all of its subscriptions.
    fn recover_stream(&mut self, node: usize, link: u64, error: ClientError) {
        let route = &mut self.routes[node];
        if route.link.as_ref().is_none_or(|open| open.number != link) {
            return;
        }
        let ids = route.evacuate();
        if error.is_interrupted() {
            // An unresponsive node may still hold its connection, and be named as the leader.
            self.client.channels().penalise(node);
        }
        for id in ids {
            self.retry(id, node, error.clone());
        }
    }

    /// Schedules another attempt of a subscription that failed on `node`, or gives it up.
    fn retry(&mut self, id: SubscriptionId, node: usize, error: ClientError) {
        let Some(entry) = self.entries.get_mut(&id) else {
            return;
        };
        if let Some(seat) = entry.seat.take() {
            entry.has_moved &= !seat.is_answered;
            self.routes[node].release(seat);
        }
        // An erasure, a change of policy or an expired token is no reason to leave the leader.
        let is_blameless = matches!(error.code, ErrorCode::Aborted | ErrorCode::Unauthenticated);
        entry.avoid = (!is_blameless).then_some(node);
        let limit = self.client.timeouts().call;
        let attempts = entry
            .attempts
            .get_or_insert_with(|| Box::new(Attempts::within(limit)));
        match attempts.backoff_after(&error, Repeat::Safe) {
            Some(backoff) => self.retries.push(Reverse((Instant::now() + backoff, id))),
            None => self.failures.push_back((id, attempts.final_error(error))),
        }
    }
}
