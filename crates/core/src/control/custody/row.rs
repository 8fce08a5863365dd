//! Rows of roots, and of the nodes that may hold their shares or have them in memory.

use eunoe_types::{BootId, DecodeError, Decoder, NodeId, limits};

use crate::encoding::{List, fields, row};
use crate::table;

/// Sentinel epoch: the node holds no share and no root at all.
pub const HOLDS_NONE: u64 = u64::MAX;
/// Number of holders that must verify an attempt, if there are that many
/// (docs/design/erasure.md#erasure-flow).
const VERIFIERS: usize = 2;
/// Number of sub-keys of a root with the maximum number of holders.
const SUB_KEYS_MAX: usize = 70;

/// How a root is shared: its share holders, and how many are needed to reconstruct it
/// (docs/design/erasure.md#keys).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sharing {
    /// The holders, ordered by id. A holder's position determines its sub-keys.
    pub holders: Vec<NodeId>,
    /// Number of holders needed to reconstruct the root.
    pub threshold: u8,
}

fields! { Sharing { holders: List(limits::ROOT_HOLDERS_MAX), threshold } }

/// A node's process that is about to receive a root.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Process {
    /// The node.
    pub node: NodeId,
    /// Identifies this run of the process.
    pub boot: BootId,
    /// The longest that the process uses keys without hearing from the cluster, regardless of which node
    /// grants its leases.
    pub lease_ms: u64,
}

fields! { Process { node, boot, lease_ms } }

/// The commitments to a root, and the holders whose vaults store their shares of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RootCommitments {
    /// Public commitment to the root.
    pub root_commit: [u8; 32],
    /// Public commitments to its sub-keys, in order.
    pub sub_keys: Vec<[u8; 32]>,
    /// Holders that stored their share durably and read it back.
    pub stored_by: Vec<NodeId>,
}

fields! {
    RootCommitments {
        root_commit,
        sub_keys: List(SUB_KEYS_MAX),
        stored_by: List(limits::ROOT_HOLDERS_MAX),
    }
}

/// A root of which holders may still have shares.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RootRow {
    /// The latest epoch whose keys it can unwrap: its own or, if it never became current, the previous one.
    pub unwraps_epoch: u64,
    /// How it is shared.
    pub sharing: Sharing,
    /// Its commitments, or `None` until it is generated.
    pub commitments: Option<RootCommitments>,
    /// Nodes that reconstructed it from vaults and verified the key trees under it.
    pub verified: Vec<NodeId>,
}

row! { RootRow { unwraps_epoch, sharing, commitments, verified: List(limits::ROOT_HOLDERS_MAX) } }

/// A node that may hold shares of roots in its vault, or roots in memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HolderRow {
    /// The oldest epoch whose keys a share still in its vault could help to unwrap, by its own attestation.
    pub share: u64,
    /// The oldest epoch whose keys a root still in its memory could unwrap, by its own attestation.
    pub memory: u64,
    /// Like `memory`, but inferred from lease expiry.
    pub memory_by_lease: u64,
    /// The boot id of the process that last attested or received a root.
    pub boot: BootId,
    /// The maximum lease length of the process that last received a root.
    pub lease_ms: u64,
    /// Whether it permanently holds nothing, by its own attestation or by evidence. A retired node receives
    /// no roots or shares.
    pub retired: bool,
    /// Keys created before this epoch may be wrapped by roots whose destruction the node never attested, so
    /// that only evidence covers it. 0 if the node attested itself.
    pub unattested_before: u64,
    /// Like `unattested_before`, but set only if the other nodes' attestations are insufficient without the
    /// evidence.
    pub evidence_before: u64,
    /// Index of the transparency log leaf that records the evidence.
    pub evidence_leaf: u64,
}

row! {
    HolderRow {
        share,
        memory,
        memory_by_lease,
        boot,
        lease_ms,
        retired,
        unattested_before,
        evidence_before,
        evidence_leaf,
    }
}

