//! Gauges that a node reports when its metrics are collected.

use std::sync::{Arc, Weak};

use eunoe_chat::ledger::buffer::Ledger;
use eunoe_cluster::backup::key_export;
use eunoe_cluster::clock::cluster_clock::ClockStatus;
use eunoe_cluster::config::placement::seconds_left;
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::env;
use eunoe_cluster::health::HealthState;
use eunoe_cluster::telemetry::attribute::Attribute;
use eunoe_cluster::telemetry::metrics::{self, Definition, Observed, observe};
use eunoe_core::{StateView, control};
use eunoe_node::node::Node;
use eunoe_raft::{GroupStatus, RaftNode};
use eunoe_rights::accountability::breach::deadline::earliest_deadline;
use eunoe_rights::cases::deadline::overdue_cases;
use eunoe_store::{LogEngine as _, LogStats, RocksStates, SegmentLog};
use eunoe_types::{Fault, GroupId, NodeId};
use tokio::time::Instant;

/// Registers the gauges. They report values for as long as the node exists.
pub(super) fn observe_all(core: &Node, log: &SegmentLog, states: Arc<RocksStates>) {
    let shared = &core.shared;
    if !shared.config.recovery {
        observe_seal(shared);
        observe_clock(shared);
        observe_links(shared);
        observe_rights(shared, &core.service_state.ledger);
    }
    of_node(
        &core.rollbacks,
        &metrics::NODES_QUARANTINED,
        |rollbacks, observed| {
            observed.set(rollbacks.quarantined().len() as f64, &[]);
        },
    );
    of_node(shared, &metrics::EPOCH, |shared, observed| {
        if let Ok(keys) = shared.keyring.unsealed() {
            observed.set(keys.epoch() as f64, &[]);
        }
    });
    of_node(shared, &metrics::LEASE_LEFT, |shared, observed| {
        observed.set(shared.keyring.lease().left_ms() as f64 / 1e3, &[]);
    });
    of_control(shared, &metrics::OLDEST_FENCE, |view, observed| {
        let age = control::oldest_fence(view)?.map_or(0, |fenced| env::now().0.saturating_sub(fenced.0));
        observed.set(age as f64 / 1e3, &[]);
        Ok(())
    });
    of_control(shared, &metrics::ERASURES_BRAKED, |view, observed| {
        observed.set(control::brake_use(view, None)?.waiting as f64, &[]);
        Ok(())
    });
    of_node(shared, &metrics::RETENTION_OVERDUE, |shared, observed| {
        observed.set(shared.overdue_ms() as f64 / 1e3, &[]);
    });
    of_node(shared, &metrics::PURGE_DEADLINE, |shared, observed| {
        observed.set(shared.config.erasure.purge_deadline_s.into(), &[]);
    });
    of_control(shared, &metrics::OLDEST_UNPURGED, |view, observed| {
        let age = control::oldest_unpurged_ms(view, 0, env::now())?;
        observed.set(age as f64 / 1e3, &[]);
        Ok(())
    });
    observe_shares(shared);
    observe_backups(shared);
    of_node(shared, &metrics::DRAINING, |shared, observed| {
        let draining = shared.is_draining() || shared.health.get() == HealthState::Draining;
        observed.set(f64::from(u8::from(draining)), &[]);
    });
    of_node(shared, &metrics::SERVING, |shared, observed| {
        let serving = shared.health.get() == HealthState::Serving && shared.health.impaired().is_none();
        observed.set(f64::from(u8::from(serving)), &[]);
    });
    observe_keyring(shared);
    observe_residency(shared);
    observe_storage(log, states);
    observe_groups(shared);
    observe_replicas(shared);
}

fn observe_replicas(shared: &Arc<NodeContext>) {
    of_node(shared, &metrics::REPLICAS, |shared, observed| {
        observed.set(
            shared.groups().map_or(0, |groups| groups.replicas().len()) as f64,
            &[],
        );
    });
    of_node(shared, &metrics::REPLICAS_WANTED, |shared, observed| {
        let table = shared.groups().ok().and_then(|groups| groups.table());
        observed.set(table.map_or(0, |table| table.settings.replicas).into(), &[]);
    });
    of_node(shared, &metrics::GROUP_MOVING, |shared, observed| {
        let Ok(groups) = shared.groups() else { return };
        let table = groups.table();
        for id in (1..=groups.shards().count()).map(GroupId) {
            let nodes = table.as_ref().and_then(|table| table.group(id));
            let is_moving = nodes.is_some_and(|nodes| nodes.is_changing());
            observed.set(f64::from(u8::from(is_moving)), &[Attribute::Group(id)]);
        }
    });
    of_node(shared, &metrics::DISK_FULL, |shared, observed| {
        observed.set(f64::from(u8::from(shared.disk_is_full())), &[]);
    });
    of_node(shared, &metrics::DISK_HEADROOM, |shared, observed| {
        if let Some(bytes) = shared.own_headroom() {
            observed.set(bytes as f64, &[]);
        }
    });
}

