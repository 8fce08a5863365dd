//! What the cluster can still lose, from the shares and backup sets that exist. Status, the doctor, the backup
//! calls and the removal of a node all use this.

use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::context::backup_inventory::Inventory;
use eunoe_core::control;
use eunoe_proto::cluster as proto;
use eunoe_raft::GroupHandle;
use eunoe_types::Fault;

/// Returns what can be lost. `nodes` holds the results of a fresh probe, and `inventory` what the backup
/// destination has, if that is known.
pub(super) fn assess(
    control: &GroupHandle,
    nodes: &[proto::Node],
    inventory: Option<Inventory>,
    outdated: bool,
) -> ApiResult<proto::Survival> {
    let root = root(control, nodes)?;
    let recorded = control
        .with_view(control::last_export)??
        .map(|export| export.epoch);
    let fatal_sites = root.as_ref().map(|root| fatal_sites(root, nodes));
    Ok(proto::Survival {
        root,
        exported_epoch: inventory.as_ref().map_or(recorded, |found| found.keys_epoch),
        fatal_sites: fatal_sites.unwrap_or_default(),
        destination_checked: inventory.is_some(),
        data_saved_ms: inventory.as_ref().and_then(|found| Some(found.data_saved?.0)),
        damaged_set: inventory.and_then(|found| found.damaged).unwrap_or_default(),
        outdated,
    })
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

/// Returns the status of the current root and its shares.
fn root(group: &GroupHandle, nodes: &[proto::Node]) -> ApiResult<Option<proto::Root>> {
    let (root, sealed, keys) = group.with_view(|view| {
        let epoch = control::epoch(view)?;
        let root = epoch.map(|epoch| Ok::<_, Fault>((epoch.epoch, control::current_root(view, &epoch)?)));
        Ok::<_, Fault>((
            root.transpose()?,
            control::is_sealed(view)?,
            control::current_share_keys(view)?,
        ))
    })??;
    let Some((epoch, Some(root))) = root else {
        return Ok(None);
    };
    let holders: Vec<u64> = root
        .commitments
        .iter()
        .flat_map(|commitments| commitments.stored_by.iter().map(|node| node.0))
        .collect();
    let has_share = |id: &u64| {
        nodes
            .iter()
            .any(|node| node.id == *id && node.share_kept == Some(true))
    };
    let present: Vec<u64> = holders.iter().copied().filter(has_share).collect();
    let threshold = u32::from(root.sharing.threshold);
    let losses_left = u32::try_from(present.len())
        .unwrap_or(u32::MAX)
        .checked_sub(threshold);
    Ok(Some(proto::Root {
        epoch,
        holders,
        threshold,
        present,
        losses_left,
        sealed,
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
    }))
}

/// Returns the sites whose loss would leave fewer shares than the threshold.
fn fatal_sites(root: &proto::Root, nodes: &[proto::Node]) -> Vec<String> {
    let of_holder = |id: &u64| nodes.iter().find(|node| node.id == *id);
    let mut sites: Vec<&str> = root
        .present
        .iter()
        .filter_map(|id| Some(of_holder(id)?.site.as_str()))
        .collect();
    let (present, threshold) = (sites.len(), root.threshold as usize);
    sites.sort_unstable();
    let here = |site: &str| sites.iter().filter(|other| **other == site).count();
    let mut fatal: Vec<String> = sites
        .iter()
        .filter(|site| present - here(site) < threshold)
        .map(|site| (*site).to_owned())
        .collect();
    fatal.dedup();
    fatal
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn site_is_a_risk_if_too_few_shares_are_at_other_sites() {
        let node = |(id, site): (u64, &str)| proto::Node {
            id,
            site: site.to_owned(),
            ..Default::default()
        };
        let fatal = |sites: &[&str], threshold| {
            let nodes: Vec<_> = (1..).zip(sites.iter().copied()).map(node).collect();
            let root = proto::Root {
                present: nodes.iter().map(|node| node.id).collect(),
                threshold,
                ..Default::default()
            };
            fatal_sites(&root, &nodes)
        };
        assert_eq!(fatal(&["a", "a", "b"], 2), ["a"]);
        assert!(fatal(&["a", "b", "c"], 2).is_empty());
        assert_eq!(fatal(&["a"], 1), ["a"]);
        assert_eq!(fatal(&["a", "b"], 2), ["a", "b"]);
        assert_eq!(fatal(&["a", "a", "a", "b", "b"], 2), Vec::<String>::new());
    }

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
