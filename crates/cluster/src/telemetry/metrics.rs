//! The list of all metrics, and the functions that record them. `docs/operations/metrics.md` has the same
//! list.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use eunoe_raft::MessageStage;
use opentelemetry::KeyValue;
use opentelemetry::metrics::{AsyncInstrument, Counter, Histogram, Meter};

use super::attribute::Attribute;

static METER: OnceLock<Meter> = OnceLock::new();
/// The value of [`APPENDED`], which a meter does not give back.
static APPENDED_SINCE_START: AtomicU64 = AtomicU64::new(0);

/// Starts recording metrics.
pub fn install(meter: Meter) {
    // Telemetry starts once per process, so the meter is not set yet.
    let _first = METER.set(meter);
    MessageStage::install(|stage, time| record_duration(&STAGES, time, &[Attribute::Stage(stage)]));
}

/// The type of a metric.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Kind {
    /// A value that only increases while the process runs.
    Counter,
    /// A current value.
    Gauge,
    /// The number of values below each of these bounds.
    Histogram(&'static [f64]),
}

/// The documented definition of a metric.
#[derive(Clone, Copy, Debug)]
pub struct Definition {
    /// The Prometheus-style name, including the unit.
    pub name: &'static str,
    /// The metric type.
    pub kind: Kind,
    /// The UCUM unit: `s`, `EunoeVariant`, or `1` for counts.
    pub unit: &'static str,
    /// The label names. No label has unbounded values or identifies a person, a tenant or a key.
    pub labels: &'static [&'static str],
    /// The help text.
    pub help: &'static str,
}

/// A metric that is recorded where the event occurs.
pub struct Metric<Instrument> {
    pub(crate) definition: Definition,
    instrument: OnceLock<Instrument>,
}

const LATENCY: Kind = Kind::Histogram(&[
    0.000_5, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0,
]);
const STAGE_LATENCY: Kind = Kind::Histogram(&[
    0.000_1, 0.000_2, 0.000_5, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.5, 2.0,
]);
const SIZE: Kind = Kind::Histogram(&[1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 256.0, 512.0]);

const fn define(
    name: &'static str,
    kind: Kind,
    unit: &'static str,
    labels: &'static [&'static str],
    help: &'static str,
) -> Definition {
    Definition {
        name,
        kind,
        unit,
        labels,
        help,
    }
}

const fn metric<Instrument>(definition: Definition) -> Metric<Instrument> {
    Metric {
        definition,
        instrument: OnceLock::new(),
    }
}

