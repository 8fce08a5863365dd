//! Erasure receipts: the log entries that together show that a key is destroyed, each with its proof, and the
//! facts derived from them.
//!
//! All other fields of a receipt follow from the entries alone, so the issuer cannot overstate them:
//! [`Receipt::assemble`] derives them and [`verify`] derives them again.

mod assumptions;
mod derive;
mod failure;
mod format;
mod ticket;
mod verdict;

use crate::encoding::decode_realm;
use crate::json::JsonError;
use crate::leaf::{Kind, VaultClass};
use crate::proof::{Proof, ProofError};

pub use assumptions::{ASSUMPTIONS, Assumption};
pub use failure::{Clause, Failed};
pub use ticket::{TICKET_BYTES_MAX, Ticket, TicketError, subject_commitment};
pub use verdict::{RequesterProof, Verdict, nonce_commitment, verify};

/// Maximum size of a receipt in bytes.
pub const RECEIPT_BYTES_MAX: usize = 1024 * 1024;

/// Maximum number of entries in a receipt.
pub const RECEIPT_ENTRIES_MAX: usize = 512;

/// The entry types allowed in a receipt. Other types are irrelevant to an erasure.
const ROLES: [&str; 15] = [
    "decommissioned",
    "epoch-destroyed",
    "epoch-switch",
    "erase-fenced",
    "files-clean",
    "files-purged",
    "genesis",
    "holder-attest",
    "holder-retired",
    "holders-absent",
    "key-created",
    "key-erased",
    "lease-expired",
    "node-keys",
    "restored",
];

/// Why a receipt is malformed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReceiptError {
    /// The document is not canonical JSON, or has a missing or unexpected field.
    #[error(transparent)]
    Json(#[from] JsonError),
    /// A field has a value that this version of the format does not allow.
    #[error("the receipt's field {0:?} has an invalid value")]
    Field(&'static str),
    /// The origin is not `eunoe/` followed by the realm.
    #[error("the origin does not identify the realm")]
    Realm,
    /// There are no entries, or more than [`RECEIPT_ENTRIES_MAX`].
    #[error("the receipt has no entries or too many")]
    Count,
    /// An entry is duplicated or out of log order.
    #[error("entry {0} of the log is duplicated or out of order")]
    Order(u64),
    /// An entry's type is not allowed in a receipt or does not match its role.
    #[error("the type of log entry {0} does not match its role or is irrelevant to an erasure")]
    Role(u64),
    /// An entry does not have the fields of its type.
    #[error("entry {index} of the log: {error}")]
    Entry {
        /// Its index in the log.
        index: u64,
        /// The cause.
        error: JsonError,
    },
    /// A proof is malformed.
    #[error("the proof of the receipt's entry {place}: {error}")]
    Proof {
        /// Its zero-based position in the receipt.
        place: usize,
        /// The cause.
        error: ProofError,
    },
    /// More than [`RECEIPT_BYTES_MAX`] bytes.
    #[error("the receipt exceeds the size limit")]
    TooLong,
}

/// Why a receipt cannot be assembled from the entries.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AssembleError {
    /// The entries are malformed.
    #[error(transparent)]
    Form(#[from] ReceiptError),
    /// The entries do not prove the erasure.
    #[error(transparent)]
    Failed(#[from] Failed),
}

/// The kind of evidence that supports a destruction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Grade {
    /// Too few nodes attested, so the receipt relies on an operator's evidence for others.
    Evidence,
    /// Enough holders attested that the others cannot reconstruct the root key. Lease expiry covers the
    /// memory of the rest.
    Threshold,
    /// Every node that ever held a share or the root key attested.
    Full,
}

impl Grade {
    /// The name used in receipts.
    pub fn name(self) -> &'static str {
        match self {
            Self::Evidence => "evidence",
            Self::Threshold => "threshold",
            Self::Full => "full",
        }
    }

    fn from_name(name: &str) -> Option<Self> {
        [Self::Evidence, Self::Threshold, Self::Full]
            .into_iter()
            .find(|grade| grade.name() == name)
    }
}

