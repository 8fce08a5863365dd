//! A verifier's trust policy: logs, cosigners, and the quorum that must cosign a checkpoint (tlog-policy).

mod parse;

use sha2::{Digest as _, Sha256};

use crate::checkpoint::SignedCheckpoint;
use crate::key::{KeyError, KeyName, VerifierKey};
use crate::log_keys::LogKeys;
use crate::note::{SignatureLine, UntrustedNote};

/// Maximum size of a policy file in bytes.
pub const POLICY_BYTES_MAX: usize = 64 * 1024;

/// Maximum number of `log` lines; the spec requires at least 32.
pub const LOGS_MAX: usize = 32;

/// Maximum number of `witness` lines; the spec requires at least 32.
pub const WITNESSES_MAX: usize = 64;

/// Maximum number of `group` lines; the spec requires at least 32.
pub const GROUPS_MAX: usize = 32;

/// The line that makes a policy reject an operator's evidence in place of a node's attestation. Other
/// programs, which do not handle receipts, treat it as a comment.
pub const ATTESTATIONS_ONLY_LINE: &str = "# eunoe: own words only";

/// Why a policy file is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PolicyError {
    /// More than [`POLICY_BYTES_MAX`] bytes.
    #[error("the policy exceeds the size limit")]
    TooLong,
    /// The file is not UTF-8, contains a control character other than tab and newline, or has no final
    /// newline.
    #[error("the policy is not UTF-8, contains a control character or has no final newline")]
    NotText,
    /// A line is invalid.
    #[error("line {line} of the policy: {error}")]
    Line {
        /// The line number, from 1.
        line: usize,
        /// The cause.
        error: PolicyLineError,
    },
    /// No `quorum` line.
    #[error("the policy has no quorum line")]
    NoQuorum,
}

/// Why a policy line was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PolicyLineError {
    /// The keyword is not `log`, `witness`, `group` or `quorum`.
    #[error("unknown keyword")]
    Keyword,
    /// The line has the wrong number of arguments for its keyword.
    #[error("wrong number of arguments")]
    Words,
    /// The key is invalid.
    #[error(transparent)]
    Key(#[from] KeyError),
    /// A log key is not of type 0x01, or a witness key is not of type 0x04.
    #[error("the key has the wrong signature type for its role")]
    KeyType,
    /// An earlier line has the same public key, under any name or role.
    #[error("duplicate public key")]
    KeyTwice,
    /// The name is `none` or is defined by an earlier line.
    #[error("the name is already in use")]
    NameTaken,
    /// No earlier line defines the name.
    #[error("the name is not defined by an earlier line")]
    NameUnknown,
    /// The name is already a member of a group, and would count twice.
    #[error("the name is already a member of a group")]
    MemberTwice,
    /// The threshold is not `any`, `all` or a canonical decimal from 1 to the number of members.
    #[error("the threshold must be any, all, or from 1 to the number of members")]
    Threshold,
    /// There is a second `quorum` line.
    #[error("duplicate quorum line")]
    SecondQuorum,
    /// The number of logs, witnesses or groups exceeds its limit.
    #[error("too many lines of this kind")]
    TooMany,
}

/// Why a policy does not trust a checkpoint.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    /// No log in the policy has this origin.
    #[error("the checkpoint belongs to a log that is not in the policy")]
    UnknownLog,
    /// The log's entries contain no chain from a key in the policy to the checkpoint's signing key.
    #[error("the log's key is not a successor of the policy's key")]
    OtherKey,
    /// A signature is invalid or duplicated, or none is from a known key.
    #[error(transparent)]
    Signatures(#[from] UntrustedNote),
    /// The log itself did not sign.
    #[error("the checkpoint is not signed by its log")]
    NoLogSignature,
    /// The checkpoint has a signature from a key outside the policy, where none is allowed.
    #[error("also signed by {0}, which is not in the policy or has a different key there")]
    Stranger(KeyName),
    /// There are too few cosignatures.
    #[error("the quorum {quorum} is not reached: cosigned by {cosigners:?}")]
    Quorum {
        /// The quorum's name in the policy.
        quorum: String,
        /// The cosigners' names in the policy.
        cosigners: Vec<String>,
    },
}

/// The signers of a checkpoint that a policy trusts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Agreement {
    /// The log's key, named after its origin.
    pub log: VerifierKey,
    /// All known cosigners that signed, whether or not the quorum needs them, in policy order.
    pub cosigners: Vec<Cosigned>,
}

/// A cosigner that signed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cosigned {
    /// Its name in the policy.
    pub name: String,
    /// Its timestamp, in seconds since the Unix epoch. The caller, which has a clock, must check whether it
    /// is in the future.
    pub time_s: u64,
}

