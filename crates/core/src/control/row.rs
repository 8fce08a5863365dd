//! Rows of the control group: their keys and versioned values.

use eunoe_types::{
    BootId, Bucket, DecodeError, Decoder, Encoder, ErasureId, Incarnation, Kid, NodeId, Realm, TimeMs, limits,
};

use crate::encoding::{AtMost, fields, row, variants};
use crate::{FORMAT, known_format, table};

/// Maximum length of an address or site, in bytes.
pub(super) const ADDRESS_BYTES_MAX: usize = 256;

/// The parameters fixed at genesis.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GenesisRow {
    /// Identity of the data.
    pub realm: Realm,
    /// The current incarnation.
    pub incarnation: Incarnation,
    /// Depth of the key trees.
    pub levels: u8,
    /// Number of data groups.
    pub data_groups: u32,
    /// When the realm was bootstrapped.
    pub created: TimeMs,
    /// Ed25519 public key that verifies the transparency log's checkpoints.
    pub log_key: [u8; 32],
    /// The earlier incarnations.
    pub former: Vec<PastIncarnation>,
    /// The number of times that a data group was recovered, in all incarnations.
    pub recoveries: u32,
}

/// An earlier incarnation, as far as its successor knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PastIncarnation {
    /// The last known index of its control log. Later entries are unknown to this incarnation.
    pub last: u64,
    /// Index of the transparency log leaf that records the start of the next incarnation.
    pub leaf: u64,
}

/// The lifecycle state of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeState {
    /// Peers may communicate with it.
    Admitted,
    /// Admitted, but about to be removed. It receives no share of new roots.
    Leaving,
    /// Permanently removed.
    Removed,
}

variants! {
    NodeState {
        1 => Admitted,
        2 => Removed,
        3 => Leaving,
    }
}

impl NodeState {
    /// Whether peers may communicate with the node.
    pub fn is_admitted(self) -> bool {
        self != Self::Removed
    }
}

/// A node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeRow {
    /// The node's id, which is never reused.
    pub id: NodeId,
    /// Host and port for clients.
    pub client_address: String,
    /// Host and port for peers.
    pub peer_address: String,
    /// SHA-256 of the public key that it must present.
    pub spki_sha256: [u8; 32],
    /// Its claimed location: a [`Site`](crate::placement::Site) in canonical form.
    pub site: String,
    /// Its lifecycle state.
    pub state: NodeState,
}

row! {
    NodeRow {
        id,
        client_address: AtMost(ADDRESS_BYTES_MAX),
        peer_address: AtMost(ADDRESS_BYTES_MAX),
        spki_sha256,
        site: AtMost(ADDRESS_BYTES_MAX),
        state,
    }
}

/// The lifecycle state of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyState {
    /// In use.
    Active,
    /// Must not be used, although the current root can still unwrap it.
    Fenced {
        /// The erasure that fenced it.
        erasure: ErasureId,
        /// Raft log index of the fence.
        index: u64,
    },
    /// The current root cannot unwrap it.
    Erased {
        /// The last epoch whose root could unwrap it.
        epoch: u64,
    },
}

variants! {
    KeyState {
        1 => Active,
        2 => Fenced { erasure, index },
        3 => Erased { epoch },
    }
}

/// The state of a key, indexed by kid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyStateRow {
    /// The kind of key, which determines what is erased with it, as numbered by the crypto crate.
    pub kind: u8,
    /// Its state.
    pub state: KeyState,
    /// The key with which it is erased. For a subject or bucket, that is the tenant; for a conversation, the
    /// principal, or the tenant if it has none.
    pub parent: Option<Kid>,
    /// Public commitment to its owner.
    pub commit: [u8; 32],
    /// Public commitment to the key.
    pub key_commit: [u8; 32],
    /// Index of the transparency log leaf that records its creation.
    pub created_leaf: u64,
    /// For a bucket key: the bucket's class and day.
    pub bucket: Option<Bucket>,
}

row! { KeyStateRow { kind, state, parent, commit, key_commit, created_leaf, bucket } }

impl GenesisRow {
    /// Whether this incarnation's state includes the effect of the control log entry at `index` in
    /// `incarnation`. Always true for the current incarnation, regardless of how far it has applied.
    pub fn includes_entry(&self, incarnation: Incarnation, index: u64) -> bool {
        let past = usize::try_from(incarnation.0).unwrap_or(usize::MAX);
        let last = past.checked_sub(1).and_then(|past| self.former.get(past));
        incarnation == self.incarnation || last.is_some_and(|past| index <= past.last)
    }

