//! Checks that hold at every instant while groups move and split, and those for the end of a run.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_core::control::{self, GroupReplicas, NodeSet};
use eunoe_core::data::{self, SplitRow};
use eunoe_core::{ShardMap, ShardRange};
use eunoe_raft::GroupHandle;
use eunoe_types::{GroupId, LogPosition};

use crate::world::World;
use crate::world::checks::ciphertext::Envelopes;
use crate::world::coverage::Event;
use crate::world::faults::nemesis::MS;
use crate::world::net::Micros;
use crate::world::run::RECOVER_MAX;
use crate::world::settings::DATA_GROUPS;

/// Interval between checks of the table, of the applied entries and of the purged count.
const CHECK_INTERVAL: Micros = 10 * MS;
/// Interval between scans for new envelopes.
const SCAN_INTERVAL: Micros = 500 * MS;
/// An even cluster must move nothing for this long.
const QUIET: Micros = 5_000 * MS;

/// What the checks remember.
#[derive(Default)]
pub(crate) struct MoveChecks {
    envelopes: Envelopes,
    /// The number of erased keys for which the disks were searched.
    purged: u64,
    /// The newest entry that any replica has applied.
    applied: BTreeMap<GroupId, LogPosition>,
    /// The shards for which each group accepts writes after that entry.
    shards: BTreeMap<GroupId, ShardRange>,
    /// Each group's replicas, and the nodes that it has left.
    replicas: BTreeMap<GroupId, (NodeSet, NodeSet)>,
}

/// `None` if the state cannot be read.
fn writable_shards(replica: &GroupHandle) -> Option<ShardRange> {
    let own = replica.with_view(SplitRow::read).ok()?.ok()?;
    own.map(|own| own.shards)
        .or_else(|| ShardMap::initial(DATA_GROUPS).shards(replica.id()))
}

impl World {
    pub(super) fn check_moves(&mut self) {
        let Some(mut checks) = self.moves.take_if(|_| self.now.is_multiple_of(CHECK_INTERVAL)) else {
            return;
        };
        let cores = self.nodes.iter().filter_map(|node| node.core());
        let replicas = cores
            .flat_map(|core| core.raft().groups())
            .filter(|group| !group.id().is_control());
        for replica in Vec::from_iter(replicas) {
            let (id, Some(at)) = (replica.id(), replica.applied()) else {
                continue;
            };
            let newest = checks.applied.entry(id).or_insert(at);
            // The terms of one history never fall.
            if (at.index <= newest.index && at.term > newest.term)
                || (at.index >= newest.index && at.term < newest.term)
            {
                self.violations.insert(format!("group {id} has two histories"));
            }
            if at.index > newest.index {
                *newest = at;
            }
            if at == *newest
                && let Some(shards) = writable_shards(&replica)
            {
                checks.shards.insert(id, shards);
            }
            if self.now.is_multiple_of(SCAN_INTERVAL) && replica.leadership().is_leader {
                let _retried_later =
                    replica.with_view(|view| data::read_own(view, |view| checks.envelopes.record(view)));
            }
        }
        let mut shards = Vec::from_iter(checks.shards.values());
        shards.sort_unstable();
        if shards
            .array_windows()
            .any(|[first, second]| first.last() >= second.first())
        {
            self.violations
                .insert("a shard has two groups that accept writes".to_owned());
        }
        self.count_moves(&mut checks);
        self.check_purged(&mut checks);
        self.moves = Some(checks);
    }

    fn count_moves(&self, checks: &mut MoveChecks) {
        for (id, group) in self.table().iter().flat_map(|table| table.by_id()) {
            let (before, former) = checks
                .replicas
                .entry(id)
                .or_insert_with(|| (group.replicas.clone(), NodeSet::new()));
            for arrived in group.replicas.difference(before) {
                self.coverage.count(if former.contains(arrived) {
                    Event::ReplicaReturned
                } else {
                    Event::ReplicaMoved
                });
            }
            former.extend(before.difference(&group.replicas));
            before.clone_from(&group.replicas);
        }
    }

    /// Searches all disks as soon as more keys count as purged.
    fn check_purged(&mut self, checks: &mut MoveChecks) {
        let purged = self.control(|view| {
            let purged = control::summary(view)?.purged;
            let count = usize::try_from(purged).ok().filter(|_| purged > checks.purged);
            count
                .map(|count| control::erased_keys(view, 0, count))
                .transpose()
        });
        let Some(keys) = purged.flatten() else { return };
        checks.purged = keys.len() as u64;
        let search = checks.envelopes.of(&BTreeSet::from_iter(keys));
        if !search.is_empty() {
            self.coverage.count(Event::PurgedWithMoves);
            let found = self.nodes.iter().filter_map(|node| search.find_on(node).ok()?);
            self.violations
                .extend(found.map(|found| format!("PURGED, but {found}")));
        }
    }

    /// Whether exactly the nodes of the table run each group, and all are its voters.
    pub(super) fn are_moves_done(&self) -> bool {
        let is_done = |(id, group): (GroupId, &GroupReplicas)| {
            let matches = self
                .nodes
                .iter()
                .filter_map(|node| Some((node.id, node.core()?)))
                .all(|(node, core)| {
                    let members = core.raft().group(id).map(|replica| replica.leadership().members);
                    let members =
                        members.map(|members| (members.nodes.len(), NodeSet::from_iter(members.voters)));
                    members
                        == group
                            .replicas
                            .contains(&node)
                            .then(|| (3, group.replicas.clone()))
                });
            matches && !group.is_changing()
        };
        self.table().is_some_and(|table| table.by_id().all(is_done))
    }

    /// After all faults are healed, waits until the moves have stopped and everything erased is purged.
    pub(in crate::world) fn await_moves(&mut self) -> Option<String> {
        self.moves.as_ref()?;
        let end = self.now + RECOVER_MAX;
        // Clocks that differ by days make the oldest erasure look old, which pauses the balancer only until the purge.
        while self.now < end {
            let version = self.table()?.version;
            self.run_for(QUIET);
            let is_purged = self.control(|view| control::is_purged(view, control::erased_count(view)?));
            if self.are_moves_done() && self.table()?.version == version && is_purged == Some(true) {
                return None;
            }
        }
        Some(format!("the moves or the purge did not end: {:?}", self.table()))
    }
}