/// What the transparency log records as destroyed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SummaryRow {
    /// Keys whose last epoch is before this one are unrecoverable.
    pub destroyed_before: u64,
    /// For keys whose last epoch is before this one, every node has attested the destruction.
    pub full_before: u64,
    /// Number of erased keys that all nodes have attested their files to be purged of.
    pub purged: u64,
}

row! { SummaryRow { destroyed_before, full_before, purged } }

impl SummaryRow {
    pub(crate) fn key() -> Vec<u8> {
        table::key(table::SUMMARY, &[])
    }
}

impl Sharing {
    /// Whether the sharing is valid: the holders are distinct, sorted and within the limit, and the threshold
    /// is a majority, so that two disjoint groups cannot both reconstruct the root.
    pub(crate) fn is_valid(&self) -> bool {
        let count = self.holders.len();
        let ordered = self.holders.array_windows().all(|[first, second]| first < second);
        let threshold = usize::from(self.threshold);
        ordered
            && (1..=limits::ROOT_HOLDERS_MAX).contains(&count)
            && threshold <= count
            && 2 * threshold > count
    }

    /// Returns the number of sub-keys: one for each set of `threshold - 1` holders.
    pub(crate) fn sub_keys(&self) -> usize {
        let count = self.holders.len();
        let missed = usize::from(self.threshold).saturating_sub(1);
        (0..missed).fold(1, |product, taken| product * (count - taken) / (taken + 1))
    }
}

impl Process {
    /// Whether the lease length is within the allowed range.
    pub fn has_valid_lease(&self) -> bool {
        (1..=u64::from(limits::LEASE_S_MAX) * 1_000).contains(&self.lease_ms)
    }
}

impl RootRow {
    /// Whether enough holders have verified the root.
    pub fn is_verified(&self) -> bool {
        self.verified.len() >= self.verifications_needed()
    }

    /// Returns the number of holders that must verify the root.
    pub fn verifications_needed(&self) -> usize {
        self.sharing.holders.len().min(VERIFIERS)
    }

    pub(crate) fn key(epoch: u64, attempt: u64) -> Vec<u8> {
        table::key(table::ROOT, &[&epoch.to_be_bytes(), &attempt.to_be_bytes()])
    }

    /// Extracts the epoch and attempt from a row key.
    pub(crate) fn name_of(key: &[u8]) -> Result<(u64, u64), DecodeError> {
        let mut d = Decoder::new(key.get(1..).unwrap_or_default());
        let name = (u64::from_be_bytes(d.array()?), u64::from_be_bytes(d.array()?));
        d.finish()?;
        Ok(name)
    }
}

impl HolderRow {
    /// A node that holds nothing yet.
    pub(crate) const NONE: Self = Self {
        share: HOLDS_NONE,
        memory: HOLDS_NONE,
        memory_by_lease: HOLDS_NONE,
        boot: BootId([0; 16]),
        lease_ms: 0,
        retired: false,
        unattested_before: 0,
        evidence_before: 0,
        evidence_leaf: 0,
    };

    /// Returns the oldest epoch whose keys the node's shares or roots could unwrap, by its own attestation.
    pub fn oldest(&self) -> u64 {
        self.share.min(self.memory)
    }

    /// Returns the oldest epoch whose keys a root still in its memory could unwrap, by its attestation or by
    /// lease expiry.
    pub fn in_memory(&self) -> u64 {
        self.memory.max(self.memory_by_lease)
    }

    /// Returns how long after its last possible lease grant the process certainly holds no keys.
    pub fn lease_expiry_ms(&self) -> u64 {
        eunoe_evidence::keys_wiped_after_ms(self.lease_ms)
    }

    pub(crate) fn key(node: NodeId) -> Vec<u8> {
        table::key(table::HOLDER, &[&node.0.to_be_bytes()])
    }

    /// Extracts the node from a row key.
    pub(crate) fn node_of(key: &[u8]) -> Result<NodeId, DecodeError> {
        let tail = key.last_chunk::<8>().ok_or(DecodeError::Truncated)?;
        Ok(NodeId(u64::from_be_bytes(*tail)))
    }
}