/// The facts that follow from a receipt's entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReceiptFacts {
    /// The erasure's id.
    pub request: [u8; 16],
    /// The kind of key.
    pub kind: Kind,
    /// `c`: a commitment to the key's owner.
    pub commit: [u8; 32],
    /// `kc`: a commitment to the key.
    pub key_commit: [u8; 32],
    /// The last epoch in which the key was live.
    pub epoch: u64,
    /// The evidence that supports the destruction.
    pub grade: Grade,
    /// The weakest vault class among the holders that attested.
    pub strength: VaultClass,
    /// Whether all nodes attest that their files contain no ciphertext of the key.
    pub is_purged: bool,
}

/// An entry of the log with its proof.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReceiptEntry {
    leaf: Vec<u8>,
    role: &'static str,
    proof: Proof,
}

impl ReceiptEntry {
    /// Its exact bytes in the log.
    pub fn leaf(&self) -> &[u8] {
        &self.leaf
    }

    /// Its type name, without prefix and version.
    pub fn role(&self) -> &'static str {
        self.role
    }

    /// Its inclusion proof.
    pub fn proof(&self) -> &Proof {
        &self.proof
    }
}

/// An erasure receipt. [`std::fmt::Display`] gives its only valid encoding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Receipt {
    origin: String,
    realm: [u8; 16],
    policy_sha256: [u8; 32],
    facts: ReceiptFacts,
    entries: Vec<ReceiptEntry>,
}

impl Receipt {
    /// Assembles an erasure receipt from log entries with their proofs, in any order. All proofs must refer
    /// to the same checkpoint of the log `origin`, which is `eunoe/` followed by the realm. `policy_sha256`
    /// is the hash of the policy that the receipt is issued for.
    pub fn assemble(
        origin: &str,
        policy_sha256: [u8; 32],
        request: [u8; 16],
        entries: Vec<(Vec<u8>, Proof)>,
    ) -> Result<Self, AssembleError> {
        let realm = decode_realm(origin).ok_or(ReceiptError::Realm)?;
        let mut entries = entries
            .into_iter()
            .map(|(leaf, proof)| ReceiptEntry::new(leaf, proof))
            .collect::<Result<Vec<_>, _>>()?;
        entries.sort_by_key(|entry| entry.proof.index());
        check_order(&entries)?;
        verdict::check_proofs(origin, &entries)?;
        let facts = derive::derive(origin, &request, &entries)?.facts;
        let origin = origin.to_owned();
        let receipt = Self {
            origin,
            realm,
            policy_sha256,
            facts,
            entries,
        };
        if receipt.to_string().len() > RECEIPT_BYTES_MAX {
            return Err(ReceiptError::TooLong.into());
        }
        Ok(receipt)
    }

    /// The log's name.
    pub fn origin(&self) -> &str {
        &self.origin
    }

    /// The realm, which the log is named after.
    pub fn realm(&self) -> &[u8; 16] {
        &self.realm
    }

    /// The SHA-256 of the policy that the receipt was issued for.
    pub fn policy_sha256(&self) -> &[u8; 32] {
        &self.policy_sha256
    }

    /// The stated facts, which are only claims until [`verify`] succeeds.
    pub fn facts(&self) -> &ReceiptFacts {
        &self.facts
    }

    /// The entries, in the log's order.
    pub fn entries(&self) -> &[ReceiptEntry] {
        &self.entries
    }
}

/// Checks that each entry appears once and in log order, so that a receipt has exactly one encoding.
fn check_order(entries: &[ReceiptEntry]) -> Result<(), ReceiptError> {
    if entries.is_empty() || entries.len() > RECEIPT_ENTRIES_MAX {
        return Err(ReceiptError::Count);
    }
    let index = |entry: &ReceiptEntry| entry.proof.index();
    match entries
        .array_windows()
        .find(|[first, second]| index(first) >= index(second))
    {
        Some([_, second]) => Err(ReceiptError::Order(index(second))),
        None => Ok(()),
    }
}
