//! The witness state store: the witness's key and the last cosigned checkpoint of each log, in a directory. A
//! cosignature is returned only after its tree head is durable.

mod disk;
mod error;
mod heads_file;
mod key_file;

use std::collections::BTreeSet;
use std::path::Path;

use eunoe_evidence::{
    AddCheckpoint, KeyName, Refusal, SignatureLine, SignedCheckpoint, TreeHead, VerifierKey, Witness,
};

use disk::StateDir;
use heads_file::Heads;

pub use error::WitnessStoreError;

/// Maximum number of log keys per witness.
pub const LOG_KEYS_MAX: usize = 32;
/// Maximum number of logs that one witness can ever cosign.
pub const ORIGINS_MAX: usize = 64;

/// Two trees of the same size, both signed by the log: evidence against the holder of its key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fork {
    /// The checkpoint that the witness cosigned.
    pub cosigned: SignedCheckpoint,
    /// The conflicting checkpoint that was submitted later.
    pub submitted: SignedCheckpoint,
}

/// The result of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The checkpoint was cosigned.
    Cosigned(SignatureLine),
    /// The checkpoint was rejected.
    Refused {
        /// The reason.
        refusal: Refusal,
        /// Proof of a fork, if one was detected and none has been reported for this log yet.
        fork: Option<Box<Fork>>,
    },
    /// The checkpoint is valid, but another signature would exceed its size limit.
    TooLarge,
}

/// A witness and its persistent state. Deciding requires exclusive access, so that no two requests are
/// checked against the same head.
pub struct WitnessStore {
    dir: StateDir,
    witness: Witness,
    heads: Heads,
    /// Logs for which a fork has been reported.
    forked: BTreeSet<String>,
    stopped: bool,
}

impl WitnessStore {
    /// Opens the witness in a directory. A new or empty directory gets a fresh key and no heads. `logs` are
    /// the keys of the logs to witness; if two belong to one log, the last is used. Heads cosigned under a
    /// log's earlier key are retained.
    pub fn open(path: &Path, name: KeyName, logs: Vec<VerifierKey>) -> Result<Self, WitnessStoreError> {
        if logs.len() > LOG_KEYS_MAX {
            return Err(WitnessStoreError::TooManyKeys);
        }
        let dir = StateDir::lock(path)?;
        let key = key_file::read(&dir, &name)?;
        let heads = heads_file::read(&dir)?;
        let (cosigner, heads) = match (key, heads) {
            (Some(key), Some(heads)) => (key, heads),
            (Some(_), None) => {
                let problem = "it is missing, although the key file exists";
                return Err(WitnessStoreError::damaged(&dir.file(heads_file::NAME), problem));
            }
            (None, Some(heads)) if !heads.is_empty() => {
                let problem = "it is missing, although tree heads exist";
                return Err(WitnessStoreError::damaged(&dir.file(key_file::NAME), problem));
            }
            // Write the heads first, because a key without them indicates a witness that lost its state.
            (None, _) => {
                heads_file::write(&dir, &Heads::new())?;
                (key_file::generate(&dir, name)?, Heads::new())
            }
        };
        heads_file::check(&dir, &heads, cosigner.verifier())?;
        let origins: BTreeSet<&str> = logs.iter().map(|key| key.name().as_str()).collect();
        let unconfigured = heads.keys().filter(|origin| !origins.contains(origin.as_str()));
        if origins.len() + unconfigured.count() > ORIGINS_MAX {
            return Err(WitnessStoreError::TooManyLogs);
        }
        let witness = Witness::new(logs, cosigner).map_err(WitnessStoreError::LogKey)?;
        Ok(Self {
            dir,
            witness,
            heads,
            forked: BTreeSet::new(),
            stopped: false,
        })
    }

    /// The key that verifies this witness's cosignatures.
    pub fn verifier(&self) -> &VerifierKey {
        self.witness.cosigner().verifier()
    }

    /// Decides a request at `time_s` (seconds since the Unix epoch) and persists what it cosigns. After an
    /// error all further calls fail, because the state on disk is unknown and another decision could
    /// contradict it.
    pub fn decide(&mut self, request: &AddCheckpoint, time_s: u64) -> Result<Outcome, WitnessStoreError> {
        if self.stopped {
            return Err(WitnessStoreError::Stopped);
        }
        let submitted = request.checkpoint();
        let last = self.last(submitted.checkpoint().origin());
        match self.witness.decide(request, &last, time_s) {
            Ok(witnessed) => {
                let Some(head) = self.head(submitted, &witnessed.cosignature) else {
                    return Ok(Outcome::TooLarge);
                };
                if witnessed.head != last {
                    self.persist(head)?;
                }
                Ok(Outcome::Cosigned(witnessed.cosignature))
            }
            Err(refusal) => {
                let fork = self.fork(submitted, &refusal).map(Box::new);
                Ok(Outcome::Refused { refusal, fork })
            }
        }
    }

    fn last(&self, origin: &str) -> TreeHead {
        let head_of = |signed: &SignedCheckpoint| TreeHead {
            size: signed.checkpoint().size(),
            root: *signed.checkpoint().root(),
        };
        self.heads.get(origin).map_or_else(TreeHead::empty, head_of)
    }

    /// Builds the checkpoint to store. Lines from unknown keys are dropped, because they prove nothing and
    /// anyone can add them.
    fn head(&self, submitted: &SignedCheckpoint, cosignature: &SignatureLine) -> Option<SignedCheckpoint> {
        let log = self.witness.log_key(submitted.checkpoint().origin());
        let log = log.map(|key| (key.name(), key.id()));
        let is_log_line = |line: &&SignatureLine| log == Some((line.name(), line.id()));
        let lines = submitted.note().signatures().iter().filter(is_log_line);
        let lines = lines.chain([cosignature]).cloned().collect();
        SignedCheckpoint::new(submitted.checkpoint().clone(), lines).ok()
    }

    fn persist(&mut self, head: SignedCheckpoint) -> Result<(), WitnessStoreError> {
        // No decision may rely on the new head until it is on disk.
        self.stopped = true;
        self.heads.insert(head.checkpoint().origin().to_owned(), head);
        heads_file::write(&self.dir, &self.heads)?;
        self.stopped = false;
        Ok(())
    }

    /// Returns a fork if the rejected checkpoint is signed by the log and has the last cosigned size with a
    /// different root hash.
    fn fork(&mut self, submitted: &SignedCheckpoint, refusal: &Refusal) -> Option<Fork> {
        let is_signed = match refusal {
            Refusal::UnknownOrigin | Refusal::Signature(_) => false,
            Refusal::OldSize
            | Refusal::OtherSize(_)
            | Refusal::Forked(_)
            | Refusal::Inconsistent(_)
            | Refusal::Sign(_) => true,
        };
        let seen = self.heads.get(submitted.checkpoint().origin())?;
        let new = submitted.checkpoint();
        let contradicts = seen.checkpoint().size() == new.size() && seen.checkpoint().root() != new.root();
        if !is_signed || !contradicts || !self.forked.insert(new.origin().to_owned()) {
            return None;
        }
        Some(Fork {
            cosigned: seen.clone(),
            submitted: submitted.clone(),
        })
    }
}
