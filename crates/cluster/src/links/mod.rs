//! The table of links: what this node measures of its calls to the voters, and what they report (ADR 0059).

mod round_trips;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use eunoe_proto::cluster as proto;
use eunoe_types::{GroupId, NodeId};
use tokio::time::Instant;

use crate::peer::outcome::{Links, PeerState};
use round_trips::RoundTrips;

/// How often a new connection is tried. An open one outlives a certificate, a firewall rule or a DNS record.
const CONNECT_INTERVAL: Duration = Duration::from_secs(10);

/// Returns the nodes to which the links work.
pub fn reached(links: &Links) -> Vec<NodeId> {
    let working = links.iter().filter(|(_, round_trip)| round_trip.is_some());
    working.map(|(node, _)| *node).collect()
}

/// Converts the links of node `from` for the API and for peers.
pub fn to_proto(from: NodeId, links: &Links) -> Vec<proto::Link> {
    let convert = |(to, round_trip): (&NodeId, &Option<Duration>)| proto::Link {
        from_node_id: from.0,
        to_node_id: to.0,
        round_trip_us: round_trip.map(micros),
    };
    links.iter().map(convert).collect()
}

/// Returns a duration as the API has it.
pub fn micros(duration: Duration) -> u32 {
    duration.as_micros().try_into().unwrap_or(u32::MAX)
}

/// A voter's response to a probe.
pub struct Answer {
    /// What the voter reported.
    pub state: PeerState,
    /// How long the call took.
    pub took: Duration,
}

/// The link to one voter.
#[derive(Default)]
struct Link {
    /// The voter's last report. It is kept while the link is down.
    state: Option<Arc<PeerState>>,
    /// Whether the last probe got a response.
    responds: bool,
    round_trips: RoundTrips,
    /// When a new connection last worked. `None` if the last attempt failed.
    connected_at: Option<Instant>,
}

impl Link {
    fn round_trip(&self) -> Option<Duration> {
        let works = self.responds && self.connected_at.is_some();
        self.round_trips.typical().filter(|_| works)
    }

    fn report(&self) -> Option<&Arc<PeerState>> {
        self.state.as_ref().filter(|_| self.responds)
    }
}

/// This node's links to the voters of its groups, and their reports.
#[derive(Default)]
pub struct LinkTable {
    links: Mutex<BTreeMap<NodeId, Link>>,
    resting: Mutex<Vec<GroupId>>,
}

impl LinkTable {
    /// Records the answer of `node` to a probe, or that it gave none.
    pub fn record(&self, node: NodeId, answer: Option<Answer>) {
        let mut links = lock(&self.links);
        let link = links.entry(node).or_default();
        let Some(answer) = answer.filter(|answer| answer.state.started) else {
            link.responds = false;
            return link.round_trips.record(None);
        };
        if link.state.as_ref().map(|state| state.boot) != Some(answer.state.boot) {
            // A new process has new connections, and the failed probes before it were no fault of the link.
            link.round_trips = RoundTrips::default();
            link.connected_at = Some(Instant::now());
        }
        link.responds = true;
        link.round_trips.record(Some(answer.took));
        link.state = Some(Arc::new(answer.state));
    }

    /// Whether it is time to try a new connection to `node`.
    pub fn needs_new_connection(&self, node: NodeId) -> bool {
        let is_due = |link: &Link| {
            link.connected_at
                .is_none_or(|at| at.elapsed() >= CONNECT_INTERVAL)
        };
        lock(&self.links)
            .get(&node)
            .is_some_and(|link| link.responds && is_due(link))
    }

    /// Records whether a new connection to `node` worked.
    pub fn record_new_connection(&self, node: NodeId, works: bool) {
        if let Some(link) = lock(&self.links).get_mut(&node) {
            link.connected_at = works.then(Instant::now);
        }
    }

    /// Forgets all nodes but `voters`.
    pub fn retain(&self, voters: &BTreeSet<NodeId>) {
        lock(&self.links).retain(|node, _| voters.contains(node));
    }

    /// Returns this node's links.
    pub fn own(&self) -> Links {
        let links = lock(&self.links);
        links
            .iter()
            .map(|(node, link)| (*node, link.round_trip()))
            .collect()
    }

    /// Returns the round trip to `node`, if the link works.
    pub fn round_trip(&self, node: NodeId) -> Option<Duration> {
        lock(&self.links).get(&node)?.round_trip()
    }

    /// Returns the reports of the voters that answered their last probe.
    pub fn reports(&self) -> Vec<Arc<PeerState>> {
        lock(&self.links)
            .values()
            .filter_map(Link::report)
            .cloned()
            .collect()
    }

    /// Whether `node` last reported that it leads `group` without a quorum.
    pub(crate) fn lacks_quorum(&self, node: NodeId, group: GroupId) -> bool {
        let links = lock(&self.links);
        let report = links.get(&node).and_then(Link::report);
        report.is_some_and(|report| report.without_quorum.contains(&group))
    }

    /// Returns the groups that this node does not want back yet, because it lately could not lead them well.
    pub fn resting(&self) -> Vec<GroupId> {
        lock(&self.resting).clone()
    }

    /// Sets [`Self::resting`].
    pub fn set_resting(&self, groups: Vec<GroupId>) {
        *lock(&self.resting) = groups;
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
