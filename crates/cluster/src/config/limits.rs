//! A node's resource limits: the `[limits]` table, and its defaults.

use serde::Deserialize;

use super::ConfigError;
use super::machine::Machine;
use super::permits::CallLimits;

/// A node's resource limits. Every resource has one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Messages per second per tenant on this node.
    pub tenant_messages_per_second: u32,
    /// Proposals per group that may await a reply.
    pub proposals_in_flight: usize,
    /// A snapshot is built once this many bytes have been logged since the last one.
    pub snapshot_log_bytes: u64,
    /// Size of the block cache shared by all groups' states, including the indexes and filters of their
    /// tables.
    pub block_cache_bytes: usize,
    /// Total size of all groups' memtables. A larger value saves compactions, but up to that much is applied
    /// again after a crash.
    pub memtable_bytes: usize,
    /// The most that all flushes and compactions together write in a second.
    pub compaction_bytes_per_second: i64,
    /// Number of recently used conversations whose keys and numbers are cached. A miss costs a few state
    /// lookups.
    pub cached_conversations: usize,
    /// Memory of the search index. With 0, every search scans.
    pub search_index_bytes: usize,
    /// Concurrent client connections.
    pub client_connections: usize,
    /// Concurrent client connections from one address; further ones are closed. Behind a proxy that hides
    /// client addresses, set it to `client_connections`.
    pub client_connections_per_address: usize,
    /// Concurrent requests and streams per client connection.
    pub streams_per_connection: u32,
    /// Concurrent streams of tails, feeds and inbox watches. One that is not being read buffers about 768 KiB.
    pub tails: CallLimits,
    /// Concurrent subscriptions, of which a tail has one and a feed many. Each takes about 1 KiB.
    pub subscriptions: CallLimits,
    /// Seconds after its last chunk until an attachment that no message references is removed.
    pub uploads_kept_s: u32,
    /// Free disk space at which new data is refused. `None` derives it from the size of the volume.
    pub disk_reserve_bytes: Option<u64>,
    /// Whether a tenant without a processing policy may neither store nor read content.
    pub require_policy: bool,
}

impl Default for Limits {
    fn default() -> Self {
        let raft = eunoe_raft::RaftConfig::default();
        let states = eunoe_store::RocksOptions::default();
        let sized = Machine::SMALLEST.sizes();
        Self {
            tenant_messages_per_second: 100_000,
            proposals_in_flight: raft.proposals_in_flight_max,
            snapshot_log_bytes: raft.snapshot_log_bytes,
            block_cache_bytes: sized.block_cache_bytes,
            memtable_bytes: states.memtables_bytes,
            compaction_bytes_per_second: states.background_bytes_per_second,
            cached_conversations: sized.conversations,
            search_index_bytes: sized.search_index_bytes,
            client_connections: sized.connections,
            client_connections_per_address: sized.connections_per_address,
            streams_per_connection: 1_024,
            tails: CallLimits {
                all: sized.tails,
                per_tenant: sized.tails / 2,
                per_person: 32,
            },
            subscriptions: CallLimits {
                all: sized.subscriptions,
                per_tenant: sized.subscriptions / 2,
                per_person: 32,
            },
            uploads_kept_s: 24 * 3_600,
            disk_reserve_bytes: None,
            require_policy: true,
        }
    }
}

