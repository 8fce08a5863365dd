//! Commands of epochs. What nodes say of themselves is in [`word`](super::word).

use eunoe_merkle::{leaf_hash, node_hash};
use eunoe_types::{DecodeError, Decoder, Encoder, Kid, NodeId, TimeMs, limits};

use super::row::{decode_pending, encode_pending};
use crate::control::custody::row::{MadeRoot, Process, Sharing};
use crate::control::keys::command::Page;
use crate::control::transparency::log_key::{NextLogKey, decode_next, encode_next};

/// Pages of one chunk.
const PAGES_MAX: usize = 1_024;
/// Rows of one chunk.
const ROWS_MAX: usize = 4_096;
/// Bytes of the name of who answers for evidence.
const RECORDED_BY_BYTES_MAX: usize = 64;

/// The beginning of an attempt at the next epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BeginEpoch {
    /// The epoch: one after the current.
    pub epoch: u64,
    /// The attempt: one after the last.
    pub attempt: u32,
    /// Keys to leave out, all of them fenced.
    pub keys: Vec<Kid>,
    /// Leaf pages, as tree and index, to replace.
    pub pages: Vec<(u8, u32)>,
    /// Processes that the new root is about to be given to.
    pub recipients: Vec<Process>,
    /// How it will be shared: among which of their nodes, and how many of them have it together.
    pub sharing: Sharing,
}

/// A part of what an attempt made: everything is sealed under the new root or below it.
#[derive(Clone, Debug, PartialEq)]
pub struct EpochChunk<'a> {
    /// The attempt.
    pub attempt: u32,
    /// Number of the chunk, from 0.
    pub number: u32,
    /// Interior pages, and the one that the trees share.
    pub pages: Vec<Page<'a>>,
    /// Rows of the replaced leaf pages.
    pub rows: Vec<EpochRowOf<'a>>,
}

/// A row of a replaced leaf page.
#[derive(Clone, Debug, PartialEq)]
pub struct EpochRowOf<'a> {
    /// Tree, as the crypto crate numbers them.
    pub tree: u8,
    /// Leaf page.
    pub page: u32,
    /// What the row is filed under.
    pub tag: [u8; 16],
    /// The sealed record.
    pub sealed: &'a [u8],
}

/// What became of an attempt's root: what commits to it, and whose vaults keep their shares of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareEpoch {
    /// The attempt.
    pub attempt: u32,
    /// Public commitments to the root.
    pub made: MadeRoot,
    /// The key that signs the transparency log from this epoch on, if it is another one.
    pub log_key: Option<NextLogKey>,
}

/// The step from which there is no way back: the new root counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SwitchEpoch {
    /// The attempt.
    pub attempt: u32,
    /// Digest over its chunks.
    pub digest: [u8; 32],
    /// When, as the proposer saw it.
    pub time: TimeMs,
}

/// What shows that a node's vault and memory are gone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EvidenceKind {
    /// The vault's medium was destroyed.
    MediumDestroyed,
    /// The vault was reset.
    VaultReset,
    /// Whoever runs the machine says so.
    ProviderStatement,
}

/// That a removed node's shares and memory are gone for good: not its own word, but that of an operator who has evidence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decommission {
    /// The node.
    pub node: NodeId,
    /// SHA-256 of the evidence.
    pub evidence: [u8; 32],
    /// What it is.
    pub kind: EvidenceKind,
    /// Who answers for it; names no person.
    pub recorded_by: String,
    /// When, as the edge saw it.
    pub time: TimeMs,
}

impl BeginEpoch {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        e.varint(self.epoch).varint(u64::from(self.attempt));
        encode_pending(e, &self.keys, &self.pages);
        e.varint(self.recipients.len() as u64);
        self.recipients.iter().for_each(|process| process.encode(e));
        self.sharing.encode(e);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let (epoch, attempt) = (d.varint()?, d.varint_u32()?);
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
                Ok(EpochRowOf {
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
        self.made.encode(e.varint(u64::from(self.attempt)));
        encode_next(self.log_key, e);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            attempt: d.varint_u32()?,
            made: MadeRoot::decode(d)?,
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

    /// As the log writes it.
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

/// Whether a name can stand in the log as it is.
pub fn is_plain(name: &str) -> bool {
    let is_fit = |byte: u8| matches!(byte, b' '..=b'~') && byte != b'"' && byte != b'\\';
    (1..=RECORDED_BY_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_fit)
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

/// The digest over chunks: each command's bytes, in order.
pub fn chunk_digest(before: &[u8; 32], command: &[u8]) -> [u8; 32] {
    node_hash(before, &leaf_hash(command))
}
