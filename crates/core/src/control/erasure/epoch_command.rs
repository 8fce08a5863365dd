//! Re-key commands and the digest of staged chunks. For the commands that nodes sign, see
//! [`NodeAttestation`](crate::control::NodeAttestation).

use eunoe_merkle::{leaf_hash, node_hash};
use eunoe_types::{DecodeError, Decoder, Encoder, Kid, NodeId, TimeMs, limits};

use super::row::{decode_pending, encode_pending};
use crate::control::custody::row::{Process, RootCommitments, Sharing};
use crate::control::keys::command::Page;
use crate::control::transparency::log_key::{NextLogKey, decode_next, encode_next};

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

impl StartEpoch {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        e.varint(self.epoch).varint(u64::from(self.attempt));
        encode_pending(e, &self.keys, &self.pages);
        e.varint(self.recipients.len() as u64);
        self.recipients.iter().for_each(|process| process.encode(e));
        self.sharing.encode(e);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let epoch = d.varint()?;
        let attempt = d.varint_u32()?;
        let (keys, pages) = decode_pending(d)?;
        let recipients = d.list(limits::HOLDERS_MAX, Process::decode)?;
        Ok(Self {
            epoch,
            attempt,
            keys,
            pages,
            recipients,
            sharing: Sharing::decode(d)?,
        })
    }
}

impl<'a> EpochChunk<'a> {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        e.varint(u64::from(self.attempt)).varint(u64::from(self.number));
        e.varint(self.pages.len() as u64);
        self.pages.iter().for_each(|page| page.encode(e));
        e.varint(self.rows.len() as u64);
        self.rows.iter().for_each(|row| {
            e.u8(row.tree)
                .varint(u64::from(row.page))
                .fixed(&row.tag)
                .bytes(row.sealed);
        });
    }

    pub(crate) fn decode(d: &mut Decoder<'a>) -> Result<Self, DecodeError> {
        Ok(Self {
            attempt: d.varint_u32()?,
            number: d.varint_u32()?,
            pages: d.list(PAGES_MAX, Page::decode)?,
            rows: d.list(ROWS_MAX, |d| {
                Ok(EpochLeafRow {
                    tree: d.u8()?,
                    page: d.varint_u32()?,
                    tag: d.array()?,
                    sealed: d.bytes()?,
                })
            })?,
        })
    }
}

impl ShareEpoch {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        self.commitments.encode(e.varint(u64::from(self.attempt)));
        encode_next(self.log_key, e);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            attempt: d.varint_u32()?,
            commitments: RootCommitments::decode(d)?,
            log_key: decode_next(d)?,
        })
    }
}

impl SwitchEpoch {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        e.varint(u64::from(self.attempt))
            .fixed(&self.digest)
            .varint(self.time.0);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            attempt: d.varint_u32()?,
            digest: d.array()?,
            time: TimeMs(d.varint()?),
        })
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

impl Decommission {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        e.varint(self.node.0).fixed(&self.evidence).u8(self.kind.tag());
        e.text(&self.recorded_by).varint(self.time.0);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            node: NodeId(d.varint()?),
            evidence: d.array()?,
            kind: EvidenceKind::from_tag(d.u8()?)?,
            recorded_by: match d.text()? {
                by if is_plain(by) => by.to_owned(),
                _ => return Err(DecodeError::Range),
            },
            time: TimeMs(d.varint()?),
        })
    }
}

/// Extends the digest over an attempt's chunks, which covers each command's bytes in order.
pub fn chunk_digest(before: &[u8; 32], command: &[u8]) -> [u8; 32] {
    node_hash(before, &leaf_hash(command))
}
