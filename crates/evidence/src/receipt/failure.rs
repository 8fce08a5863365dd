//! Receipt verification errors and the clauses that they violate.

use std::fmt;

use eunoe_merkle::VerifyError;

use crate::json::JsonError;
use crate::leaf::AttestationError;
use crate::policy::Refused;

/// The clauses of the published verification procedure (docs/audit/receipts.md).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Clause {
    /// The receipt was issued for this policy.
    V1,
    /// Each entry is in the log and has the fields of its type.
    V2,
    /// All proofs refer to the same checkpoint.
    V3,
    /// The receipt's other fields follow from its entries.
    V4,
    /// Each holder signed its attestation.
    V5,
    /// The ticket opens the commitment, and the fence commits to the nonce.
    V6,
    /// The key was created and later omitted from an epoch.
    P1,
    /// Too few shares remain of every root key that could unwrap it.
    P2,
    /// No process has such a root key in memory.
    P3,
    /// The policy trusts the checkpoint.
    P4,
    /// The nodes attested, or the policy accepts an operator's evidence for them.
    P5,
    /// The nodes' files contain no ciphertext of the key.
    P6,
}

impl Clause {
    /// Its name.
    pub fn name(self) -> &'static str {
        match self {
            Self::V1 => "V1",
            Self::V2 => "V2",
            Self::V3 => "V3",
            Self::V4 => "V4",
            Self::V5 => "V5",
            Self::V6 => "V6",
            Self::P1 => "P1",
            Self::P2 => "P2",
            Self::P3 => "P3",
            Self::P4 => "P4",
            Self::P5 => "P5",
            Self::P6 => "P6",
        }
    }
}

impl fmt::Display for Clause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Why a receipt is not valid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Failed {
    /// The given policy differs from the one that the receipt names.
    #[error("the receipt was issued for a different policy")]
    OtherPolicy,
    /// The checkpoint belongs to a different log.
    #[error("the checkpoint and the receipt belong to different logs")]
    Origin,
    /// An entry is not in the checkpoint's tree.
    #[error("entry {index} is not in the log: {error}")]
    Inclusion {
        /// Its index in the log.
        index: u64,
        /// The cause.
        error: VerifyError,
    },
    /// An entry does not have the fields of its type.
    #[error("entry {index} is malformed for its type: {error}")]
    Entry {
        /// Its index in the log.
        index: u64,
        /// The cause.
        error: JsonError,
    },
    /// The entries that start the later incarnations are missing or wrong.
    #[error("the log belongs to incarnation {0}, but the receipt's restore entries do not match")]
    Lives(u64),
    /// The proofs refer to different checkpoints.
    #[error("the proof of entry {0} refers to a different checkpoint from the first proof")]
    OtherCheckpoint(u64),
    /// A field of the receipt does not match its entries.
    #[error("the receipt's {0} does not match its entries")]
    Overstated(&'static str),
    /// An attestation is not authentic.
    #[error("invalid attestation of node {node} in entry {index}: {error}")]
    Attestation {
        /// Its index in the log.
        index: u64,
        /// The claimed signer.
        node: u64,
        /// The cause.
        error: AttestationError,
    },
    /// The ticket belongs to a different erasure or does not open the commitment.
    #[error("the ticket's {0} does not match the receipt")]
    Ticket(&'static str),
    /// The erasure was requested with a different nonce, or with none.
    #[error("the erasure was not requested with this nonce")]
    Nonce,
    /// P1 does not hold.
    #[error("{0}")]
    NotErased(&'static str),
    /// No entry lists the holders of the root key of the key's last epoch.
    #[error("expected exactly one entry that lists the holders of the root key of epoch {0}")]
    NoRoot(u64),
    /// Too few holders destroyed their shares.
    #[error(
        "{destroyed} of the {holders} holders of epoch {epoch}'s root key destroyed their shares; {wanted} \
         are required"
    )]
    TooFewHolders {
        /// The key's last epoch.
        epoch: u64,
        /// The number of holders of its root key.
        holders: u64,
        /// The number that destroyed their shares.
        destroyed: u64,
        /// The number that must do so to prevent reconstruction.
        wanted: u64,
    },
    /// A root key is used twice, so a holder that destroyed its share still has it.
    #[error(
        "epoch {epoch} reuses the root key of epoch {before}, which therefore cannot have been destroyed"
    )]
    SameRoot {
        /// The later epoch.
        epoch: u64,
        /// The epoch that used the root key first.
        before: u64,
    },
    /// No summary covers the older root keys.
    #[error("no entry after the epoch switch states that all root keys up to epoch {0} are destroyed")]
    OlderRoots(u64),
    /// Evidence is required, but the receipt includes none.
    #[error("the destruction of older root keys relies on evidence, but no entry records any")]
    Unnamed,
    /// A process may still have the root key.
    #[error("no entry shows that the root key is gone from the memory of node {0}")]
    InMemory(u64),
    /// The key is destroyed, but a purge was required as well.
    #[error(
        "the key is destroyed, but not all nodes attest in this receipt that their files are purged of its \
         ciphertext"
    )]
    NotPurged,
    /// The receipt relies on an operator's evidence for a node, which the policy does not accept.
    #[error(
        "node {node} did not attest; there is only {recorded_by}'s evidence of kind {kind}, and the policy \
         accepts only attestations"
    )]
    OnEvidence {
        /// The node that did not attest.
        node: u64,
        /// The kind of evidence.
        kind: String,
        /// The responsible operator.
        recorded_by: String,
    },
    /// The policy does not trust the checkpoint.
    #[error(transparent)]
    Policy(#[from] Refused),
}

impl Failed {
    /// Returns the clause that failed.
    pub fn clause(&self) -> Clause {
        match self {
            Self::OtherPolicy => Clause::V1,
            Self::Origin | Self::Inclusion { .. } | Self::Entry { .. } | Self::Lives(_) => Clause::V2,
            Self::OtherCheckpoint(_) => Clause::V3,
            Self::Overstated(_) => Clause::V4,
            Self::Attestation { .. } => Clause::V5,
            Self::Ticket(_) | Self::Nonce => Clause::V6,
            Self::NotErased(_) => Clause::P1,
            Self::NoRoot(_)
            | Self::TooFewHolders { .. }
            | Self::SameRoot { .. }
            | Self::OlderRoots(_)
            | Self::Unnamed => Clause::P2,
            Self::InMemory(_) => Clause::P3,
            Self::Policy(_) => Clause::P4,
            Self::OnEvidence { .. } => Clause::P5,
            Self::NotPurged => Clause::P6,
        }
    }
}
