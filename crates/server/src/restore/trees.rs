//! Selects the key trees for a restore: the newest that the old-cluster nodes' shares can decrypt. These need
//! not be the last ones exported. A vault retains the share of the last root whose export the control group
//! recorded (docs/design/erasure.md, rule R20), and a leader may have written a later epoch's backup set
//! without recording it.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_cluster::custody::custodian;
use eunoe_core::control::{self, RootRow, ShareKeys, Sharing};
use eunoe_raft::Node;
use eunoe_store::{RocksStates, StateFactory as _};
use eunoe_types::{GroupId, NodeId};
use eunoe_vault::Slot;

use super::archive::{self, Replayed, Until};
use super::backup_sets::Set;
use super::offline_control::OfflineControl;
use super::old_cluster::{self, OldClusterNode, ProbeResult};
use super::{RestoreContext, RestoreError, kind_label, vault_copies};

/// The selected key trees and the nodes whose shares decrypt them.
pub(super) struct SelectedKeyTrees {
    pub(super) set: Set,
    /// The control group state that contains them.
    pub(super) offline: OfflineControl,
    /// What the archive has added to that.
    pub(super) replayed: Replayed,
    /// Their root.
    pub(super) root: RootRow,
    /// The vault slot of the root's shares.
    pub(super) slot: Slot,
    /// The nodes that offer a share of the root, each with its slot. For a holder that was away when the root
    /// was generated, that is the slot of the earlier share that decrypts its deferred one.
    pub(super) holders: Vec<OfferedShare>,
    /// The nodes that offer only shares of other roots, each with one of those slots.
    pub(super) others: Vec<OfferedShare>,
    /// Whether any node has a share of a root that is unknown to these key trees.
    pub(super) is_behind: bool,
    /// The old cluster's voters, before and after any membership change in progress.
    pub(super) voters: Vec<Vec<NodeId>>,
    /// Names of newer key trees that no share can decrypt.
    pub(super) passed_over: Vec<String>,
}

/// An old-cluster node and the slot of one share that it offers.
pub(super) type OfferedShare = (OldClusterNode, Slot);

/// An old-cluster node and the shares that it offers; `None` if it is unreachable.
type Offer = (NodeId, Option<Vec<Slot>>);

/// The shares that reconstruct a root.
struct NeededShares {
    /// The root's slot.
    slot: Slot,
    threshold: usize,
    /// The slot that each holder must offer.
    slots: BTreeMap<NodeId, Slot>,
}

impl NeededShares {
    fn new(sharing: &Sharing, slot: Slot, keys: Option<&ShareKeys>) -> Self {
        let slot_of = |node| {
            keys.and_then(|keys| keys.of(node))
                .map_or(slot, |key| key.root.into())
        };
        Self {
            slot,
            threshold: sharing.threshold.into(),
            slots: sharing
                .holders
                .iter()
                .map(|node| (*node, slot_of(*node)))
                .collect(),
        }
    }

    /// Returns the holders that offer their shares, and those that are unreachable.
    fn holders(&self, offers: &[Offer]) -> (Vec<NodeId>, Vec<NodeId>) {
        let mut present = Vec::new();
        let mut unreachable = Vec::new();
        for (node, offer) in offers {
            match (self.slots.get(node), offer) {
                (Some(slot), Some(shares)) if shares.contains(slot) => present.push(*node),
                (Some(_), None) => unreachable.push(*node),
                (Some(_) | None, _) => {}
            }
        }
        (present, unreachable)
    }
}

/// Whether the offered shares suffice to reconstruct a root.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ShareSufficiency {
    /// They suffice.
    Enough,
    /// They would suffice if unreachable old-cluster nodes have the missing shares.
    Undetermined,
    /// They can never suffice.
    Insufficient,
}