impl Limits {
    pub(super) fn check(&self) -> Result<(), ConfigError> {
        let between = |holds: bool, field| {
            holds
                .then_some(())
                .ok_or_else(|| ConfigError::field(field, "is out of range"))
        };
        between(
            (1..=10_000_000).contains(&self.tenant_messages_per_second),
            "limits.tenant_messages_per_second",
        )?;
        between(
            (1..=1 << 20).contains(&self.proposals_in_flight),
            "limits.proposals_in_flight",
        )?;
        between(
            (1 << 20..=1 << 40).contains(&self.snapshot_log_bytes),
            "limits.snapshot_log_bytes",
        )?;
        between(
            (16 << 20..=1 << 40).contains(&self.block_cache_bytes),
            "limits.block_cache_bytes",
        )?;
        between(
            (16 << 20..=1 << 36).contains(&self.memtable_bytes),
            "limits.memtable_bytes",
        )?;
        between(
            (8 << 20..=16 << 30).contains(&self.compaction_bytes_per_second),
            "limits.compaction_bytes_per_second",
        )?;
        between(
            (256..=1 << 20).contains(&self.cached_conversations),
            "limits.cached_conversations",
        )?;
        between(self.search_index_bytes <= 1 << 40, "limits.search_index_bytes")?;
        between(
            (1..=1 << 20).contains(&self.client_connections),
            "limits.client_connections",
        )?;
        between(
            (1..=1 << 20).contains(&self.client_connections_per_address),
            "limits.client_connections_per_address",
        )?;
        between(
            (1..=1 << 16).contains(&self.streams_per_connection),
            "limits.streams_per_connection",
        )?;
        for (calls, field) in [
            (self.tails.all, "limits.tails"),
            (self.tails.per_tenant, "limits.tails_per_tenant"),
            (self.tails.per_person, "limits.tails_per_person"),
            (self.subscriptions.all, "limits.subscriptions"),
            (self.subscriptions.per_tenant, "limits.subscriptions_per_tenant"),
        ] {
            between((1..=1 << 20).contains(&calls), field)?;
        }
        between(
            (1..=30 * 24 * 3_600).contains(&self.uploads_kept_s),
            "limits.uploads_kept_s",
        )
    }
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
pub(super) struct LimitsFile {
    /// The memory for which the other defaults are sized. Less than 1 GiB counts as 1 GiB. Default: the node's
    /// cgroup limit, or else the machine's memory.
    memory_bytes: Option<u64>,
    /// Messages per second per tenant on this node: 1 to 10,000,000.
    tenant_messages_per_second: Option<u32>,
    /// Has no effect, because rounds adapt to the load.
    #[expect(dead_code, reason = "the manual of 0.4.0 shows it")]
    round_interval_ms: Option<u32>,
    /// Proposals per group that may await a reply: 1 to 1,048,576.
    proposals_in_flight: Option<usize>,
    /// A group builds a snapshot before it has logged more than this many bytes since the last one: 1 MiB to 1 TiB.
    snapshot_log_bytes: Option<u64>,
    /// Size of the block cache that all groups share, including indexes and filters: 16 MiB to 1 TiB.
    /// Default: an eighth of the memory, and at least 256 MiB.
    block_cache_bytes: Option<usize>,
    /// Total size of all groups' memtables: 16 MiB to 64 GiB. A larger value saves compactions, but up to
    /// that much is applied again after a crash.
    memtable_bytes: Option<usize>,
    /// The most that all flushes and compactions together write in a second: 8 MiB to 16 GiB. A purge rewrites at up
    /// to two thirds of this rate. Keep it well below what the disk can write, or commits wait for compactions.
    compaction_bytes_per_second: Option<i64>,
    /// Number of recently used conversations whose keys and numbers are cached: 256 to 1,048,576. A miss costs
    /// a few state lookups. Default: 16,384 per GiB of memory up to 131,072, as far as the memory-lock limit allows.
    cached_conversations: Option<usize>,
    /// Memory of the search index, for all tenants that search: up to 1 TiB. What does not fit is scanned, and 0 turns
    /// the index off. Default: a sixteenth of the memory.
    search_index_bytes: Option<usize>,
    /// Concurrent client connections: 1 to 1,048,576. Default: 4,096 per GiB of memory, as far as the limit on
    /// open files allows.
    client_connections: Option<usize>,
    /// Concurrent client connections from one address: 1 to 1,048,576. Further ones are closed. Behind a
    /// proxy that hides client addresses, set it to `client_connections`. Default: 1,024 per GiB of memory, up
    /// to half the default of `client_connections`.
    client_connections_per_address: Option<usize>,
    /// Concurrent requests and streams per client connection: 1 to 65,536.
    streams_per_connection: Option<u32>,
    /// Concurrent tails, feeds and inbox watches on this node: 1 to 1,048,576. One that is not being read buffers
    /// about 768 KiB. Default: 4,096 per GiB of memory.
    tails: Option<usize>,
    /// The same for the callers that may read all of one tenant: 1 to 1,048,576. Default: half the default of
    /// `tails`.
    tails_per_tenant: Option<usize>,
    /// Concurrent tails of one person, and also their subscriptions: 1 to 1,048,576.
    tails_per_person: Option<usize>,
    /// Concurrent subscriptions on this node, of which a tail has one and a feed many: 1 to 1,048,576. Each takes
    /// about 1 KiB. Default: `tails` if that is set, or else 32,768 per GiB of memory.
    subscriptions: Option<usize>,
    /// The same for the callers that may read all of one tenant: 1 to 1,048,576. Default: `tails_per_tenant` if
    /// that is set, or else 16,384 per GiB of memory.
    subscriptions_per_tenant: Option<usize>,
    /// Seconds after its last chunk until an attachment that no message references is removed: 1 to
    /// 2,592,000.
    uploads_kept_s: Option<u32>,
    /// Free disk space at which calls that add data are refused. At most half the volume is reserved, and 0 turns the
    /// reserve off. Default: a tenth of the volume and at least 2 GiB, or 192 MiB on a development node.
    disk_reserve_bytes: Option<u64>,
    /// Refuses to store or serve the content of a tenant without a processing policy, which has no purpose check and
    /// no access ledger. Erasure and a person's export keep working. It is the same on all nodes.
    /// Without it, a restore also undoes such a tenant's latest redactions.
    require_policy: Option<bool>,
}

impl LimitsFile {
    pub(super) fn read(self, mut machine: Machine) -> Limits {
        if let Some(bytes) = self.memory_bytes {
            machine.memory_bytes = bytes;
        }
        let sized = machine.sizes();
        let default = Limits::default();
        let per_person = self.tails_per_person.unwrap_or(default.tails.per_person);
        Limits {
            tenant_messages_per_second: self
                .tenant_messages_per_second
                .unwrap_or(default.tenant_messages_per_second),
            proposals_in_flight: self.proposals_in_flight.unwrap_or(default.proposals_in_flight),
            snapshot_log_bytes: self.snapshot_log_bytes.unwrap_or(default.snapshot_log_bytes),
            block_cache_bytes: self.block_cache_bytes.unwrap_or(sized.block_cache_bytes),
            memtable_bytes: self.memtable_bytes.unwrap_or(default.memtable_bytes),
            compaction_bytes_per_second: self
                .compaction_bytes_per_second
                .unwrap_or(default.compaction_bytes_per_second),
            cached_conversations: self.cached_conversations.unwrap_or(sized.conversations),
            search_index_bytes: self.search_index_bytes.unwrap_or(sized.search_index_bytes),
            client_connections: self.client_connections.unwrap_or(sized.connections),
            client_connections_per_address: self
                .client_connections_per_address
                .unwrap_or(sized.connections_per_address),
            streams_per_connection: self
                .streams_per_connection
                .unwrap_or(default.streams_per_connection),
            tails: CallLimits {
                all: self.tails.unwrap_or(sized.tails),
                per_tenant: self.tails_per_tenant.unwrap_or(sized.tails / 2),
                per_person,
            },
            // Earlier releases count subscriptions as tails.
            subscriptions: CallLimits {
                all: self.subscriptions.or(self.tails).unwrap_or(sized.subscriptions),
                per_tenant: self
                    .subscriptions_per_tenant
                    .or(self.tails_per_tenant)
                    .unwrap_or(sized.subscriptions / 2),
                per_person,
            },
            uploads_kept_s: self.uploads_kept_s.unwrap_or(default.uploads_kept_s),
            disk_reserve_bytes: self.disk_reserve_bytes,
            require_policy: self.require_policy.unwrap_or(default.require_policy),
        }
    }
}
