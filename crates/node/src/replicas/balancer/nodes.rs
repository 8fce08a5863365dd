//! What the balancer knows about the nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::groups::Groups;
use eunoe_core::StateView;
use eunoe_core::control::{self, NodeRow, NodeSet, ReplicaSettings};
use eunoe_types::{Fault, NodeId};
use eunoe_vault::VaultClass;
use futures::future::join_all;
use tokio::time::Instant;

/// A node that may store data groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Candidate {
    /// Its failure domain.
    pub(crate) domain: String,
    /// Whether it takes part in its groups now.
    pub(crate) responds: bool,
    /// Whether its disk has space.
    pub(crate) has_space: bool,
    pub(crate) status: Status,
    /// Whether it has been away for longer than the operator allows.
    pub(crate) is_gone: bool,
    /// The class of its vault, if it could store a share now.
    pub(crate) vault: Option<VaultClass>,
}

/// Whether a node keeps its replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Status {
    Stays,
    /// It is drained, or has been away for too long. It keeps those that no other node can take.
    Replaced,
    /// Its removal has started.
    Leaves,
}

/// The admitted nodes without the recovery holders.
#[derive(Clone, Debug, Default)]
pub(crate) struct Candidates(pub(crate) BTreeMap<NodeId, Candidate>);

impl Candidates {
    /// A node that is not listed has been removed.
    pub(crate) fn status(&self, node: NodeId) -> Status {
        self.0.get(&node).map_or(Status::Leaves, |it| it.status)
    }

    pub(crate) fn stays(&self, node: NodeId) -> bool {
        self.status(node) == Status::Stays
    }

    pub(crate) fn responds(&self, node: NodeId) -> bool {
        self.0.get(&node).is_some_and(|it| it.responds)
    }

    pub(crate) fn majority_responds(&self, nodes: &NodeSet) -> bool {
        2 * nodes.iter().filter(|node| self.responds(**node)).count() > nodes.len()
    }

    /// Whether a node can take a replica now.
    pub(crate) fn accepts(&self, node: NodeId) -> bool {
        self.stays(node) && self.0.get(&node).is_some_and(|it| it.responds && it.has_space)
    }

    pub(crate) fn domain(&self, node: NodeId) -> &str {
        self.0.get(&node).map_or("", |it| &it.domain)
    }

    /// The number of failure domains that these nodes are in.
    pub(crate) fn domains(&self, nodes: &NodeSet) -> usize {
        BTreeSet::from_iter(nodes.iter().map(|node| self.domain(*node))).len()
    }

    pub(crate) fn filter(&self, holds: impl Fn(NodeId) -> bool) -> NodeSet {
        self.0.keys().copied().filter(|node| holds(*node)).collect()
    }
}

/// Since when this process has seen each node away.
#[derive(Default)]
pub(crate) struct Absences(BTreeMap<NodeId, Instant>);

impl Absences {
    /// Calls all nodes, and combines their answers with the control group's state.
    pub(crate) async fn survey(
        &mut self,
        shared: &NodeContext,
        groups: &Groups,
        settings: ReplicaSettings,
    ) -> Result<Candidates, Fault> {
        let rows = groups.control().with_view(storing_nodes)??;
        let answers = join_all(rows.iter().map(|(row, ..)| ask(shared, row.id))).await;
        let before = std::mem::take(&mut self.0);
        let drained = groups
            .table()
            .map(|table| table.drained.clone())
            .unwrap_or_default();
        let mut candidates = Candidates::default();
        for ((row, is_suspended, leaves), answer) in rows.into_iter().zip(answers) {
            // The directory lacks a node whose site the policy no longer allows.
            let responds = answer.is_some() && !is_suspended && shared.directory.get(row.id).is_some();
            let since = (!responds).then(|| before.get(&row.id).copied().unwrap_or_else(Instant::now));
            self.0.extend(since.map(|since| (row.id, since)));
            let is_gone = since
                .is_some_and(|since| since.elapsed() >= Duration::from_secs(settings.replace_after_s.into()));
            let candidate = Candidate {
                domain: domain(&row.site, settings).to_owned(),
                responds,
                has_space: answer.is_some_and(|(has_space, _)| has_space),
                is_gone,
                vault: answer.and_then(|(_, vault)| vault),
                status: match (leaves, is_gone || drained.contains(&row.id)) {
                    (true, _) => Status::Leaves,
                    (false, true) => Status::Replaced,
                    (false, false) => Status::Stays,
                },
            };
            candidates.0.insert(row.id, candidate);
        }
        Ok(candidates)
    }
}

/// Returns a responding node's [`Candidate::has_space`] and [`Candidate::vault`].
async fn ask(shared: &NodeContext, node: NodeId) -> Option<(bool, Option<VaultClass>)> {
    if node == shared.config.node_id {
        let can_store = shared.keyring.unsealed().is_ok() && !shared.vault_is_unresponsive();
        return Some((
            has_space(shared.disk_is_full(), shared.own_headroom()),
            can_store.then(|| shared.vault.descriptor().class),
        ));
    }
    let state = shared.peers.ping(node).await.ok().filter(|state| state.genesis)?;
    let can_store = state.unsealed && !state.vault_unresponsive;
    Some((
        has_space(state.disk_is_full, state.disk_headroom),
        can_store.then_some(state.vault),
    ))
}

/// A replica on a disk that has reached its reserve would make its group refuse new data.
fn has_space(is_full: bool, headroom: Option<u64>) -> bool {
    !is_full && headroom != Some(0)
}

/// Returns the failure domain of a site.
pub fn domain(site: &str, settings: ReplicaSettings) -> &str {
    let place = site.rsplit_once('/').filter(|_| settings.spreads_over_places);
    place.map_or(site, |(place, _facility)| place)
}

/// Returns each node's row, whether it is suspended, and whether its removal has started.
fn storing_nodes(view: &dyn StateView) -> Result<Vec<(NodeRow, bool, bool)>, Fault> {
    let storing = control::storing_nodes(view)?;
    let suspended = control::suspended(view)?;
    let rows = control::nodes(view)?
        .into_iter()
        .filter(|row| storing.contains(&row.id));
    rows.map(|row| {
        let is_suspended = suspended.contains(&row.id);
        let leaves = control::pending_removal(view, row.id)?.is_some();
        Ok((row, is_suspended, leaves))
    })
    .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_at_its_reserve_takes_no_replica() {
        assert_eq!(
            [Some(0), Some(1), None].map(|headroom| has_space(false, headroom)),
            [false, true, true]
        );
        assert!(!has_space(true, None));
    }
}