    pub(crate) fn key() -> Vec<u8> {
        table::key(table::GENESIS, &[])
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::with_capacity(96);
        e.u8(FORMAT)
            .fixed(&self.realm.0)
            .varint(u64::from(self.incarnation.0))
            .u8(self.levels);
        e.varint(u64::from(self.data_groups)).varint(self.created.0);
        e.fixed(&self.log_key).varint(self.former.len() as u64);
        self.former.iter().for_each(|past| {
            e.varint(past.last).varint(past.leaf);
        });
        if self.recoveries > 0 {
            e.varint(self.recoveries.into());
        }
        e.finish()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let row = Self {
            realm: Realm(d.array()?),
            incarnation: Incarnation(d.varint_u32()?),
            levels: d.u8()?,
            data_groups: d.varint_u32()?,
            created: TimeMs(d.varint()?),
            log_key: d.array()?,
            // Each entry occupies at least one byte, so the input length bounds the list.
            former: d.list(usize::MAX, |d| {
                Ok(PastIncarnation {
                    last: d.varint()?,
                    leaf: d.varint()?,
                })
            })?,
            recoveries: match d.is_empty() {
                true => 0,
                false => Some(d.varint_u32()?)
                    .filter(|count| *count > 0)
                    .ok_or(DecodeError::Range)?,
            },
        };
        d.finish()?;
        Ok(row)
    }
}

impl NodeRow {
    /// Whether both rows are equal apart from their state.
    pub(crate) fn eq_ignoring_state(&self, other: &Self) -> bool {
        let state = self.state;
        *self
            == Self {
                state,
                ..other.clone()
            }
    }

    pub(crate) fn key(id: NodeId) -> Vec<u8> {
        table::key(table::NODE, &[&id.0.to_be_bytes()])
    }
}

impl KeyStateRow {
    /// The commitments of a key that another cluster has erased, and that this one never had.
    pub(crate) const NO_COMMITMENT: [u8; 32] = [0; 32];

    pub(crate) fn key(kid: &Kid) -> Vec<u8> {
        table::key(table::KEY_STATE, &[kid.as_bytes()])
    }
}

pub(super) fn page_key(name: PageName) -> Vec<u8> {
    table::key(
        table::PAGE,
        &[&[name.tree, name.level], &name.index.to_be_bytes()],
    )
}

pub(super) fn staged_page_key(name: PageName) -> Vec<u8> {
    table::key(
        table::STAGED_PAGE,
        &[&[name.tree, name.level], &name.index.to_be_bytes()],
    )
}

pub(super) fn leaf_row_key(tree: u8, page: u32, generation: u32, tag: &[u8; 16]) -> Vec<u8> {
    [&leaf_rows_prefix(tree, page, generation), &tag[..]].concat()
}

/// Row key prefix of one generation of a leaf page.
pub(super) fn leaf_rows_prefix(tree: u8, page: u32, generation: u32) -> Vec<u8> {
    table::key(
        table::LEAF_ROW,
        &[&[tree], &page.to_be_bytes(), &generation.to_be_bytes()],
    )
}

pub(super) fn page_generation_key(tree: u8, page: u32) -> Vec<u8> {
    table::key(table::PAGE_GENERATION, &[&[tree], &page.to_be_bytes()])
}

pub(super) fn ram_set_key(epoch: u64, node: NodeId, boot: &BootId) -> Vec<u8> {
    table::key(
        table::RAM_SET,
        &[&epoch.to_be_bytes(), &node.0.to_be_bytes(), boot.as_bytes()],
    )
}

/// Row key prefix of all processes that received the root of an epoch.
pub(super) fn ram_set_prefix(epoch: u64) -> Vec<u8> {
    table::key(table::RAM_SET, &[&epoch.to_be_bytes()])
}

/// Extracts the node from a row key of the root-grant table.
pub(super) fn ram_set_node(key: &[u8]) -> Result<NodeId, DecodeError> {
    let node = key.get(9..17).and_then(|node| node.try_into().ok());
    Ok(NodeId(u64::from_be_bytes(node.ok_or(DecodeError::Truncated)?)))
}

pub(super) fn event_key(index: u64) -> Vec<u8> {
    table::key(table::EVENT, &[&index.to_be_bytes()])
}

/// Row key of a complete subtree of the transparency log.
pub(super) fn log_tree_key(level: u32, index: u64) -> Vec<u8> {
    table::key(table::LOG_TREE, &[&level.to_be_bytes(), &index.to_be_bytes()])
}

/// Row key that marks a leaf as a cluster event, as opposed to an event about one key.
pub(super) fn cluster_event_key(index: u64) -> Vec<u8> {
    table::key(table::CLUSTER_EVENT, &[&index.to_be_bytes()])
}

/// Row key of the index of the leaf that started an epoch.
pub(super) fn epoch_event_key(epoch: u64) -> Vec<u8> {
    table::key(table::EPOCH_EVENT, &[&epoch.to_be_bytes()])
}

/// Row key of the index of the leaf that records an erasure's fence.
pub(super) fn fence_event_key(id: &ErasureId) -> Vec<u8> {
    table::key(table::FENCE_EVENT, &[id.as_bytes()])
}

pub(super) fn frontier_key() -> Vec<u8> {
    table::key(table::FRONTIER, &[])
}

pub(super) fn version_key() -> Vec<u8> {
    table::key(table::VERSION, &[])
}

/// Maximum number of nodes listed, including removed ones.
pub(super) const NODES_MAX: usize = 10 * limits::PAGE_MAX;

/// The name of an interior page of a key tree.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PageName {
    /// The tree, as numbered by the crypto crate.
    pub tree: u8,
    /// Level, 0 at the top.
    pub level: u8,
    /// Position within the level.
    pub index: u32,
}

fields! { PageName { tree, level, index } }
