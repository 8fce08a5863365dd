//! Contradictions that a monitor finds in a log.
//!
//! An alarm is identified by its index, code and fields. Monitors store these, so they must not change. The
//! texts may.

use std::fmt;

use crate::json::JsonError;
use crate::leaf::AttestationError;
use crate::log_keys::LogKeyError;

/// A problem with an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Alarm {
    /// The entry's index.
    pub index: u64,
    /// The problem.
    pub problem: Problem,
}

impl fmt::Display for Alarm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "entry {}: {}: {}",
            self.index,
            self.problem.code(),
            self.problem
        )
    }
}

/// The ways in which an entry can be invalid or contradict the log.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    /// The entry is not canonical JSON, or has a known type with the wrong fields.
    #[error("the entry is malformed: {0}")]
    Malformed(JsonError),
    /// The log does not start with a genesis entry.
    #[error("the log does not start with a genesis entry")]
    NoGenesis,
    /// The log has a second genesis entry.
    #[error("the log has a second genesis entry")]
    SecondGenesis,
    /// The genesis entry's realm differs from the log's origin.
    #[error("the realm in the genesis entry differs from the realm in the log's name")]
    OtherRealm,
    /// An epoch is skipped, repeated or already over.
    #[error("the entry names epoch {said}, but epoch {wanted} is expected")]
    WrongEpoch {
        /// The value in the entry.
        said: u64,
        /// The value derived from earlier entries.
        wanted: u64,
    },
    /// A new log key was introduced without the current key's signature.
    #[error(transparent)]
    LogKey(LogKeyError),
    /// A key was created twice.
    #[error("the key with commitment {} is created a second time", hex::encode(.0))]
    CreatedTwice([u8; 32]),
    /// An erased key is in use again.
    #[error("the key with commitment {} was erased, but is in use again", hex::encode(.0))]
    Returned([u8; 32]),
    /// A key is erased twice.
    #[error("the key with commitment {} is erased a second time", hex::encode(.0))]
    ErasedTwice([u8; 32]),
    /// A key is erased without an erasure request that is fenced and not cancelled.
    #[error("the key with commitment {} is erased without a valid erasure request", hex::encode(.0))]
    NotAskedFor([u8; 32]),
    /// A key that was never created is fenced or erased.
    #[error("the key with commitment {} was never created", hex::encode(.0))]
    NeverCreated([u8; 32]),
    /// The erased key differs from the one that was created.
    #[error("the key erased under commitment {} is not the key that was created under it", hex::encode(.0))]
    OtherKey([u8; 32]),
    /// An existing key is created again, under a commitment to a different owner.
    #[error("the key with commitment {} already exists under another commitment", hex::encode(.0))]
    SameKey([u8; 32]),
    /// An epoch reuses an earlier root key, so a holder that destroyed its old share still has one.
    #[error("epoch {epoch} reuses an earlier root key, so that key was not destroyed")]
    SameRoot {
        /// The later epoch.
        epoch: u64,
    },
    /// The rules version is not higher than the current one.
    #[error("the entry sets cluster version {said}, but the version is already {version}")]
    NotRaised {
        /// The value in the entry.
        said: u64,
        /// The value derived from earlier entries.
        version: u64,
    },
    /// The entry claims destruction that earlier entries do not support.
    #[error(
        "the entry claims that keys of epochs before {said} are destroyed, but the log proves this only \
         before epoch {shown}"
    )]
    EarlyDestroyed {
        /// The value in the entry.
        said: u64,
        /// The value derived from earlier entries.
        shown: u64,
    },
    /// The entry claims destruction attested by all nodes, which earlier entries do not support.
    #[error(
        "the entry claims that all nodes destroyed the keys of epochs before {said}, but the log proves \
         this only before epoch {shown}"
    )]
    EarlyFull {
        /// The value in the entry.
        said: u64,
        /// The value derived from earlier entries.
        shown: u64,
    },
    /// A summary omits that it relies on an operator's evidence for some nodes.
    #[error(
        "the destruction of keys created before epoch {shown} relies on an operator's evidence, but the \
         entry declares this only before epoch {said}"
    )]
    HiddenEvidence {
        /// The value in the entry.
        said: u64,
        /// The value derived from earlier entries.
        shown: u64,
    },
    /// The log differs from the one seen earlier, so two logs are being served.
    #[error("the log is forked: the first {size} entries differ from those of a checkpoint seen earlier")]
    Forked {
        /// The size of the conflicting tree.
        size: u64,
    },
    /// The data was restored from a backup older than the last checkpoint seen.
    #[error(
        "incarnation {life} was restored with the first {size} entries, but {seen} were seen before: \
         repeat the erasures and other changes of the lost entries"
    )]
    Lost {
        /// The new incarnation.
        life: u64,
        /// The number of entries carried over from the previous incarnation.
        size: u64,
        /// The number of entries of the previous incarnation that the monitor saw.
        seen: u64,
    },
    /// An incarnation is skipped or repeated.
    #[error("the entry starts incarnation {said}, but incarnation {wanted} is expected")]
    WrongLife {
        /// The value in the entry.
        said: u64,
        /// The value derived from earlier entries.
        wanted: u64,
    },
    /// The entry claims that all files are purged of the erased keys, but a node did not attest this for its
    /// files.
    #[error(
        "the entry claims that the data of the first {keys} erased keys is purged from all files, but \
         node {node} did not attest to this"
    )]
    EarlyPurged {
        /// The node that did not attest.
        node: u64,
        /// The number of erased keys.
        keys: u64,
    },
    /// The number of erased keys does not match the entries.
    #[error("the entry counts {said} erased keys, but the log has {shown}")]
    WrongCount {
        /// The value in the entry.
        said: u64,
        /// The value derived from earlier entries.
        shown: u64,
    },
    /// An attestation comes from a node whose key is not in the log.
    #[error("the entry is an attestation of node {node}, but the log has no signing key for that node")]
    AttestedWithoutKey {
        /// The claimed signer.
        node: u64,
    },
    /// An attestation was not signed by its node.
    #[error("the attestation of node {node} is invalid: {error}")]
    Forged {
        /// The claimed signer.
        node: u64,
        /// The cause.
        error: AttestationError,
    },
    /// A holder attests for an epoch that has not started.
    #[error("node {node} attests for an epoch that has not started")]
    AttestedAhead {
        /// The signer.
        node: u64,
    },
    /// A lease is reported as expired, but the wait was too short or the process had no such lease.
    #[error(
        "the entry claims that a lease of node {node} expired, but the node had no such lease or the \
         wait was too short"
    )]
    NoSuchLease {
        /// The lease's node.
        node: u64,
    },
    /// A root key is granted to a node that is not admitted.
    #[error("node {node} is given a root key or a share, but it is not admitted")]
    NotAdmitted {
        /// The recipient.
        node: u64,
    },
    /// A root key is granted to a node that attested its permanent retirement.
    #[error("node {node} is given a root key or a share after it retired permanently")]
    Retired {
        /// The recipient.
        node: u64,
    },
    /// The list of processes that had a root key omits a node.
    #[error(
        "node {node} received the root key of epoch {epoch}, but the entry omits it from the list of \
         recipients"
    )]
    Unnamed {
        /// The omitted node.
        node: u64,
        /// The root key's epoch.
        epoch: u64,
    },
    /// A destroyed share reappeared.
    #[error("a destroyed share of epoch {epoch} reappeared in the vault of node {node}")]
    VaultRolledBack {
        /// The node whose vault was rolled back.
        node: u64,
        /// The share's epoch.
        epoch: u64,
    },
}