/// Searches the key trees, newest first, for ones whose root enough old-cluster nodes have shares of.
pub(super) async fn choose(
    context: &RestoreContext<'_>,
    states: &RocksStates,
    node: &Node,
    sets: Vec<Set>,
) -> Result<SelectedKeyTrees, RestoreError> {
    let mut refusal = None;
    let mut passed_over = Vec::new();
    let mut offered = None::<BTreeSet<u64>>;
    let mut rolled_back = None;
    let attempts = sets
        .iter()
        .flat_map(|set| [(set, Until::End), (set, Until::NextEpoch)]);
    let mut is_in_later_epoch = false;
    for (set, until) in Vec::from_iter(attempts) {
        let header = set.0.header;
        let is_offered = offered
            .as_ref()
            .is_none_or(|epochs| epochs.contains(&header.epoch));
        let is_repeated = until == Until::NextEpoch && !is_in_later_epoch;
        if !is_offered || is_repeated {
            continue;
        }
        let mut offline = load_control_state(context, states, node, set).await?;
        let replayed = archive::replay(context.destination, &mut offline, until).await?;
        let root = control::root(&offline.view())?.ok_or(RestoreError::Damaged("it has no root"))?;
        let epoch = control::epoch(&offline.view())?.ok_or(RestoreError::Damaged("it has no epoch"))?;
        is_in_later_epoch = epoch.epoch > header.epoch;
        let slot = custodian::slot_of(&epoch)?;
        let is_admitted = |node: &control::NodeRow| node.state.is_admitted();
        let mut probed =
            old_cluster::probe_all(&offline.view(), context.config, context.material, &is_admitted).await?;
        if let Some((old_node, _)) = probed.iter().find(|(_, probe)| *probe == ProbeResult::Running) {
            return Err(RestoreError::StillRunning(old_node.node));
        }
        vault_copies::stand_in(&offline.view(), context.config, context.options, &mut probed)?;
        let offers: Vec<Offer> = probed
            .iter()
            .map(|(old_node, result)| (old_node.node, result.offer()))
            .collect();
        let keys = control::current_share_keys(&offline.view())?;
        let needed = NeededShares::new(&root.sharing, slot, keys.as_ref());
        // A former cluster with the same configuration has another.
        let genesis = control::genesis(&offline.view())?;
        match sufficiency(&needed, &offers) {
            ShareSufficiency::Enough => {
                if let Some((_, node)) = rolled_back.filter(|(of, _)| *of == genesis) {
                    return Err(RestoreError::RolledBack(node, header.name()));
                }
                let voters = offline.voters()?;
                check_majority(&voters, &nodes_with_shares(&offers), &context.options.lost)?;
                let known = control::roots(&offline.view())?;
                let known = known.iter().map(|(epoch, attempt, _)| (*epoch, *attempt));
                let (holders, others) = partition_by_share(probed, &needed);
                return Ok(SelectedKeyTrees {
                    holders,
                    others,
                    is_behind: is_behind(&known.collect(), slot, &offers),
                    voters,
                    set: set.clone(),
                    offline,
                    replayed,
                    root,
                    slot,
                    passed_over,
                });
            }
            ShareSufficiency::Undetermined => return Err(too_few(&needed, &offers)),
            // No vault retains the share of a root without an export, so the set's own may be needed.
            ShareSufficiency::Insufficient if is_in_later_epoch => continue,
            ShareSufficiency::Insufficient => {
                rolled_back = skip(set, &root, &offers)
                    .map(|node| (genesis, node))
                    .or(rolled_back);
                passed_over.push(header.name());
                refusal.get_or_insert_with(|| too_few(&needed, &offers));
            }
        }
        let epochs = offers.iter().filter_map(|(_, offer)| offer.as_ref());
        offered.get_or_insert_with(|| epochs.flatten().map(|slot| slot.epoch).collect());
    }
    Err(refusal.unwrap_or(RestoreError::NoSet(kind_label(control::BackupSetKind::Keys))))
}

/// Logs that key trees cannot be decrypted. Returns a node that had stored a share of their root, and now offers only
/// earlier shares.
fn skip((set, _): &Set, root: &RootRow, offers: &[Offer]) -> Option<NodeId> {
    let name = set.header.name();
    let epoch = set.header.epoch;
    tracing::warn!(
        name,
        epoch,
        "no old-cluster node has a share that decrypts these key trees; trying older ones"
    );
    let stored_by = &root.commitments.as_ref()?.stored_by;
    offers.iter().find_map(|(node, offer)| {
        let newest = offer.as_ref()?.iter().map(|slot| slot.epoch).max()?;
        (newest < epoch && stored_by.contains(node)).then_some(*node)
    })
}

/// Loads a backup set's control group state, replacing the previous one.
async fn load_control_state(
    context: &RestoreContext<'_>,
    states: &RocksStates,
    node: &Node,
    set: &Set,
) -> Result<OfflineControl, RestoreError> {
    let fetched = context.fetch(set).await?;
    let from = fetched
        .get(&GroupId::CONTROL)
        .ok_or(RestoreError::Damaged("it has no control group"))?;
    let control = states.open(GroupId::CONTROL)?;
    let control = states.replace(GroupId::CONTROL, control, &from.state_dir())?;
    let index = set.0.parts[0].index;
    Ok(OfflineControl::new(
        control,
        index,
        context.config.node_id,
        node.clone(),
    ))
}

