//! The admitted nodes, with their addresses and pinned keys.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use eunoe_core::placement::{Policy, Site};
use eunoe_types::{GroupId, NodeId};
use futures::future::{BoxFuture, FutureExt as _, select};
use tokio::sync::watch;
use tokio::time::timeout;

use super::peer::{PeerEntry, PeerIdentity};
use super::revocations::Revocations;
use super::site::allowed;

/// How often waiters recheck whether a site's legal basis has expired. Expiry does not modify the directory,
/// so it triggers no notification.
const RECHECK_INTERVAL: Duration = Duration::from_mins(1);

/// A condition to wait for.
type Condition = Box<dyn Fn(&DirectoryState) -> bool + Send>;

/// The contents of the directory.
#[derive(Debug)]
struct DirectoryState {
    policy: Policy,
    nodes: BTreeMap<NodeId, PeerEntry>,
    removed: BTreeMap<NodeId, PeerEntry>,
    /// The nodes that count as admitted until they are listed as admitted or removed.
    trusted: BTreeMap<NodeId, PeerEntry>,
    recovery_holders: Vec<NodeId>,
}

impl DirectoryState {
    /// The entry of `node`, if it is admitted and the policy allows its site today.
    fn get(&self, node: NodeId) -> Option<&PeerEntry> {
        let trusted = || {
            self.trusted
                .get(&node)
                .filter(|_| !self.removed.contains_key(&node))
        };
        let entry = self.nodes.get(&node).or_else(trusted)?;
        allowed(self.policy, &entry.site).ok().map(|()| entry)
    }

    fn admits(&self, peer: &PeerIdentity) -> bool {
        self.get(peer.node).is_some_and(|entry| entry.matches(peer))
    }

    fn admits_to(&self, peer: &PeerIdentity, group: GroupId) -> bool {
        let entry = self.get(peer.node);
        entry.is_some_and(|entry| entry.matches(peer) && entry.may_join(group))
            && (group.is_control() || !self.recovery_holders.contains(&peer.node))
    }
}

/// The admitted nodes. Clones share them.
///
/// The directory starts with the configured members and policy, and then follows the control group. A node
/// that is not listed is neither served nor called, and a connection that was open at its removal serves no
/// further requests. A revoked key is never admitted.
#[derive(Clone, Debug)]
pub struct PeerDirectory(Arc<watch::Sender<DirectoryState>>, Revocations);

impl PeerDirectory {
    /// Creates a directory of these nodes. Only those that `policy` allows are treated as admitted.
    pub fn new(policy: Policy, entries: impl IntoIterator<Item = (NodeId, PeerEntry)>) -> Self {
        let state = DirectoryState {
            policy,
            nodes: entries.into_iter().collect(),
            removed: BTreeMap::new(),
            trusted: BTreeMap::new(),
            recovery_holders: Vec::new(),
        };
        Self(Arc::new(watch::Sender::new(state)), Revocations::default())
    }

    /// The revoked keys and tokens.
    pub fn revocations(&self) -> &Revocations {
        &self.1
    }

    /// Sets the placement policy. Nodes at sites that it forbids are rejected from now on.
    pub fn set_policy(&self, policy: Policy) {
        self.0.send_if_modified(|current| {
            let changed = current.policy != policy;
            current.policy = policy;
            changed
        });
    }

    /// The current placement policy.
    pub fn policy(&self) -> Policy {
        self.0.borrow().policy
    }

    /// Whether the policy allows a site today.
    pub fn allows(&self, site: &Site) -> bool {
        allowed(self.policy(), site).is_ok()
    }

    /// Replaces the admitted nodes. All others are rejected from now on.
    pub fn replace(&self, entries: impl IntoIterator<Item = (NodeId, PeerEntry)>) {
        let entries: BTreeMap<_, _> = entries.into_iter().collect();
        self.0.send_if_modified(|current| {
            let changed = current.nodes != entries;
            current.nodes = entries;
            changed
        });
    }

