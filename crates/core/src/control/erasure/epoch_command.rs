//! Re-key commands and the digest of staged chunks. For the commands that nodes sign, see
//! [`NodeAttestation`](crate::control::NodeAttestation).

use eunoe_merkle::{leaf_hash, node_hash};
use eunoe_types::{DecodeError, Kid, NodeId, TimeMs, limits};

use crate::control::custody::row::{Process, RootCommitments, Sharing};
use crate::control::keys::command::Page;
use crate::control::transparency::log_key::NextLogKey;
use crate::encoding::{Checked, List, fields, value};

/// Maximum number of pages in one chunk.
const PAGES_MAX: usize = 1_024;
/// Maximum number of rows in one chunk.
const ROWS_MAX: usize = 4_096;
/// Maximum length, in bytes, of the name of the party accountable for evidence.
const RECORDED_BY_BYTES_MAX: usize = 64;

/// Starts a re-key attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartEpoch {
    /// The new epoch: the current one plus 1.
    pub epoch: u64,
    /// The attempt number: the last one plus 1.
    pub attempt: u32,
    /// Keys to erase. All must be fenced.
    pub keys: Vec<Kid>,
    /// Leaf pages to replace, as tree and index.
    pub pages: Vec<(u8, u32)>,
    /// Processes that are about to receive the new root.
    pub recipients: Vec<Process>,
    /// How the root will be shared: which nodes hold shares, and how many are needed to reconstruct it.
    pub sharing: Sharing,
}

fields! {
    StartEpoch {
        epoch,
        attempt,
        keys: List(limits::EPOCH_ERASURES_MAX),
        pages: List(2 * limits::EPOCH_ERASURES_MAX),
        recipients: List(limits::HOLDERS_MAX),
        sharing,
    }
}

/// Part of an attempt's output. Everything is encrypted under the new root or a key wrapped by it.
#[derive(Clone, Debug, PartialEq)]
pub struct EpochChunk<'a> {
    /// The attempt.
    pub attempt: u32,
    /// Number of the chunk, from 0.
    pub number: u32,
    /// Interior pages, including the one that the trees share.
    pub pages: Vec<Page<'a>>,
    /// Rows of the replaced leaf pages.
    pub rows: Vec<EpochLeafRow<'a>>,
}

fields! { EpochChunk<'a> { attempt, number, pages: List(PAGES_MAX), rows: List(ROWS_MAX) } }

/// A row of a replaced leaf page.
#[derive(Clone, Debug, PartialEq)]
pub struct EpochLeafRow<'a> {
    /// The tree, as numbered by the crypto crate.
    pub tree: u8,
    /// Leaf page.
    pub page: u32,
    /// The tag that indexes the row.
    pub tag: [u8; 16],
    /// The encrypted record.
    pub sealed: &'a [u8],
}

fields! { EpochLeafRow<'a> { tree, page, tag, sealed } }

/// Records the commitments to an attempt's root and the holders whose vaults store their shares.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareEpoch {
    /// The attempt.
    pub attempt: u32,
    /// Public commitments to the root.
    pub commitments: RootCommitments,
    /// The key that signs the transparency log from this epoch on, if it changes.
    pub log_key: Option<NextLogKey>,
}

fields! { ShareEpoch { attempt, commitments, log_key } }

/// The irreversible step of a re-key: the new root becomes the current one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SwitchEpoch {
    /// The attempt.
    pub attempt: u32,
    /// Digest over the attempt's chunks.
    pub digest: [u8; 32],
    /// Time on the proposer's clock.
    pub time: TimeMs,
}

fields! { SwitchEpoch { attempt, digest, time } }

/// The kind of evidence that a node's vault and memory are destroyed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EvidenceKind {
    /// The vault's medium was destroyed.
    MediumDestroyed,
    /// The vault was reset.
    VaultReset,
    /// A statement from the machine's provider.
    ProviderStatement,
}

value! { EvidenceKind: |it, e| e.u8(it.tag()), |d| Self::from_tag(d.u8()?) }

/// Records that a removed node's shares and memory are permanently destroyed. This is an operator's claim,
/// backed by evidence, and not an attestation by the node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decommission {
    /// The node.
    pub node: NodeId,
    /// SHA-256 of the evidence.
    pub evidence: [u8; 32],
    /// The kind of evidence.
    pub kind: EvidenceKind,
    /// The party accountable for the evidence. Must not name a person.
    pub recorded_by: String,
    /// Time on the edge's clock.
    pub time: TimeMs,
}

fields! {
    Decommission {
        node,
        evidence,
        kind,
        recorded_by: Checked(|name: &String| is_plain(name)),
        time,
    }
}

impl EvidenceKind {
    const ALL: [Self; 3] = [Self::MediumDestroyed, Self::VaultReset, Self::ProviderStatement];

    /// The name used in the transparency log.
    pub fn name(self) -> &'static str {
        match self {
            Self::MediumDestroyed => "medium-destroyed",
            Self::VaultReset => "vault-reset",
            Self::ProviderStatement => "provider-statement",
        }
    }

    fn tag(self) -> u8 {
        match self {
            Self::MediumDestroyed => 1,
            Self::VaultReset => 2,
            Self::ProviderStatement => 3,
        }
    }

    fn from_tag(tag: u8) -> Result<Self, DecodeError> {
        let found = Self::ALL.into_iter().find(|kind| kind.tag() == tag);
        found.ok_or(DecodeError::UnknownTag(tag))
    }
}

/// Whether a name can appear in the transparency log unchanged.
pub fn is_plain(name: &str) -> bool {
    let is_allowed = |byte: u8| matches!(byte, b' '..=b'~') && byte != b'"' && byte != b'\\';
    (1..=RECORDED_BY_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_allowed)
}

/// Extends the digest over an attempt's chunks, which covers each command's bytes in order.
pub fn chunk_digest(before: &[u8; 32], command: &[u8]) -> [u8; 32] {
    node_hash(before, &leaf_hash(command))
}