fn sufficiency(needed: &NeededShares, offers: &[Offer]) -> ShareSufficiency {
    let (present, unreachable) = needed.holders(offers);
    let have = present.len();
    let may_have = unreachable.len();
    let needed = needed.threshold;
    match (have >= needed, have + may_have >= needed) {
        (true, _) => ShareSufficiency::Enough,
        (false, true) => ShareSufficiency::Undetermined,
        (false, false) => ShareSufficiency::Insufficient,
    }
}

/// Returns whether any node offers a share of a root newer than these key trees, that is, one not in `known`.
fn is_behind(known: &BTreeSet<(u64, u64)>, slot: Slot, offers: &[Offer]) -> bool {
    let mut offered = offers.iter().filter_map(|(_, offer)| offer.as_ref()).flatten();
    offered.any(|share| share.epoch > slot.epoch && !known.contains(&(share.epoch, share.attempt.into())))
}

/// Splits the nodes into those that offer a share of the root and those that offer other shares.
fn partition_by_share(
    probed: Vec<(OldClusterNode, ProbeResult)>,
    needed: &NeededShares,
) -> (Vec<OfferedShare>, Vec<OfferedShare>) {
    let mut holders = Vec::new();
    let mut others = Vec::new();
    for (old_node, result) in probed {
        if let Some(slot) = needed.slots.get(&old_node.node).filter(|slot| result.has(**slot)) {
            holders.push((old_node, *slot));
        } else if let Some(share) = result.offer().and_then(|shares| shares.first().copied()) {
            others.push((old_node, share));
        }
    }
    (holders, others)
}

/// Returns the nodes that offer any share.
fn nodes_with_shares(offers: &[Offer]) -> Vec<NodeId> {
    let has_any = |offer: &&Offer| offer.1.as_ref().is_some_and(|shares| !shares.is_empty());
    offers.iter().filter(has_any).map(|(node, _)| *node).collect()
}

/// Refuses to start a new incarnation while the old cluster could continue. That is the case if a majority of
/// its voters, holders of the root or not, have neither handed over a share (after which a node never runs
/// again) nor been declared lost by the operator. Recovery holders can supply the root without those voters,
/// and a person that the voters later erased would remain readable here. A membership change in progress may
/// or may not have completed, so neither configuration may have a majority left.
pub(super) fn check_majority(
    sides: &[Vec<NodeId>],
    given: &[NodeId],
    lost: &[u64],
) -> Result<(), RestoreError> {
    let may_run = |node: &&NodeId| !given.contains(node) && !lost.contains(&node.0);
    for voters in sides {
        let running: Vec<NodeId> = voters.iter().filter(may_run).copied().collect();
        if 2 * running.len() > voters.len() {
            return Err(RestoreError::OldMajorityMayRun(running));
        }
    }
    Ok(())
}