    /// Replaces the permanently removed nodes, which are notified of their removal when they call.
    pub fn replace_removed(&self, entries: impl IntoIterator<Item = (NodeId, PeerEntry)>) {
        let entries: BTreeMap<_, _> = entries.into_iter().collect();
        self.0.send_if_modified(|current| {
            let changed = current.removed != entries;
            current.removed = entries;
            changed
        });
    }

    /// Admits the voters that the operator names, whose admission this node may have missed.
    pub fn trust(&self, entries: impl IntoIterator<Item = (NodeId, PeerEntry)>) {
        let entries = entries.into_iter().collect();
        self.0.send_modify(|current| current.trusted = entries);
    }

    /// Sets the recovery holders, which take part only in the control group.
    pub fn set_recovery_holders(&self, nodes: Vec<NodeId>) {
        self.0.send_if_modified(|current| {
            let changed = current.recovery_holders != nodes;
            current.recovery_holders = nodes;
            changed
        });
    }

    /// Whether `node` is a recovery holder.
    pub fn is_recovery_holder(&self, node: NodeId) -> bool {
        self.0.borrow().recovery_holders.contains(&node)
    }

    /// Whether `peer` was permanently removed and still has the same site and key, which is not revoked.
    pub fn was_removed(&self, peer: &PeerIdentity) -> bool {
        if self.1.has_key(&peer.spki_sha256) {
            return false;
        }
        let known = self.0.borrow();
        let entry = known.removed.get(&peer.node);
        entry.is_some_and(|entry| entry.matches(peer) && allowed(known.policy, &entry.site).is_ok())
    }

    /// The entry of `node`, if it is admitted and the policy allows its site.
    pub fn get(&self, node: NodeId) -> Option<PeerEntry> {
        self.0.borrow().get(node).cloned()
    }

    /// The admitted nodes.
    pub fn nodes(&self) -> Vec<NodeId> {
        self.0.borrow().nodes.keys().copied().collect()
    }

    /// Whether `peer` is admitted with this key and at this site, and the policy allows the site.
    pub fn admits(&self, peer: &PeerIdentity) -> bool {
        if self.1.has_key(&peer.spki_sha256) {
            return false;
        }
        let admitted = self.0.borrow();
        if let Err(refusal) = allowed(admitted.policy, &peer.site) {
            tracing::warn!(node = %peer.node, %refusal, "rejected a node because the placement policy forbids its site");
            return false;
        }
        let moved = admitted
            .nodes
            .get(&peer.node)
            .filter(|entry| entry.site != peer.site);
        if let Some(PeerEntry { site, .. }) = moved {
            tracing::warn!(node = %peer.node, shows = %peer.site, admitted = %site, "a node's certificate names a different site than it was admitted at");
        }
        admitted.admits(peer)
    }

    /// Whether `peer` is admitted, and may take part in `group`.
    pub fn admits_to(&self, peer: &PeerIdentity, group: GroupId) -> bool {
        !self.1.has_key(&peer.spki_sha256) && self.0.borrow().admits_to(peer, group)
    }