fn observe_backups(shared: &Arc<NodeContext>) {
    of_node(shared, &metrics::KEYS_EXPORTED, observe_export);
    of_node(shared, &metrics::UNSAVED_DECISIONS_AGE, observe_unsaved);
    of_node(shared, &metrics::HAS_LAST_EXPORT, |shared, observed| {
        if let Some(has) = shared.has_last_export() {
            observed.set(f64::from(u8::from(has)), &[]);
        }
    });
    of_node(shared, &metrics::BACKUP_INTERVAL, |shared, observed| {
        if let Some(interval) = shared.config.backup.as_ref().and_then(|it| it.interval) {
            observed.set(interval.as_secs_f64(), &[]);
        }
    });
    of_node(shared, &metrics::DATA_BACKUP_AGE, |shared, observed| {
        let created = || {
            Some(
                shared
                    .groups()
                    .ok()?
                    .control()
                    .with_view(control::genesis)
                    .ok()?
                    .ok()??
                    .created,
            )
        };
        if let Some(since) = shared
            .backup_inventory()
            .and_then(|found| found.data_saved.or_else(created))
        {
            observed.set((env::now().0.saturating_sub(since.0) / 1_000) as f64, &[]);
        }
    });
}

fn observe_links(shared: &Arc<NodeContext>) {
    of_node(shared, &metrics::LINK_UP, |shared, observed| {
        for (node, round_trip) in shared.links.own() {
            observed.set(f64::from(round_trip.is_some()), &[Attribute::Node(node)]);
        }
    });
    of_node(shared, &metrics::LINK_ROUND_TRIP, |shared, observed| {
        for (node, round_trip) in shared.links.own() {
            round_trip.inspect(|it| observed.set(it.as_secs_f64(), &[Attribute::Node(node)]));
        }
    });
}

fn observe_keyring(shared: &Arc<NodeContext>) {
    of_node(shared, &metrics::KEYS, |shared, observed| {
        observed.set(shared.keyring.arena().used() as f64, &[]);
    });
    of_control(shared, &metrics::KEY_LEVELS, |view, observed| {
        control::genesis(view)?.inspect(|genesis| observed.set(genesis.levels.into(), &[]));
        Ok(())
    });
    of_node(shared, &metrics::SEARCH_INDEX, |shared, observed| {
        let bytes = shared.keyring.with_search_index(|index| index.bytes());
        observed.set(bytes.unwrap_or_default() as f64, &[]);
    });
    of_node(shared, &metrics::SEARCH_BUILDING, |shared, observed| {
        let is_building = shared.keyring.with_search_index(|index| index.is_building());
        observed.set(f64::from(is_building.unwrap_or_default()), &[]);
    });
}

fn observe_residency(shared: &Arc<NodeContext>) {
    of_control(shared, &metrics::RESIDENCY_ENTRIES_LEFT, |view, observed| {
        let left = (control::RESIDENCY_REPORT_ENTRIES_MAX as u64)
            .saturating_sub(control::residency_entry_count(view)?);
        observed.set(left as f64, &[]);
        Ok(())
    });
    of_node(shared, &metrics::NODES_TOO_NEAR, |shared, observed| {
        observed.set(shared.too_near() as f64, &[]);
    });
    of_node(shared, &metrics::PLACEMENT_LEFT, |shared, observed| {
        for (field, left) in seconds_left(shared.directory.policy(), &shared.config) {
            observed.set(left as f64, &[Attribute::Field(field)]);
        }
    });
}

/// Not registered on a recovery holder, which by design never has the root.
fn observe_seal(shared: &Arc<NodeContext>) {
    of_node(shared, &metrics::UNSEALED, |shared, observed| {
        observed.set(f64::from(u8::from(shared.keyring.unsealed().is_ok())), &[]);
    });
}

/// Registers the counters of rounds and frames.
pub(super) fn observe_rounds(raft: &RaftNode) {
    let rounds = raft.counts();
    let frames = raft.counts();
    observe(&metrics::ROUNDS, move |observed| {
        observed.set(rounds.rounds() as f64, &[])
    });
    observe(&metrics::FRAMES, move |observed| {
        observed.set(frames.frames_with_entries() as f64, &[])
    });
}

