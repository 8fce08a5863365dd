//! Reports what the cluster can still lose, from its tolerance and the backup sets that exist.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::StateView;
use eunoe_core::control::{self, NodeSet};
use eunoe_node::survey::{self, Probed};
use eunoe_node::tolerance::{Facts, Part, stop_obstacles, tolerance};
use eunoe_proto::cluster as proto;
use eunoe_types::{Fault, NodeId, limits};

use super::Cluster;

impl Cluster {
    /// Returns what can be lost, given a fresh probe of the nodes.
    pub(super) async fn assess(&self, nodes: &[Probed], outdated: bool) -> ApiResult<proto::Survival> {
        // Before the survey waits, so that it is the root whose holders that reads.
        let rest = self.control().with_view(recorded_root)??;
        let facts = survey::facts(&self.context.shared, self.groups(), nodes).await?;
        let by_site = Facts {
            quorums: facts
                .quorums
                .iter()
                .filter(|it| it.part == Part::Root)
                .cloned()
                .collect(),
            domains: nodes.iter().map(|(row, _)| (row.id, row.site.clone())).collect(),
        };
        let shares = tolerance(&by_site, &NodeSet::new())
            .pop()
            .map(proto::Tolerance::from);
        let root = by_site
            .quorums
            .first()
            .zip(shares.as_ref())
            .map(|(quorum, shares)| proto::Root {
                holders: quorum.members().into_iter().map(|node| node.0).collect(),
                present: shares.available.clone(),
                losses_left: shares.losses_left,
                ..rest
            });
        let recorded = self
            .control()
            .with_view(control::last_export)??
            .map(|export| export.epoch);
        let inventory = self.context.shared.backup_inventory();
        let data_saved_ms = inventory.as_ref().and_then(|found| Some(found.data_saved?.0));
        let interval = self
            .context
            .shared
            .config
            .backup
            .as_ref()
            .and_then(|it| it.interval);
        Ok(proto::Survival {
            root,
            exported_epoch: inventory.as_ref().map_or(recorded, |found| found.keys_epoch),
            fatal_sites: shares.map(|it| it.fatal_domains).unwrap_or_default(),
            destination_checked: inventory.is_some(),
            data_saved_ms,
            data_age_seconds: data_saved_ms.map(age_seconds),
            backup_interval_seconds: interval.unwrap_or_default().as_secs(),
            damaged_set: inventory.and_then(|found| found.damaged).unwrap_or_default(),
            outdated,
            tolerances: tolerance(&facts, &NodeSet::new())
                .into_iter()
                .map(Into::into)
                .collect(),
        })
    }

    pub(super) async fn may_stop(
        &self,
        request: proto::CheckStopRequest,
    ) -> ApiResult<proto::CheckStopResponse> {
        if !(1..=limits::PAGE_MAX).contains(&request.node_ids.len()) {
            return Err(ApiError::invalid("node_ids", "must be 1 to 1,000"));
        }
        let nodes = NodeSet::from_iter(request.node_ids.into_iter().map(NodeId));
        let facts = survey::current_facts(&self.context.shared, &self.context.rollbacks).await?;
        let reasons = match &facts {
            Some(facts) if nodes.iter().all(|node| facts.domains.contains_key(node)) => {
                stop_obstacles(facts, &nodes)
            }
            Some(_) => return Err(ApiError::not_found("node_ids", "no such member")),
            None => vec![format!(
                "node {} has no contact with a majority",
                self.control().node_id()
            )],
        };
        Ok(proto::CheckStopResponse {
            ok: reasons.is_empty(),
            reasons,
            outdated: facts.is_none(),
        })
    }
}

/// Returns the age of a backup by this node's clock.
pub(super) fn age_seconds(saved_ms: u64) -> u64 {
    eunoe_cluster::env::now().0.saturating_sub(saved_ms) / 1_000
}

/// Whether the root might be unrecoverable without a holder: no other node has it in memory, and too few other
/// holders respond with a share, stored or deferred.
pub(super) fn needs_share(root: &proto::Root, nodes: &[proto::Node], id: u64) -> bool {
    let others = || nodes.iter().filter(move |node| node.id != id && node.reachable);
    let has_share = |node: &&proto::Node| root.present.contains(&node.id) || root.absent.contains(&node.id);
    (root.holders.contains(&id) || root.absent.contains(&id))
        && !others().any(|node| node.unsealed == Some(true))
        && others().filter(has_share).count() < root.threshold as usize
}

/// Returns what the control group records about the current root, without its holders.
fn recorded_root(view: &dyn StateView) -> Result<proto::Root, Fault> {
    let keys = control::current_share_keys(view)?;
    Ok(proto::Root {
        epoch: control::epoch(view)?.map_or(0, |row| row.epoch),
        threshold: control::root(view)?.map_or(0, |root| root.sharing.threshold.into()),
        sealed: control::is_sealed(view)?,
        reserve: keys
            .iter()
            .flat_map(|keys| &keys.reserve)
            .map(|key| key.node.0)
            .collect(),
        absent: keys
            .iter()
            .flat_map(|keys| keys.absent())
            .map(|node| node.0)
            .collect(),
        ..Default::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_share_is_needed_unless_the_others_have_the_root_or_enough_shares() {
        let needs = |absent: &[u64], reachable: &[u64], unsealed: u64, id| {
            let root = proto::Root {
                holders: vec![1, 2],
                present: vec![1],
                absent: absent.to_vec(),
                threshold: 2,
                ..Default::default()
            };
            let nodes = [1, 2, 3].map(|id| proto::Node {
                id,
                reachable: reachable.contains(&id),
                unsealed: Some(id == unsealed),
                ..Default::default()
            });
            needs_share(&root, &nodes, id)
        };
        assert!(needs(&[], &[1, 3], 0, 2));
        assert!(needs(&[3], &[1], 0, 2), "the absent holder does not respond");
        assert!(!needs(&[3], &[1, 3], 0, 2));
        assert!(!needs(&[], &[1, 3], 1, 2), "node 1 can reshare the root");
        assert!(!needs(&[], &[1], 0, 3), "node 3 has no share");
    }
}
