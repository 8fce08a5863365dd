//! This crate's settings and their mapping to openraft's.

use std::sync::Arc;
use std::time::Duration;

use eunoe_types::NodeId;

use crate::StartError;

/// Settings for all groups of a node.
#[derive(Clone, Debug)]
pub struct RaftConfig {
    /// Maximum interval between the leader's heartbeats.
    pub heartbeat_interval: Duration,
    /// Minimum time that a follower waits for the leader before it runs for election.
    pub election_timeout_min: Duration,
    /// Maximum time that a follower waits for the leader before it runs for election.
    pub election_timeout_max: Duration,
    /// How long the response to a heartbeat or to entries may take, which limits the round trip of a usable link. An
    /// append stream is then closed and reopened. Must not exceed `election_timeout_min`, after which there may be a
    /// new leader.
    pub append_timeout: Duration,
    /// A snapshot transfer is aborted after this long without progress or a response.
    pub snapshot_timeout: Duration,
    /// Maximum number of proposals per group that await a reply.
    pub proposals_in_flight_max: usize,
    /// Maximum bytes of proposals per group that await a reply.
    pub proposal_bytes_in_flight_max: usize,
    /// A snapshot is built once this many bytes have been logged since the last one.
    pub snapshot_log_bytes: u64,
    /// Bytes of log retained before a snapshot's position, so that a briefly absent follower can catch up
    /// without a snapshot.
    pub log_tail_bytes: u64,
    /// Limit on the size of the log of all groups. Above it, the group that pins the oldest log file is
    /// snapshotted and its log purged.
    pub log_disk_bytes_max: u64,
    /// How often the log's size is checked.
    pub maintenance_interval: Duration,
    /// Size in bytes of a snapshot chunk on the wire.
    pub snapshot_chunk_bytes: usize,
    /// Number of small rows that the data groups together keep in memory for their state machines. Each gets the part
    /// of its shards.
    pub cached_rows: usize,
    /// The number of data groups with which the realm was created.
    pub initial_groups: u32,
    /// The nodes that may lead a group until its log lists this node as a member.
    pub configured_members: Vec<NodeId>,
    /// The nodes that may lead every group, because the operator knows that they are voters.
    pub trusted_voters: Vec<NodeId>,
}

impl Default for RaftConfig {
    fn default() -> Self {
        Self {
            heartbeat_interval: Duration::from_millis(250),
            election_timeout_min: Duration::from_millis(1_500),
            election_timeout_max: Duration::from_millis(3_000),
            append_timeout: Duration::from_millis(1_500),
            snapshot_timeout: Duration::from_mins(10),
            proposals_in_flight_max: 4_096,
            proposal_bytes_in_flight_max: 64 << 20,
            snapshot_log_bytes: 64 << 20,
            log_tail_bytes: 16 << 20,
            log_disk_bytes_max: 1 << 30,
            maintenance_interval: Duration::from_millis(500),
            snapshot_chunk_bytes: 256 << 10,
            cached_rows: 0,
            initial_groups: 1,
            configured_members: Vec::new(),
            trusted_voters: Vec::new(),
        }
    }
}

impl RaftConfig {
    /// Settings with short timeouts, for tests and single-machine clusters.
    pub fn fast() -> Self {
        Self {
            heartbeat_interval: Duration::from_millis(50),
            election_timeout_min: Duration::from_millis(300),
            election_timeout_max: Duration::from_millis(600),
            append_timeout: Duration::from_millis(300),
            maintenance_interval: Duration::from_millis(20),
            ..Self::default()
        }
    }

    /// Builds openraft's settings. Each overridden default is commented with the reason.
    pub(crate) fn for_openraft(&self) -> Result<Arc<openraft::Config>, StartError> {
        if self.append_timeout > self.election_timeout_min {
            let reason = "append_timeout is longer than election_timeout_min";
            return Err(StartError::Config(reason.to_owned()));
        }
        let config = openraft::Config {
            cluster_name: "eunoe".to_owned(),
            heartbeat_interval: millis(self.heartbeat_interval),
            election_timeout_min: millis(self.election_timeout_min),
            election_timeout_max: millis(self.election_timeout_max),
            install_snapshot_timeout: millis(self.snapshot_timeout),
            // A returning node must not raise the term and depose a healthy leader.
            enable_pre_vote: Some(true),
            // A restarted leader would campaign without a pre-vote, and could depose its successor.
            enable_leader_restore: Some(false),
            // A leader that hears no majority falls silent, because its heartbeats would keep the followers from
            // electing another. A follower needs its lease to expire and an election timeout to pass. The pause is twice
            // that, because a slow link delivers the last heartbeat to one follower seconds after the other.
            quorum_loss_probe_interval: Some(millis(4 * self.election_timeout_max)),
            // A reverted log has lost acknowledged entries. The node must be replaced under a new id.
            allow_log_reversion: Some(false),
            // Snapshots and log purges are triggered by bytes (maintenance.rs), because entry sizes vary by a
            // factor of 10^4.
            snapshot_policy: openraft::SnapshotPolicy::Never,
            // openraft would purge snapshotted entries beyond this count. Disable that: the retained tail is
            // measured in bytes.
            max_in_snapshot_log_to_keep: u64::MAX,
            // Every proposal holds a permit, so proposals never fill the channel. The extra capacity is for
            // RPCs.
            api_channel_size: Some(self.proposals_in_flight_max as u64 + 1_024),
            // An entry is up to 1 MiB. Messages to the state machine worker contain indexes, not entries.
            max_payload_entries: 1_024,
            // The leader's replies and reads wait for the slowest part of a batch, so keep batches moderate.
            max_append_entries: Some(1_024),
            // Backoff for an unreachable peer: short at first, then longer.
            backoff: Some("50ms 100ms 200ms ..1s".to_owned()),
            // A round sends its frames as soon as its entries are in the log.
            broadcast_submitted_on_append: Some(true),
            ..openraft::Config::default()
        };
        let config = config
            .validate()
            .map_err(|error| StartError::Config(error.to_string()))?;
        Ok(Arc::new(config))
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
