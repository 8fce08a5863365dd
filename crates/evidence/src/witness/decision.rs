//! Decides whether a witness cosigns. The decision is stateless: it maps the last tree head to the next.

use eunoe_merkle::{Hash, VerifyError, empty_root};

use super::answer::WitnessAnswer;
use super::request::AddCheckpoint;
use crate::checkpoint::verify_growth;
use crate::key::{KeyError, SignatureType, VerifierKey};
use crate::note::{SignatureLine, UntrustedNote};
use crate::signer::{Cosigner, SignError};

/// A witness's state for one log: the largest tree that it cosigned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TreeHead {
    /// The number of leaves.
    pub size: u64,
    /// The root hash.
    pub root: Hash,
}

impl TreeHead {
    /// The head of a log for which nothing has been cosigned.
    pub fn empty() -> Self {
        Self {
            size: 0,
            root: empty_root(),
        }
    }
}

/// Why a witness does not cosign, in the order of the checks.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// No key is trusted for this origin.
    #[error("unknown log")]
    UnknownOrigin,
    /// No trusted key of the log signed, or a trusted key's signature is invalid.
    #[error("the log's signature is not trusted: {0}")]
    Signature(#[from] UntrustedNote),
    /// The request's old size exceeds the checkpoint's size.
    #[error("the old size exceeds the checkpoint's size")]
    OldSize,
    /// The request's old size differs from the last cosigned size.
    #[error("the last cosigned tree has {0} leaves")]
    OtherSize(u64),
    /// There are two root hashes for one size, so the log has forked.
    #[error("the root hash differs from the one cosigned for {0} leaves")]
    Forked(u64),
    /// The old tree is not a prefix of the new one, or the proof is invalid.
    #[error("consistency with the last cosigned tree is not proved: {0}")]
    Inconsistent(VerifyError),
    /// The given time is out of range.
    #[error(transparent)]
    Sign(#[from] SignError),
}

impl Refusal {
    /// Returns the response for the requester, or `None` if the error is not the requester's fault.
    pub fn answer(&self) -> Option<WitnessAnswer> {
        match self {
            Self::UnknownOrigin => Some(WitnessAnswer::NotFound),
            Self::Signature(_) => Some(WitnessAnswer::Forbidden),
            Self::OldSize => Some(WitnessAnswer::BadRequest),
            Self::OtherSize(size) | Self::Forked(size) => Some(WitnessAnswer::Conflict { size: *size }),
            Self::Inconsistent(_) => Some(WitnessAnswer::Unprocessable),
            Self::Sign(_) => None,
        }
    }
}

/// The result of cosigning.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Witnessed {
    /// The new head, which must replace the old one on disk before the cosignature is released.
    pub head: TreeHead,
    /// The cosignature.
    pub cosignature: SignatureLine,
}

/// A witness, or a node that cosigns its own cluster's log, with its known logs and its key.
#[derive(Debug)]
pub struct Witness {
    logs: Vec<VerifierKey>,
    cosigner: Cosigner,
}

impl Witness {
    /// Creates a witness for the logs with these keys, each named after its log's origin. If a log has
    /// several keys, the last is used. Cosignature keys and the witness's own key are rejected as log keys.
    pub fn new(logs: Vec<VerifierKey>, cosigner: Cosigner) -> Result<Self, KeyError> {
        let is_log = |key: &VerifierKey| {
            key.signature_type() == SignatureType::Ed25519
                && key.public_key() != cosigner.verifier().public_key()
        };
        if logs.iter().all(is_log) {
            Ok(Self { logs, cosigner })
        } else {
            Err(KeyError::Role)
        }
    }

    /// The witness's key.
    pub fn cosigner(&self) -> &Cosigner {
        &self.cosigner
    }

    /// Returns the only key trusted for a log. A node removed from the log's cluster may still have the
    /// previous key, and could use it to get its own tree cosigned, which the log could never extend.
    pub fn log_key(&self, origin: &str) -> Option<&VerifierKey> {
        self.logs.iter().rfind(|key| key.name().as_str() == origin)
    }

    /// Decides a request at `time_s` (seconds since the Unix epoch). `last` is the last cosigned head for the
    /// checkpoint's origin, or [`TreeHead::empty`] if there is none.
    ///
    /// Reading `last` and storing [`Witnessed::head`] must be atomic, because two decisions based on the same
    /// `last` would let the log roll back.
    pub fn decide(
        &self,
        request: &AddCheckpoint,
        last: &TreeHead,
        time_s: u64,
    ) -> Result<Witnessed, Refusal> {
        let signed = request.checkpoint();
        let checkpoint = signed.checkpoint();
        let key = self.log_key(checkpoint.origin());
        let key = key.ok_or(Refusal::UnknownOrigin)?;
        signed.verify(std::slice::from_ref(key))?;
        let head = TreeHead {
            size: checkpoint.size(),
            root: *checkpoint.root(),
        };
        if request.old_size() > head.size {
            return Err(Refusal::OldSize);
        }
        if request.old_size() != last.size {
            return Err(Refusal::OtherSize(last.size));
        }
        if last.size == head.size && last.root != head.root {
            return Err(Refusal::Forked(last.size));
        }
        verify_growth(last.size, &last.root, head.size, &head.root, request.proof())
            .map_err(Refusal::Inconsistent)?;
        let cosignature = self.cosigner.cosign(checkpoint, time_s)?;
        Ok(Witnessed { head, cosignature })
    }
}