macro_rules! metrics {
    (
        counted { $($counted:ident: $instrument:ty = ($name:literal, $kind:expr, $unit:literal, $labels:expr, $meaning:literal);)* }
        observed { $($observed:ident = ($oname:literal, $okind:expr, $ounit:literal, $olabels:expr, $omeaning:literal);)* }
    ) => {
        $(#[doc = $meaning] pub static $counted: Metric<$instrument> = metric(define($name, $kind, $unit, &$labels, $meaning));)*
        $(#[doc = $omeaning] pub static $observed: Definition = define($oname, $okind, $ounit, &$olabels, $omeaning);)*
        /// All metrics of a node.
        pub static DEFINITIONS: &[&Definition] = &[$(&$counted.definition,)* $(&$observed,)*];
    };
}

metrics! {
    counted {
        CALLS: Histogram<f64> = ("eunoe_call_duration_seconds", LATENCY, "s", ["method", "code"], "Duration of client calls, from the request headers to the end of \
             the response; a stream is recorded when it ends");
        CALLS_REFUSED: Counter<u64> = ("eunoe_refusals_total", Kind::Counter, "1", ["reason"], "Calls, and messages within batches, that were rejected with an \
             error; `TENANT_QUOTA` means that a tenant exceeded its quota");
        APPENDED: Counter<u64> = ("eunoe_appended_messages_total", Kind::Counter, "1", [], "Messages that this node has acknowledged, excluding idempotent retries");
        APPENDED_BYTES: Counter<u64> = ("eunoe_appended_bytes_total", Kind::Counter, "By", [], "Content bytes of the acknowledged messages, as encrypted");
        BACKUP_UPLOADED: Counter<u64> = ("eunoe_backup_uploaded_bytes_total", Kind::Counter, "By", [], "Bytes that this node has uploaded for scheduled backup sets, for the archive, and for other nodes' sets");
        BACKUP_COPY_FAILURES: Counter<u64> = ("eunoe_backup_copy_failures_total", Kind::Counter, "1", [], "Exports of the key trees that uploaded unchanged files, because the backup destination failed to copy one");
        BATCH: Histogram<f64> = ("eunoe_proposal_operations", SIZE, "1", [], "Operations per command that this node proposed to a data group; \
             the histogram's count is the number of commands");
        PROPOSE: Histogram<f64> = ("eunoe_proposal_duration_seconds", LATENCY, "s", [], "Time from submitting a command to its group until the reply \
             arrives or the proposal is abandoned");
        STAGES: Histogram<f64> = ("eunoe_message_stage_duration_seconds", STAGE_LATENCY, "s", ["stage"], "Time in each stage from an append to its delivery: `encrypt`, `round`, `sync`, `replicate`, `apply` and `feed`");
        DECRYPTED: Counter<u64> = ("eunoe_decrypted_messages_total", Kind::Counter, "1", [], "Messages that this node has decrypted; the subscribers of a live message share one decryption");
        BARRIER: Histogram<f64> = ("eunoe_read_barrier_duration_seconds", LATENCY, "s", [], "Time that a read waited for the barriers of its data group and of the control group");
        FENCE: Histogram<f64> = ("eunoe_fence_duration_seconds", LATENCY, "s", [], "Time from an erasure request until it can be answered, with its fence in effect on every node");
        INVARIANT_VIOLATIONS: Counter<u64> = ("eunoe_invariant_violations_total", Kind::Counter, "1", ["group", "invariant"], "State rows found to violate an invariant, counted again in each \
             scrub pass; any non-zero value means corruption or a bug");
        SCRUB_PASSES: Counter<u64> = ("eunoe_scrub_passes_total", Kind::Counter, "1", ["group"], "Scrub passes that checked all rows of a group's state for invariant violations");
        VAULT_ROLLBACKS: Counter<u64> = ("eunoe_vault_rollbacks_total", Kind::Counter, "1", [], "Shares found in the vault after this node attested their \
             destruction, which means that the vault was rolled back from a \
             copy; they were destroyed again");
        COSIGNATURES_MISSED: Counter<u64> = ("eunoe_log_cosignatures_missed_total", Kind::Counter, "1", ["node"], "Transparency log checkpoints that a node did not cosign, because \
             it was not reached in time or its tree differs");
        RECEIPTS_INCOMPLETE: Counter<u64> = ("eunoe_receipts_incomplete_total", Kind::Counter, "1", [], "Receipts requested for a DESTROYED erasure that could not be \
             built from the transparency log's entries; this means a bug, or \
             more nodes than fit in a receipt");
        RELOADS_FAILED: Counter<u64> = ("eunoe_reload_failures_total", Kind::Counter, "1", ["files"], "Failed reloads of changed files (`certificates`, `issuer_keys`, `revoked_keys`); \
             increases every 5 seconds while the files are unusable");
        HANDSHAKES_REFUSED: Counter<u64> = ("eunoe_handshakes_refused_total", Kind::Counter, "1", ["reason"], "TLS handshakes of clients and peers that this node refused (`expired`, \
             `identity`, `incompatible`, `missing`, `revoked`, `untrusted`, `unusable`)");
        CONNECTIONS_CLOSED: Counter<u64> = ("eunoe_connections_over_limit_total", Kind::Counter, "1", [], "Connections closed because their source address reached \
             `limits.client_connections_per_address`; behind a proxy or NAT, \
             all clients share one address");
        SPANS_EXPORTED: Counter<u64> = ("eunoe_telemetry_spans_exported_total", Kind::Counter, "1", [], "Spans that the collector accepted");
        SPANS_DROPPED: Counter<u64> = ("eunoe_telemetry_spans_dropped_total", Kind::Counter, "1", [], "Spans dropped because the queue was full or the collector did not accept them in time");
    }
    observed {
        UNSEALED = ("eunoe_unsealed", Kind::Gauge, "1", [], "1 if the node holds the root, 0 if it is sealed; not reported by recovery holders");
        EPOCH = ("eunoe_root_epoch", Kind::Gauge, "1", [], "Epoch of the root that the node holds");
        LEASE_LEFT = ("eunoe_key_lease_left_seconds", Kind::Gauge, "s", [], "Time for which the node may still use its keys without renewing its lease");
        ERASURES_BRAKED = ("eunoe_erasures_braked", Kind::Gauge, "1", [], "Erasures beyond their tenant's budget, which wait for their hold or for a DPO");
        OLDEST_FENCE = ("eunoe_oldest_fence_age_seconds", Kind::Gauge, "s", [], "Age of the oldest fenced erasure that is not yet re-keyed, \
             excluding those on hold; 0 if there is none");
        CASES_OVERDUE = ("eunoe_cases_overdue", Kind::Gauge, "1", [], "Open cases of data subjects whose deadline has passed, over all tenants");
        BREACH_DEADLINE = ("eunoe_breach_deadline_left_seconds", Kind::Gauge, "s", [], "Time until the earliest deadline for notifying an authority of a \
             breach, over all tenants; negative once it has passed, and absent if there is none");
        UNUSUAL_READERS = ("eunoe_unusual_readers", Kind::Gauge, "1", [], "Readers who read far more people's data than usual on this node within the last hour");
        LEDGER_PENDING = ("eunoe_ledger_pending_entries", Kind::Gauge, "1", [], "Entries of the access ledger that this node has not stored yet; reads wait at 65,536");
        HOLDS_DUE = ("eunoe_holds_review_due", Kind::Gauge, "1", [], "Legal holds whose review date has passed, over all tenants");
        RESTORES_UNCONFIRMED = ("eunoe_restores_unconfirmed", Kind::Gauge, "1", [], "Tenants that are refused until their DPO confirms a restore");
        RETENTION_OVERDUE = ("eunoe_retention_overdue_seconds", Kind::Gauge, "s", [], "How long data whose retention period has expired has remained unfenced; 0 if there is none");
        CLOCK_OFFSET = ("eunoe_clock_offset_seconds", Kind::Gauge, "s", [], "How far the node's wall clock is ahead of the cluster's time; negative if it is behind");
        CLOCK_UNCONFIRMED = ("eunoe_clock_unconfirmed_seconds", Kind::Gauge, "s", [], "How far most wall clocks are ahead of the confirmed time; negative if they are behind, and 0 within 15 minutes");
        OLDEST_UNPURGED = ("eunoe_oldest_dead_bytes_age_seconds", Kind::Gauge, "s", [], "Time since the oldest key erasure for which some node has not yet \
             attested that it purged the ciphertext from its log, state, \
             snapshots and temporary files; 0 if there is none");
        PURGE_DEADLINE = ("eunoe_purge_deadline_seconds", Kind::Gauge, "s", [], "Age that the oldest unpurged ciphertext must not reach: `erasure.purge_deadline_s`");
        OLDEST_ROOT = ("eunoe_oldest_held_root_epoch", Kind::Gauge, "1", ["node"], "Oldest epoch whose root, or a share of it, a node may still hold according to its attestations");
        NODES_QUARANTINED = ("eunoe_nodes_quarantined", Kind::Gauge, "1", [], "Nodes that are quarantined because \
             their disks lost acknowledged entries, and are not removed yet");
        NODES_TOO_NEAR = ("eunoe_nodes_too_near", Kind::Gauge, "1", [], "Nodes whose round-trip time from this node is shorter than light \
             would need between the two sites, as located by operators");
        PLACEMENT_LEFT = ("eunoe_placement_left_seconds", Kind::Gauge, "s", ["field"], "Time for which the placement policy still allows the node's site \
             (`site`) and each sink's site, if a law or an adequacy decision \
             has a known expiry; 0 once it has expired");
        RESIDENCY_ENTRIES_LEFT = ("eunoe_residency_entries_left", Kind::Gauge, "1", [], "Residency entries (locations of nodes and of copies of the data) \
             that the transparency log can still take before a residency report needs \
             pages");
        SHARE_KEPT = ("eunoe_root_share_kept", Kind::Gauge, "1", [], "1 if the node's vault is responding and holds a share of the current root");
        ROOT_THRESHOLD = ("eunoe_root_threshold", Kind::Gauge, "1", [], "Shares required to reconstruct the current root after all nodes \
             have stopped; if fewer remain, all data is lost");
        ROOT_HOLDERS = ("eunoe_root_holders", Kind::Gauge, "1", [], "Nodes that hold a share of the current root according to the log");
        KEYS_EXPORTED = ("eunoe_key_trees_exported", Kind::Gauge, "1", [], "1 if the current epoch's key trees are in the backup destination; \
             no erasure reaches DESTROYED while it is 0. Reported only if the \
             cluster uses backups");
        UNSAVED_DECISIONS_AGE = ("eunoe_backup_unsaved_decisions_age_seconds", Kind::Gauge, "s", [], "Age of the oldest erasure, withdrawal or other decision that the \
             backup destination lacks, or 0. Reported only if the cluster uses \
             backups");
        HAS_LAST_EXPORT = ("eunoe_backup_has_last_export", Kind::Gauge, "1", [], "1 if this node's backup destination has the last export of \
             the key trees; 0 if the nodes' destinations differ or files were \
             lost. Absent while that is unknown");
        DATA_BACKUP_AGE = ("eunoe_backup_data_age_seconds", Kind::Gauge, "s", [], "Age of the oldest part of the newest data backup set that a restore could use, \
             or of the realm if there is none. Absent while that is unknown");
        BACKUP_INTERVAL = ("eunoe_backup_interval_seconds", Kind::Gauge, "s", [], "The configured interval of scheduled backups. Absent without them");
        LOG_UNCOSIGNED = ("eunoe_log_uncosigned_seconds", Kind::Gauge, "s", [], "How long transparency log entries have waited for a checkpoint \
             with the node and witness signatures that the policy requires, as \
             seen by the control group's leader; 0 on other nodes");
        CERTIFICATE_LEFT = ("eunoe_certificate_left_seconds", Kind::Gauge, "s", [], "Time until the node's current certificate or one of its \
             intermediates expires; negative once one has expired");
        AUTHORITY_LEFT = ("eunoe_authority_left_seconds", Kind::Gauge, "s", [], "Time until the trusted authority that issued the node's \
             certificate expires; negative once it has expired");
        DRAINING = ("eunoe_draining", Kind::Gauge, "1", [], "1 while the node is transferring its leaderships and accepting no new work");
        SERVING = ("eunoe_serving", Kind::Gauge, "1", [], "1 while the node is ready for clients, as reported by `/readyz`");
        KEYS = ("eunoe_keys_in_memory", Kind::Gauge, "1", [], "Keys in locked memory, across all caches");
        KEY_LEVELS = ("eunoe_key_tree_levels", Kind::Gauge, "1", [], "Depth of the key trees: 3, or 2 in a cluster that was created for development");
        BLOCK_CACHE = ("eunoe_block_cache_bytes", Kind::Gauge, "By", [], "Bytes in the block cache shared by the state of all groups; included in resident memory");
        SEARCH_INDEX = ("eunoe_search_index_bytes", Kind::Gauge, "By", [], "Memory of the search index; near `limits.search_index_bytes`, older conversations are scanned");
        SEARCH_BUILDING = ("eunoe_search_index_building", Kind::Gauge, "1", [], "1 while the node adds to its search index, and searches scan what it lacks");
        STATE_LOOKUPS = ("eunoe_state_lookups_total", Kind::Counter, "1", [], "Rows looked up by key in RocksDB, across all groups");
        STATE_SCANS = ("eunoe_state_scans_total", Kind::Counter, "1", [], "Ranges read in RocksDB, across all groups");
        STATE_WRITES = ("eunoe_state_written_rows_total", Kind::Counter, "1", [], "Rows put into or deleted from RocksDB, across all groups");
        ROUNDS = ("eunoe_raft_rounds_total", Kind::Counter, "1", [], "Rounds that this node started; the proposals and read barriers of all groups share each");
        FRAMES = ("eunoe_raft_frames_total", Kind::Counter, "1", [], "Frames with log entries that this node sent to its peers");
        LOG_SYNCS = ("eunoe_log_syncs_total", Kind::Counter, "1", [], "Syncs of Raft log files, across all groups");
        LOG_BATCHES = ("eunoe_log_batches_total", Kind::Counter, "1", [], "Batches written to the Raft log");
        LOG_RECORDS = ("eunoe_log_records_total", Kind::Counter, "1", [], "Records written to the Raft log");
        LOG_BYTES = ("eunoe_log_written_bytes_total", Kind::Counter, "By", [], "Bytes written to the Raft log");
        LOG_STALLED = ("eunoe_log_stalled_seconds", Kind::Gauge, "s", [], "How long the oldest pending write to the Raft log has waited; the node shuts down at 20");
        GROUP_LEADER = ("eunoe_group_leader", Kind::Gauge, "1", ["group"], "1 if this node leads the group and has a quorum");
        GROUP_HAS_LEADER = ("eunoe_group_has_leader", Kind::Gauge, "1", ["group"], "1 if this node knows a leader of the group that has a quorum");
        GROUP_JOINT = ("eunoe_group_joint", Kind::Gauge, "1", ["group"], "1 while the group's voters are changing and it needs majorities \
             of both the old and the new voters");
        GROUP_VOTERS = ("eunoe_group_voters", Kind::Gauge, "1", ["group"], "Voters of the group known to this node, running or not; during a \
             change, the union of the old and the new voters");
        GROUP_VOTES = ("eunoe_group_votes", Kind::Gauge, "1", ["group"], "1 if this node is a voter of the group");
        TIME_SINCE_QUORUM = ("eunoe_group_quorum_silence_seconds", Kind::Gauge, "s", ["group"], "Time since this node last saw a quorum in the group: a majority \
             responded to it as the leader, or it heard from a leader");
        GROUP_MOVING = ("eunoe_group_moving", Kind::Gauge, "1", ["group"], "1 while a node joins or leaves the data group, or has yet to delete its copy");
        REPLICAS = ("eunoe_replicas", Kind::Gauge, "1", [], "Data groups of which this node runs a replica");
        REPLICAS_WANTED = ("eunoe_replicas_per_group", Kind::Gauge, "1", [], "Replicas that each data group should have; 0 while every node stores every group");
        DISK_FULL = ("eunoe_disk_full", Kind::Gauge, "1", [], "1 while the disk is at least 80 % full, so that the node gets no more replicas");
        DISK_HEADROOM = ("eunoe_disk_headroom_bytes", Kind::Gauge, "By", [], "Free disk space beyond the reserve; at 0, calls that add data are refused");
        GROUP_TERM = ("eunoe_group_term", Kind::Gauge, "1", ["group"], "Raft term");
        GROUP_LAST_LOG = ("eunoe_group_last_log_index", Kind::Gauge, "1", ["group"], "Index of the last Raft log entry");
        GROUP_APPLIED = ("eunoe_group_applied_index", Kind::Gauge, "1", ["group"], "Index of the last entry applied");
        GROUP_SNAPSHOT = ("eunoe_group_snapshot_index", Kind::Gauge, "1", ["group"], "Index of the last entry in the newest snapshot");
        GROUP_LOG_BYTES = ("eunoe_group_log_bytes", Kind::Gauge, "By", ["group"], "Bytes of Raft log that are not yet purged");
        LINK_UP = ("eunoe_link_up", Kind::Gauge, "1", ["node"], "Whether this node can call a voter, also on a new connection");
        LINK_ROUND_TRIP = ("eunoe_link_round_trip_seconds", Kind::Gauge, "s", ["node"], "Round trip of a call to a voter, while the link works. Lost and late calls raise it once they are a third");
        GROUP_LAG = ("eunoe_group_follower_lag_entries", Kind::Gauge, "1", ["group", "node"], "On the leader: entries by which a member lags");
        PROCESS_CPU = ("eunoe_process_cpu_seconds_total", Kind::Counter, "s", [], "Processor time of the process");
        PROCESS_MEMORY = ("eunoe_process_resident_memory_bytes", Kind::Gauge, "By", [], "Resident memory of the process");
        PROCESS_FDS = ("eunoe_process_open_fds", Kind::Gauge, "1", [], "Open file descriptors of the process");
    }
}

/// Adds `number` to a counter.
pub fn count(metric: &Metric<Counter<u64>>, number: u64, attributes: &[Attribute]) {
    let Some(meter) = METER.get() else { return };
    let Definition { name, unit, help, .. } = metric.definition;
    let instrument = metric.instrument.get_or_init(|| {
        meter
            .u64_counter(name)
            .with_unit(unit)
            .with_description(help)
            .build()
    });
    if attributes.is_empty() {
        instrument.add(number, &[]);
    } else {
        instrument.add(number, &key_values(attributes));
    }
}

/// Counts an acknowledged message.
pub fn count_appended(bytes: u64) {
    APPENDED_SINCE_START.fetch_add(1, Ordering::Relaxed);
    count(&APPENDED, 1, &[]);
    count(&APPENDED_BYTES, bytes, &[]);
}

/// Returns the number of messages that this process has acknowledged.
pub fn appended() -> u64 {
    APPENDED_SINCE_START.load(Ordering::Relaxed)
}

/// Counts an error returned to a caller, for a whole call or for one message.
pub fn count_refusal(reason: &'static str) {
    count(&CALLS_REFUSED, 1, &[Attribute::Reason(reason)]);
}

/// Records a duration in a histogram.
pub fn record_duration(metric: &Metric<Histogram<f64>>, time: Duration, attributes: &[Attribute]) {
    values(metric, time.as_secs_f64(), attributes);
}

/// Records a value in a histogram, in the metric's unit.
pub(crate) fn values(metric: &Metric<Histogram<f64>>, value: f64, attributes: &[Attribute]) {
    let Some(meter) = METER.get() else { return };
    let Definition {
        name,
        unit,
        help,
        kind,
        ..
    } = metric.definition;
    let instrument = metric.instrument.get_or_init(|| {
        let bounds = match kind {
            Kind::Histogram(bounds) => bounds.to_vec(),
            Kind::Counter | Kind::Gauge => Vec::new(),
        };
        let builder = meter.f64_histogram(name).with_unit(unit).with_description(help);
        builder.with_boundaries(bounds).build()
    });
    if attributes.is_empty() {
        instrument.record(value, &[]);
    } else {
        instrument.record(value, &key_values(attributes));
    }
}

/// Receives the values of an observed metric when it is collected.
pub struct Observed<'a>(&'a dyn AsyncInstrument<f64>);

impl Observed<'_> {
    /// Sets the value of the series with these labels, in the metric's unit.
    pub fn set(&self, value: f64, attributes: &[Attribute]) {
        self.0.observe(value, &key_values(attributes));
    }
}

/// Registers `values` to be called whenever `definition`'s metric is collected. The callback must be fast and
/// must not block. For counters and gauges only; call it once per metric.
pub fn observe(definition: &'static Definition, values: impl Fn(&Observed<'_>) + Send + Sync + 'static) {
    let Some(meter) = METER.get() else { return };
    let Definition {
        name,
        kind,
        unit,
        help,
        ..
    } = *definition;
    match kind {
        Kind::Counter => {
            let builder = meter
                .f64_observable_counter(name)
                .with_unit(unit)
                .with_description(help);
            builder
                .with_callback(move |instrument| values(&Observed(instrument)))
                .build();
        }
        Kind::Gauge | Kind::Histogram(_) => {
            let builder = meter
                .f64_observable_gauge(name)
                .with_unit(unit)
                .with_description(help);
            builder
                .with_callback(move |instrument| values(&Observed(instrument)))
                .build();
        }
    }
}

fn key_values(attributes: &[Attribute]) -> Vec<KeyValue> {
    attributes
        .iter()
        .cloned()
        .map(Attribute::into_key_value)
        .collect()
}

#[cfg(test)]
#[path = "metrics_test.rs"]
mod tests;