/// Logs, cosigners and a quorum. Nodes and external witnesses are both cosigners; groups distinguish them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Policy {
    logs: Vec<Log>,
    witnesses: Vec<WitnessKey>,
    /// Witnesses and groups in line order. Groups refer to earlier definitions by index.
    definitions: Vec<Definition>,
    /// The index of the quorum in `definitions`, or `None` if no cosignature is required.
    quorum: Option<usize>,
    attestations_only: bool,
    sha256: [u8; 32],
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Log {
    key: VerifierKey,
    url: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct WitnessKey {
    name: String,
    key: VerifierKey,
    url: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Definition {
    name: String,
    kind: DefinitionKind,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum DefinitionKind {
    /// An index into `witnesses`.
    Witness(usize),
    Group {
        threshold: usize,
        members: Vec<usize>,
    },
}

impl Policy {
    /// Parses a policy file. Use [`Policy::sha256`] to check that it is the agreed policy, because a file
    /// with an altered threshold also parses.
    pub fn parse(bytes: &[u8]) -> Result<Self, PolicyError> {
        parse::policy(bytes, Sha256::digest(bytes).into())
    }

    /// The SHA-256 of the file.
    pub fn sha256(&self) -> &[u8; 32] {
        &self.sha256
    }

    /// Whether the policy contains [`ATTESTATIONS_ONLY_LINE`].
    pub fn accepts_attestations_only(&self) -> bool {
        self.attestations_only
    }

    /// The keys and URLs of the logs.
    pub fn logs(&self) -> impl Iterator<Item = (&VerifierKey, Option<&str>)> {
        self.logs.iter().map(|log| (&log.key, log.url.as_deref()))
    }

    /// The names, keys and submission URLs of the cosigners.
    pub fn witnesses(&self) -> impl Iterator<Item = (&str, &VerifierKey, Option<&str>)> {
        self.witnesses
            .iter()
            .map(|witness| (&*witness.name, &witness.key, witness.url.as_deref()))
    }

    /// Checks that a log in the policy signed the checkpoint, that every signature from a known key is valid,
    /// and that the quorum cosigned.
    pub fn verify(&self, checkpoint: &SignedCheckpoint) -> Result<Agreement, Refused> {
        let origin = checkpoint.checkpoint().origin();
        let has_origin = |key: &&VerifierKey| key.name().as_str() == origin;
        let logs: Vec<VerifierKey> = self.log_keys().filter(has_origin).cloned().collect();
        if logs.is_empty() {
            return Err(Refused::UnknownLog);
        }
        self.verify_by(checkpoint, logs)
    }

    /// Like [`verify`](Self::verify), for a caller that has read all entries of the checkpoint's tree and has
    /// the log keys that they list. If the policy's key has been replaced, only its current successor is
    /// accepted.
    pub fn verify_log(&self, checkpoint: &SignedCheckpoint, keys: &LogKeys) -> Result<Agreement, Refused> {
        let unsigned = checkpoint.checkpoint();
        let Some(key) = keys.of(unsigned) else {
            return self.verify(checkpoint);
        };
        if self.log_keys().any(|known| keys.chains_from(known, unsigned)) {
            self.verify_by(checkpoint, vec![key])
        } else {
            Err(Refused::OtherKey)
        }
    }

    /// Like [`verify`](Self::verify), but also rejects signatures from keys outside the policy. Use it for a
    /// checkpoint that has no copy to compare with: a flipped bit can turn a cosigner's line into that of an
    /// unknown key, which goes unnoticed if the others reach the quorum.
    pub fn verify_exactly(&self, checkpoint: &SignedCheckpoint) -> Result<Agreement, Refused> {
        let agreement = self.verify(checkpoint)?;
        let is_known = |line: &SignatureLine| {
            let mut logs = self.log_keys().filter(|key| key.name() == agreement.origin());
            logs.any(|key| line.matches_key(key))
                || self
                    .witnesses
                    .iter()
                    .any(|witness| line.matches_key(&witness.key))
        };
        let mut lines = checkpoint.note().signatures().iter();
        match lines.find(|line| !is_known(line)) {
            Some(unknown) => Err(Refused::Stranger(unknown.name().clone())),
            None => Ok(agreement),
        }
    }

    fn verify_by(&self, checkpoint: &SignedCheckpoint, logs: Vec<VerifierKey>) -> Result<Agreement, Refused> {
        let mut known = logs.clone();
        known.extend(self.witnesses.iter().map(|witness| witness.key.clone()));
        let signed = checkpoint.verify(&known)?;
        let log = signed.iter().find_map(|signed| logs.get(signed.key));
        let log = log.ok_or(Refused::NoLogSignature)?.clone();
        let mut times = vec![None; self.witnesses.len()];
        for signed in signed {
            if let Some(witness) = signed.key.checked_sub(logs.len()) {
                times[witness] = signed.time_s;
            }
        }
        let cosigners = self.cosigners(&times);
        if let Some(quorum) = self.quorum
            && !self.reached(quorum, &times)
        {
            return Err(Refused::Quorum {
                quorum: self.definitions[quorum].name.clone(),
                cosigners: cosigners.into_iter().map(|cosigned| cosigned.name).collect(),
            });
        }
        Ok(Agreement { log, cosigners })
    }

    fn log_keys(&self) -> impl Iterator<Item = &VerifierKey> {
        self.logs.iter().map(|log| &log.key)
    }

    fn cosigners(&self, times: &[Option<u64>]) -> Vec<Cosigned> {
        let with_times = self.witnesses.iter().zip(times);
        with_times
            .filter_map(|(witness, time_s)| {
                let name = witness.name.clone();
                time_s.map(|time_s| Cosigned { name, time_s })
            })
            .collect()
    }

    /// Whether the witness or group at `index` cosigned. Groups refer only to earlier indexes, so one pass is
    /// enough.
    fn reached(&self, index: usize, times: &[Option<u64>]) -> bool {
        let mut reached: Vec<bool> = Vec::with_capacity(self.definitions.len());
        for definition in &self.definitions {
            reached.push(match &definition.kind {
                DefinitionKind::Witness(witness) => times[*witness].is_some(),
                DefinitionKind::Group { threshold, members } => {
                    members.iter().filter(|member| reached[**member]).count() >= *threshold
                }
            });
        }
        reached[index]
    }
}

/// A log's key is named after its origin.
impl Agreement {
    /// The log's origin.
    pub fn origin(&self) -> &KeyName {
        self.log.name()
    }
}