/// Returns the error that explains why the offered shares cannot decrypt the key trees.
fn too_few(needed: &NeededShares, offers: &[Offer]) -> RestoreError {
    let offered = offers.iter().filter_map(|(_, offer)| offer.as_ref()).flatten();
    let newest = offered.map(|share| share.epoch).max().unwrap_or_default();
    if newest > needed.slot.epoch && sufficiency(needed, offers) == ShareSufficiency::Insufficient {
        return RestoreError::OldKeys {
            exported: needed.slot.epoch,
            current: newest,
        };
    }
    let (present, unreachable) = needed.holders(offers);
    RestoreError::TooFewShares {
        needed: needed.threshold,
        present,
        unreachable,
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn sharing() -> Sharing {
        Sharing {
            holders: vec![NodeId(1), NodeId(2), NodeId(3)],
            threshold: 2,
        }
    }

    fn slot(epoch: u64) -> Slot {
        Slot { epoch, attempt: 1 }
    }

    fn check(epoch: u64, offers: [Option<&[u64]>; 3]) -> ShareSufficiency {
        let shares = |epochs: &[u64]| epochs.iter().map(|epoch| slot(*epoch)).collect();
        let offers = (1..).zip(offers);
        let offers: Vec<Offer> = offers
            .map(|(node, offer)| (NodeId(node), offer.map(shares)))
            .collect();
        sufficiency(&NeededShares::new(&sharing(), slot(epoch), None), &offers)
    }

    /// The trees of epoch 5 were written but never recorded, so the vaults retained the share of epoch 4 and
    /// destroyed that of epoch 5 when epoch 6 started.
    #[test]
    fn selects_trees_with_a_retained_share_over_newer_ones() {
        let retained: Option<&[u64]> = Some(&[4, 6]);
        assert_eq!(
            check(5, [retained, retained, None]),
            ShareSufficiency::Insufficient
        );
        assert_eq!(check(4, [retained, retained, None]), ShareSufficiency::Enough);
    }

    #[test]
    fn newer_trees_are_not_skipped_while_a_holder_is_unreachable() {
        let newer: Option<&[u64]> = Some(&[4, 5]);
        let older: Option<&[u64]> = Some(&[4]);
        assert_eq!(check(5, [newer, older, None]), ShareSufficiency::Undetermined);
        assert_eq!(check(5, [newer, older, older]), ShareSufficiency::Insufficient);
        assert_eq!(check(5, [newer, newer, None]), ShareSufficiency::Enough);
        assert_eq!(check(5, [None, None, None]), ShareSufficiency::Undetermined);
    }

    /// Epoch 5 came after the trees of epoch 4 were exported. They know of its attempt 1.
    #[test]
    fn share_of_an_unknown_root_shows_that_the_trees_are_behind() {
        let known = BTreeSet::from([(4, 1), (5, 1)]);
        let check = |shares: &[(u64, u32)]| {
            let shares = shares.iter().map(|(epoch, attempt)| Slot {
                epoch: *epoch,
                attempt: *attempt,
            });
            let offers: [Offer; 2] = [(NodeId(1), None), (NodeId(2), Some(shares.collect()))];
            is_behind(&known, slot(4), &offers)
        };
        assert!(!check(&[]) && !check(&[(3, 9), (4, 1), (5, 1)]));
        assert!(check(&[(4, 1), (5, 2)]) && check(&[(6, 1)]));
    }

    /// Node 3 was down when the root was shared, so only nodes 1 and 2 and recovery holders 6 and 7 have
    /// shares.
    #[test]
    fn voters_without_a_share_count_towards_the_old_majority() {
        let voters = [[1, 2, 3].map(NodeId).to_vec()];
        let share = || Some(vec![slot(4)]);
        let offers: [Offer; 5] = [
            (NodeId(1), share()),
            (NodeId(2), None),
            (NodeId(3), Some(Vec::new())),
            (NodeId(6), share()),
            (NodeId(7), share()),
        ];
        let given = nodes_with_shares(&offers);
        assert_eq!(given, [1, 6, 7].map(NodeId));
        let refused = check_majority(&voters, &given, &[]);
        assert_matches!(
            &refused, Err(RestoreError::OldMajorityMayRun(running)) if *running == [2, 3].map(NodeId),
            "{refused:?}"
        );
        assert!(check_majority(&voters, &given, &[3]).is_ok());
        assert!(check_majority(&voters, &[1, 2].map(NodeId), &[]).is_ok());
    }

    /// Two nodes are only half of all four, but a majority of both the old and the new configuration.
    #[test]
    fn both_sides_of_a_membership_change_are_checked() {
        let sides = [[1, 2, 3], [1, 2, 4]].map(|side| side.map(NodeId).to_vec());
        assert!(check_majority(&sides, &[3, 4].map(NodeId), &[]).is_err());
        assert!(check_majority(&sides, &[1, 3].map(NodeId), &[]).is_err());
        assert!(check_majority(&sides, &[1, 2].map(NodeId), &[]).is_ok());
    }

    /// Node 3 last stored a share in epoch 2, and its share of epoch 5 is deferred to that one.
    #[test]
    fn absent_holder_counts_only_with_the_share_that_defines_its_key() {
        let key = |(node, epoch)| control::ShareKey {
            node: NodeId(node),
            root: slot(epoch).into(),
            public: [0; 32],
        };
        let keys = ShareKeys {
            root: slot(5).into(),
            keys: [(1, 5), (2, 5), (3, 2)].map(key).to_vec(),
            reserve: Vec::new(),
        };
        let needed = NeededShares::new(&sharing(), slot(5), Some(&keys));
        for (epoch, expected) in [(2, ShareSufficiency::Enough), (1, ShareSufficiency::Undetermined)] {
            let offers = [(1, Some(vec![slot(5)])), (2, None), (3, Some(vec![slot(epoch)]))];
            assert_eq!(
                sufficiency(&needed, &offers.map(|(node, offer)| (NodeId(node), offer))),
                expected
            );
        }
    }

    #[test]
    fn share_of_another_attempt_does_not_count() {
        let other = Slot { epoch: 5, attempt: 2 };
        let offers = [1, 2, 3].map(|node| (NodeId(node), Some(vec![other])));
        assert_eq!(
            sufficiency(&NeededShares::new(&sharing(), slot(5), None), &offers),
            ShareSufficiency::Insufficient
        );
    }
}