fn observe_storage(log: &SegmentLog, states: Arc<RocksStates>) {
    observe(&metrics::BLOCK_CACHE, move |observed| {
        observed.set(states.cached_bytes() as f64, &[]);
    });
    observe(&metrics::STATE_LOOKUPS, |observed| {
        observed.set(eunoe_store::rocks::lookups() as f64, &[]);
    });
    observe(&metrics::STATE_SCANS, |observed| {
        observed.set(eunoe_store::rocks::scans() as f64, &[]);
    });
    observe(&metrics::STATE_WRITES, |observed| {
        observed.set(eunoe_store::rocks::written_rows() as f64, &[]);
    });
    of_log(log, &metrics::LOG_SYNCS, |log| log.syncs as f64);
    of_log(log, &metrics::LOG_BATCHES, |log| log.batches as f64);
    of_log(log, &metrics::LOG_RECORDS, |log| log.records as f64);
    of_log(log, &metrics::LOG_BYTES, |log| log.bytes as f64);
    of_log(log, &metrics::LOG_STALLED, |log| log.stalled_us as f64 / 1e6);
}

fn observe_shares(shared: &Arc<NodeContext>) {
    of_control(shared, &metrics::OLDEST_ROOT, |view, observed| {
        for (node, holder) in control::holders(view)? {
            observed.set(holder.oldest() as f64, &[Attribute::Node(node)]);
        }
        Ok(())
    });
    of_node(shared, &metrics::SHARE_KEPT, |shared, observed| {
        // A share in an unresponsive vault is unusable.
        let keeps = shared.keeps_share() == Some(true) && !shared.vault_is_unresponsive();
        observed.set(f64::from(u8::from(keeps)), &[]);
    });
    of_control(shared, &metrics::ROOT_THRESHOLD, |view, observed| {
        if let Some(root) = control::root(view)? {
            observed.set(root.sharing.threshold.into(), &[]);
        }
        Ok(())
    });
    of_control(shared, &metrics::ROOT_HOLDERS, |view, observed| {
        if let Some(commitments) = control::root(view)?.and_then(|root| root.commitments) {
            observed.set(commitments.stored_by.len() as f64, &[]);
        }
        Ok(())
    });
}

fn observe_groups(shared: &Arc<NodeContext>) {
    of_leaders(shared, &metrics::GROUP_LEADER, |own, leader| leader == Some(own));
    of_leaders(shared, &metrics::GROUP_HAS_LEADER, |_, leader| leader.is_some());
    of_groups(shared, &metrics::GROUP_JOINT, |group| {
        Some(u64::from(group.leadership.members.is_changing()))
    });
    of_groups(shared, &metrics::GROUP_VOTERS, |group| {
        Some(group.leadership.members.voters.len() as u64)
    });
    of_node(shared, &metrics::GROUP_VOTES, |shared, observed| {
        for group in statuses(shared) {
            let votes = group.leadership.members.is_voter(shared.config.node_id);
            observed.set(f64::from(u8::from(votes)), &[Attribute::Group(group.group)]);
        }
    });
    of_groups(shared, &metrics::GROUP_TERM, |group| Some(group.leadership.term));
    of_groups(shared, &metrics::GROUP_LAST_LOG, |group| group.last_log);
    of_groups(shared, &metrics::GROUP_APPLIED, |group| {
        Some(group.applied?.index)
    });
    of_groups(shared, &metrics::GROUP_SNAPSHOT, |group| {
        Some(group.snapshot?.index)
    });
    of_groups(shared, &metrics::GROUP_LOG_BYTES, |group| {
        Some(group.live_log_bytes)
    });
    of_node(shared, &metrics::TIME_SINCE_QUORUM, |shared, observed| {
        for (group, elapsed) in shared.quorums.time_without_quorum(Instant::now()) {
            observed.set(elapsed.as_secs_f64(), &[Attribute::Group(group)]);
        }
    });
    of_node(shared, &metrics::GROUP_LAG, |shared, observed| {
        for group in statuses(shared) {
            for follower in &group.replication {
                let labels = [Attribute::Group(group.group), Attribute::Node(follower.node)];
                observed.set(follower.lag as f64, &labels);
            }
        }
    });
}

fn of_node<T: Send + Sync + 'static>(
    shared: &Arc<T>,
    definition: &'static Definition,
    values: impl Fn(&T, &Observed<'_>) + Send + Sync + 'static,
) {
    let shared: Weak<T> = Arc::downgrade(shared);
    observe(definition, move |observed| {
        if let Some(shared) = shared.upgrade() {
            values(&shared, observed);
        }
    });
}