impl Problem {
    /// The stable name of this kind of problem, such as `LOG_FORKED`.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Malformed(_) => "MALFORMED_ENTRY",
            Self::NoGenesis => "NO_GENESIS",
            Self::SecondGenesis => "SECOND_GENESIS",
            Self::OtherRealm => "WRONG_REALM",
            Self::WrongEpoch { .. } => "WRONG_EPOCH",
            Self::LogKey(_) => "INVALID_LOG_KEY",
            Self::CreatedTwice(_) => "KEY_CREATED_TWICE",
            Self::Returned(_) => "ERASED_KEY_REAPPEARED",
            Self::ErasedTwice(_) => "KEY_ERASED_TWICE",
            Self::NotAskedFor(_) => "ERASURE_NOT_REQUESTED",
            Self::NeverCreated(_) => "KEY_NEVER_CREATED",
            Self::OtherKey(_) => "WRONG_KEY_ERASED",
            Self::SameKey(_) => "KEY_REUSED",
            Self::SameRoot { .. } => "ROOT_KEY_REUSED",
            Self::NotRaised { .. } => "VERSION_NOT_RAISED",
            Self::EarlyDestroyed { .. } => "DESTRUCTION_UNPROVEN",
            Self::EarlyFull { .. } => "FULL_DESTRUCTION_UNPROVEN",
            Self::HiddenEvidence { .. } => "OPERATOR_EVIDENCE_UNDECLARED",
            Self::Forked { .. } => "LOG_FORKED",
            Self::Lost { .. } => "ENTRIES_LOST",
            Self::WrongLife { .. } => "WRONG_INCARNATION",
            Self::EarlyPurged { .. } => "PURGE_UNPROVEN",
            Self::WrongCount { .. } => "WRONG_ERASED_COUNT",
            Self::AttestedWithoutKey { .. } => "ATTESTER_KEY_UNKNOWN",
            Self::Forged { .. } => "INVALID_ATTESTATION",
            Self::AttestedAhead { .. } => "ATTESTATION_TOO_EARLY",
            Self::NoSuchLease { .. } => "LEASE_EXPIRY_UNPROVEN",
            Self::NotAdmitted { .. } => "NODE_NOT_ADMITTED",
            Self::Retired { .. } => "NODE_RETIRED",
            Self::Unnamed { .. } => "ROOT_RECIPIENT_OMITTED",
            Self::VaultRolledBack { .. } => "VAULT_ROLLED_BACK",
        }
    }

    /// The names and values that distinguish this problem from others with its code. Both are stable.
    pub fn fields(&self) -> Vec<(&'static str, String)> {
        match self {
            Self::NoGenesis | Self::SecondGenesis | Self::OtherRealm => Vec::new(),
            Self::WrongEpoch { said, wanted } | Self::WrongLife { said, wanted } => {
                vec![("claimed", said.to_string()), ("expected", wanted.to_string())]
            }
            Self::CreatedTwice(key)
            | Self::Returned(key)
            | Self::ErasedTwice(key)
            | Self::NotAskedFor(key)
            | Self::NeverCreated(key)
            | Self::OtherKey(key)
            | Self::SameKey(key) => vec![("commitment", hex::encode(key))],
            Self::SameRoot { epoch } => vec![("epoch", epoch.to_string())],
            Self::NotRaised { said, version } => {
                vec![("claimed", said.to_string()), ("current", version.to_string())]
            }
            Self::EarlyDestroyed { said, shown }
            | Self::EarlyFull { said, shown }
            | Self::HiddenEvidence { said, shown }
            | Self::WrongCount { said, shown } => {
                vec![("claimed", said.to_string()), ("proven", shown.to_string())]
            }
            Self::Forked { size } => vec![("size", size.to_string())],
            Self::Lost { life, size, seen } => vec![
                ("incarnation", life.to_string()),
                ("size", size.to_string()),
                ("seen", seen.to_string()),
            ],
            Self::EarlyPurged { node, keys } => vec![("node", node.to_string()), ("keys", keys.to_string())],
            Self::AttestedWithoutKey { node }
            | Self::AttestedAhead { node }
            | Self::NoSuchLease { node }
            | Self::NotAdmitted { node }
            | Self::Retired { node } => vec![("node", node.to_string())],
            Self::Unnamed { node, epoch } | Self::VaultRolledBack { node, epoch } => {
                vec![("node", node.to_string()), ("epoch", epoch.to_string())]
            }
            Self::Malformed(error) => json_fields(error),
            Self::LogKey(LogKeyError::TooMany) => vec![cause("too-many-keys")],
            Self::LogKey(LogKeyError::Unsigned(error)) => vec![attestation_cause(*error)],
            Self::Forged { node, error } => vec![("node", node.to_string()), attestation_cause(*error)],
        }
    }
}