    /// Completes when `peer` may no longer take part in `group`.
    pub fn until_rejected(&self, peer: PeerIdentity, group: GroupId) -> BoxFuture<'static, ()> {
        let rejected = self.until(Box::new(move |admitted| !admitted.admits_to(&peer, group)));
        select(rejected, self.1.until_key(peer.spki_sha256))
            .map(drop)
            .boxed()
    }

    /// Completes when the entry of `node` differs from `entry` or stops being allowed.
    pub fn changed(&self, node: NodeId, entry: PeerEntry) -> BoxFuture<'static, ()> {
        self.until(Box::new(move |admitted| admitted.get(node) != Some(&entry)))
    }

    fn until(&self, holds: Condition) -> BoxFuture<'static, ()> {
        let directory = self.clone();
        let mut entries = self.0.subscribe();
        async move {
            while !holds(&entries.borrow_and_update()) {
                // `directory` keeps the sender alive, so this cannot fail.
                if let Ok(Err(_)) = timeout(RECHECK_INTERVAL, entries.changed()).await {
                    break;
                }
            }
            drop(directory);
        }
        .boxed()
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::rc::Rc;

    use eunoe_types::TimeMs;

    use super::*;
    use crate::env::{Environment, simulate};

    fn entry_at(port: u16, key: u8, site: &str) -> PeerEntry {
        PeerEntry {
            address: format!("127.0.0.1:{port}"),
            spki_sha256: [key; 32],
            other_keys: Vec::new(),
            site: Site::parse(site).unwrap(),
            suspended: false,
        }
    }

    fn entry(port: u16, key: u8) -> PeerEntry {
        entry_at(port, key, "de/fra/fra1")
    }

    fn peer_at(node: u64, key: u8, site: &str) -> PeerIdentity {
        PeerIdentity {
            node: NodeId(node),
            spki_sha256: [key; 32],
            site: Site::parse(site).unwrap(),
        }
    }

    fn peer(node: u64, key: u8) -> PeerIdentity {
        peer_at(node, key, "de/fra/fra1")
    }

    #[test]
    fn a_node_is_admitted_with_its_own_key_and_site_only() {
        let nodes = [(NodeId(1), entry(1, 1)), (NodeId(2), entry(2, 2))];
        let directory = PeerDirectory::new(Policy::Eu27, nodes);
        assert!(directory.admits(&peer(1, 1)));
        assert!(!directory.admits(&peer(1, 2)));
        assert!(!directory.admits(&peer(3, 1)));
        assert!(!directory.admits(&peer_at(1, 1, "de/fra/fra2")));
        assert!(!directory.admits(&peer_at(1, 1, "ch/zrh/zrh1")));
        assert_eq!(directory.get(NodeId(2)), Some(entry(2, 2)));
        assert_eq!(directory.nodes(), [NodeId(1), NodeId(2)]);
    }

    #[tokio::test]
    async fn a_revoked_key_is_refused_and_the_nodes_other_key_is_not() {
        let changing = PeerEntry {
            other_keys: vec![[2; 32]],
            ..entry(1, 1)
        };
        let directory = PeerDirectory::new(Policy::Eu27, [(NodeId(1), changing)]);
        let mut open = directory.until_rejected(peer(1, 1), GroupId(1));
        assert!((&mut open).now_or_never().is_none());
        assert!(directory.revocations().set_file_keys([[1; 32]].into()));
        open.await;
        assert!(!directory.admits(&peer(1, 1)) && !directory.admits_to(&peer(1, 1), GroupId::CONTROL));
        assert!(directory.admits(&peer(1, 2)));
    }

    #[test]
    fn a_trusted_voter_is_admitted_until_the_cluster_lists_it() {
        let directory = PeerDirectory::new(Policy::Eu27, []);
        directory.trust([(NodeId(4), entry(4, 4))]);
        directory.replace([(NodeId(1), entry(1, 1))]);
        assert!(directory.admits(&peer(4, 4)));
        directory.replace([(NodeId(4), entry(4, 5))]);
        assert!(directory.admits(&peer(4, 5)) && !directory.admits(&peer(4, 4)));
        directory.replace_removed([(NodeId(4), entry(4, 5))]);
        directory.replace([]);
        assert_eq!(directory.get(NodeId(4)), None);
    }

    #[test]
    fn a_removed_node_is_known_by_its_key_and_not_admitted() {
        let directory = PeerDirectory::new(Policy::Eu27, [(NodeId(1), entry(1, 1))]);
        assert!(!directory.was_removed(&peer(1, 1)));
        directory.replace([]);
        directory.replace_removed([(NodeId(1), entry(1, 1))]);
        assert!(directory.was_removed(&peer(1, 1)) && !directory.admits(&peer(1, 1)));
        assert!(!directory.was_removed(&peer(1, 2)) && !directory.was_removed(&peer(2, 1)));
    }

    #[tokio::test]
    async fn a_node_outside_the_policy_is_not_called_and_not_admitted() {
        let norway = entry_at(1, 1, "no/osl/osl1");
        let directory = PeerDirectory::new(Policy::Eea, [(NodeId(1), norway.clone())]);
        let known = peer_at(1, 1, "no/osl/osl1");
        assert!(directory.admits(&known));
        assert_eq!(directory.get(NodeId(1)), Some(norway.clone()));
        let refused = directory.until_rejected(known, GroupId::CONTROL);
        let changed = directory.changed(NodeId(1), norway);
        let waiting = tokio::spawn(futures::future::join(refused, changed));
        tokio::task::yield_now().await;
        assert!(!waiting.is_finished());
        directory.set_policy(Policy::Eu27);
        waiting.await.unwrap();
        assert!(!directory.admits(&known));
        assert_eq!(directory.get(NodeId(1)), None);
    }

    /// A simulated environment with a settable day.
    struct Today(Cell<u64>);

    impl Environment for Today {
        fn time_of_day(&self) -> TimeMs {
            TimeMs(self.0.get() * 24 * 3_600_000)
        }

        fn boot_ms(&self) -> u64 {
            0
        }

        fn fill(&self, out: &mut [u8]) {
            out.fill(0);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_expiring_adequacy_decision_closes_open_streams() {
        // The adequacy decision's last day, 2031-12-27.
        let environment = Rc::new(Today(Cell::new(22_640)));
        simulate(Some(environment.clone()));
        let policy = Policy::from_name("EEA+ADEQUATE(2021/1772)").unwrap();
        let directory = PeerDirectory::new(policy, [(NodeId(1), entry_at(1, 1, "gb/lon/lon1"))]);
        let open = directory.until_rejected(peer_at(1, 1, "gb/lon/lon1"), GroupId(1));
        let open = tokio::spawn(open);
        tokio::time::sleep(3 * RECHECK_INTERVAL).await;
        assert!(!open.is_finished());
        environment.0.set(22_641);
        let closed = timeout(2 * RECHECK_INTERVAL, open).await;
        simulate(None);
        closed.expect("the expiry alone closes it").unwrap();
    }

    #[tokio::test]
    async fn a_suspended_node_takes_part_only_in_the_control_group() {
        let directory = PeerDirectory::new(Policy::Eu27, [(NodeId(1), entry(1, 1))]);
        let control = GroupId::CONTROL;
        let data = GroupId(1);
        assert!(directory.admits_to(&peer(1, 1), data));
        let cut = tokio::spawn(directory.until_rejected(peer(1, 1), data));
        let control_rejected = directory.until_rejected(peer(1, 1), control);
        let suspended = PeerEntry {
            suspended: true,
            ..entry(1, 1)
        };
        directory.replace([(NodeId(1), suspended)]);
        cut.await.unwrap();
        assert!(control_rejected.now_or_never().is_none());
        assert!(directory.admits(&peer(1, 1)) && directory.admits_to(&peer(1, 1), control));
        assert!(!directory.admits_to(&peer(1, 1), data));
    }

    #[tokio::test]
    async fn clones_see_a_replacement_and_waiters_end() {
        let nodes = [(NodeId(1), entry(1, 1)), (NodeId(2), entry(2, 2))];
        let directory = PeerDirectory::new(Policy::Eu27, nodes);
        let clone = directory.clone();
        let removed = tokio::spawn(async move { clone.until_rejected(peer(2, 2), GroupId::CONTROL).await });
        let clone = directory.clone();
        let moved = tokio::spawn(async move { clone.changed(NodeId(1), entry(1, 1)).await });
        tokio::task::yield_now().await;
        assert!(!removed.is_finished() && !moved.is_finished());
        directory.replace([(NodeId(1), entry(9, 1))]);
        removed.await.unwrap();
        moved.await.unwrap();
        assert!(!directory.admits(&peer(2, 2)));
        assert!(directory.admits(&peer(1, 1)));
    }
}