/// Reports nothing if the state cannot be read. The code that depends on the state shuts the node down.
fn of_control(
    shared: &Arc<NodeContext>,
    definition: &'static Definition,
    values: fn(&dyn StateView, &Observed<'_>) -> Result<(), Fault>,
) {
    of_node(shared, definition, move |shared, observed| {
        if let Some(control) = shared.group(GroupId::CONTROL) {
            let _result = control.with_view(|view| values(view, observed));
        }
    });
}

/// Reports whether the current key trees are exported, if the cluster uses backups.
fn observe_export(shared: &NodeContext, observed: &Observed<'_>) {
    let Some(group) = shared.group(GroupId::CONTROL) else {
        return;
    };
    let _result = group.with_view(|view| {
        if key_export::can_export(shared) || control::uses_backups(view)? {
            observed.set(f64::from(u8::from(!control::awaits_export(view, true)?)), &[]);
        }
        Ok::<_, Fault>(())
    });
}

/// Reports for how long the oldest unsaved decision has waited, if the cluster uses backups.
fn observe_unsaved(shared: &NodeContext, observed: &Observed<'_>) {
    let Some(group) = shared.group(GroupId::CONTROL) else {
        return;
    };
    let _result = group.with_view(|view| {
        let row = control::ArchiveRow::read(view)?;
        if control::uses_backups(view)? {
            let age_ms = env::now().0.saturating_sub(row.unsaved_since.0);
            let age = std::time::Duration::from_millis(if row.unsaved() > 0 { age_ms } else { 0 });
            observed.set(age.as_secs_f64(), &[]);
        }
        Ok::<_, Fault>(())
    });
}

fn of_log(log: &SegmentLog, definition: &'static Definition, value: fn(LogStats) -> f64) {
    let log = log.clone();
    observe(definition, move |observed| {
        observed.set(value(log.stats()), &[]);
    });
}

fn of_groups(
    shared: &Arc<NodeContext>,
    definition: &'static Definition,
    value: fn(&GroupStatus) -> Option<u64>,
) {
    of_node(shared, definition, move |shared, observed| {
        for group in statuses(shared) {
            if let Some(value) = value(&group) {
                observed.set(value as f64, &[Attribute::Group(group.group)]);
            }
        }
    });
}

/// Reports for each group whether `holds` for this node and the group's leader.
fn of_leaders(
    shared: &Arc<NodeContext>,
    definition: &'static Definition,
    holds: fn(NodeId, Option<NodeId>) -> bool,
) {
    of_node(shared, definition, move |shared, observed| {
        let Ok(groups) = shared.groups() else { return };
        for group in &groups.local() {
            let value = holds(group.node_id(), shared.leader_of(group));
            observed.set(f64::from(u8::from(value)), &[Attribute::Group(group.id())]);
        }
    });
}

fn observe_clock(shared: &Arc<NodeContext>) {
    of_node(shared, &metrics::CLOCK_OFFSET, |shared, observed| {
        let offsets = clock_status(shared)
            .into_iter()
            .flat_map(|status| status.offsets_ms);
        for (_, offset_ms) in offsets.filter(|(node, _)| *node == shared.config.node_id) {
            observed.set(offset_ms as f64 / 1e3, &[]);
        }
    });
    of_node(shared, &metrics::CLOCK_UNCONFIRMED, |shared, observed| {
        if let Some(status) = clock_status(shared) {
            observed.set(status.unconfirmed_ms as f64 / 1e3, &[]);
        }
    });
}

fn clock_status(shared: &NodeContext) -> Option<ClockStatus> {
    shared.groups().ok()?.clock().status()
}

fn statuses(shared: &NodeContext) -> Vec<GroupStatus> {
    let groups = shared.groups().ok();
    groups
        .iter()
        .flat_map(|groups| groups.local().into_iter().map(|group| group.status()))
        .collect()
}

fn observe_rights(shared: &Arc<NodeContext>, ledger: &Arc<Ledger>) {
    of_control(shared, &metrics::CASES_OVERDUE, |view, observed| {
        observed.set(overdue_cases(view, env::now())? as f64, &[]);
        Ok(())
    });
    of_control(shared, &metrics::BREACH_DEADLINE, |view, observed| {
        if let Some(due) = earliest_deadline(view)? {
            observed.set((due.0 as f64 - env::now().0 as f64) / 1e3, &[]);
        }
        Ok(())
    });
    of_node(ledger, &metrics::UNUSUAL_READERS, |ledger, observed| {
        observed.set(ledger.unusual_readers(env::now()) as f64, &[]);
    });
    of_node(ledger, &metrics::LEDGER_PENDING, |ledger, observed| {
        observed.set(ledger.pending() as f64, &[]);
    });
    of_control(shared, &metrics::HOLDS_DUE, |view, observed| {
        let holds = control::holds(view, None)?;
        let now = env::now();
        let due = holds
            .iter()
            .filter(|(_, _, hold)| !hold.is_released && hold.review <= now);
        observed.set(due.count() as f64, &[]);
        Ok(())
    });
    of_control(shared, &metrics::RESTORES_UNCONFIRMED, |view, observed| {
        observed.set(control::unconfirmed_tenants(view)? as f64, &[]);
        Ok(())
    });
}
