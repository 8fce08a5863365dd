//! The part of a feed that belongs to one node: its stream, and the subscriptions on it or waiting for it.

use std::collections::{HashMap, VecDeque};

use super::link::{Change, Link};

/// Maximum subscriptions without a first event on one stream. It paces a mass reconnection.
const UNANSWERED_MAX: usize = 4_000;

/// Identifies a subscription within its [`crate::Feed`]. It is never used again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SubscriptionId(pub(super) u64);

/// One attempt of a subscription, on one stream.
#[derive(Clone, Copy)]
pub(super) struct Seat {
    pub(super) node: usize,
    /// The id on the stream. Each attempt has a new one, so late events of an earlier attempt match nothing.
    pub(super) wire_id: u64,
    pub(super) is_answered: bool,
}

#[derive(Default)]
pub(super) struct Route {
    /// Open while any subscription is seated.
    pub(super) link: Option<Link>,
    /// The subscriptions on the stream, by wire id.
    pub(super) seated: HashMap<u64, SubscriptionId>,
    pub(super) unanswered: usize,
    /// Subscriptions that are yet to be sent.
    pub(super) backlog: VecDeque<SubscriptionId>,
    /// Subscriptions on other nodes, with their wire ids. They move here if the running probe succeeds.
    pub(super) arrivals: Vec<(SubscriptionId, u64)>,
    /// Whether a stream was lost and no event has arrived since.
    pub(super) is_failing: bool,
}

impl Route {
    pub(super) fn is_ready_to_send(&self) -> bool {
        self.unanswered < UNANSWERED_MAX && !self.backlog.is_empty()
    }

    /// Frees a seat, and notifies the node. A node ignores the id if it has ended the subscription itself.
    pub(super) fn release(&mut self, seat: Seat) {
        if self.seated.remove(&seat.wire_id).is_none() {
            return;
        }
        self.unanswered -= usize::from(!seat.is_answered);
        if self.seated.is_empty() {
            self.link = None;
        } else if let Some(link) = &self.link {
            link.send(Change::Unsubscribe(seat.wire_id));
        }
    }

    /// Gives up the stream. Returns the subscriptions that were on it or waited for it.
    pub(super) fn evacuate(&mut self) -> Vec<SubscriptionId> {
        self.link = None;
        self.unanswered = 0;
        self.is_failing = true;
        let seated = std::mem::take(&mut self.seated);
        seated.into_values().chain(self.backlog.drain(..)).collect()
    }
}