fn cause(name: &str) -> (&'static str, String) {
    ("cause", name.to_owned())
}

fn attestation_cause(error: AttestationError) -> (&'static str, String) {
    cause(match error {
        AttestationError::NoKey => "unknown-key",
        AttestationError::Key => "invalid-key",
        AttestationError::Signature => "invalid-signature",
        AttestationError::OtherKey => "changed-key",
        AttestationError::SharedKey => "shared-key",
        AttestationError::FormerLife => "earlier-incarnation",
    })
}

fn json_fields(error: &JsonError) -> Vec<(&'static str, String)> {
    match error {
        JsonError::TooLong => vec![cause("too-long")],
        JsonError::Depth => vec![cause("too-deep")],
        JsonError::Syntax { at } => vec![cause("syntax"), ("offset", at.to_string())],
        JsonError::Number { at } => vec![cause("invalid-number"), ("offset", at.to_string())],
        JsonError::Text { at } => vec![cause("invalid-text"), ("offset", at.to_string())],
        JsonError::Order { name } => vec![cause("field-order"), ("field", name.clone())],
        JsonError::Missing { name } => vec![cause("missing-field"), ("field", name.clone())],
        JsonError::Type { name, .. } => vec![cause("field-type"), ("field", name.clone())],
        JsonError::Unknown { name } => vec![cause("unknown-field"), ("field", name.clone())],
    }
}
