//! Contradictions that a monitor finds in a log.
//!
//! The monitor stores alarms and matches acknowledgements by their text, so these messages must not change.

use std::fmt;

use crate::encoding::encode_hex;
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
        write!(f, "entry {}: {}", self.index, self.problem)
    }
}

/// The ways in which an entry can be invalid or contradict the log.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    /// The entry is not canonical JSON, or has a known type with the wrong fields.
    #[error("{0}")]
    Malformed(JsonError),
    /// The log does not start with a genesis entry.
    #[error("the log has not begun with its genesis")]
    NoGenesis,
    /// The log has a second genesis entry.
    #[error("a second genesis")]
    SecondGenesis,
    /// The genesis entry's realm differs from the log's origin.
    #[error("a genesis of another realm than the log is named after")]
    OtherRealm,
    /// An epoch is skipped, repeated or already over.
    #[error("epoch {said} where {wanted} is due")]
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
    #[error("the key of commitment {} is made for the second time", encode_hex(.0))]
    CreatedTwice([u8; 32]),
    /// An erased key is in use again.
    #[error("the key of commitment {} was erased, and appears again", encode_hex(.0))]
    Returned([u8; 32]),
    /// A key is erased twice.
    #[error("the key of commitment {} is erased for the second time", encode_hex(.0))]
    ErasedTwice([u8; 32]),
    /// A key is erased without an erasure request that is fenced and not cancelled.
    #[error("the key of commitment {} is erased, and nobody asked for that", encode_hex(.0))]
    NotAskedFor([u8; 32]),
    /// A key that was never created is fenced or erased.
    #[error("the key of commitment {} was never made", encode_hex(.0))]
    NeverCreated([u8; 32]),
    /// The erased key differs from the one that was created.
    #[error("another key of commitment {} is erased than was made", encode_hex(.0))]
    OtherKey([u8; 32]),
    /// An existing key is created again, under a commitment to a different owner.
    #[error("the key of commitment {} was made before, under another one", encode_hex(.0))]
    SameKey([u8; 32]),
    /// An epoch reuses an earlier root key, so a holder that destroyed its old share still has one.
    #[error("epoch {epoch} has a root that counted before, which nobody can have destroyed then")]
    SameRoot {
        /// The later epoch.
        epoch: u64,
    },
    /// The rules version is not higher than the current one.
    #[error("version {said} of the rules where {version} holds already")]
    NotRaised {
        /// The value in the entry.
        said: u64,
        /// The value derived from earlier entries.
        version: u64,
    },
    /// The entry claims destruction that earlier entries do not support.
    #[error(
        "keys before epoch {said} are called destroyed, but the entries show that only of those before {shown}"
    )]
    EarlyDestroyed {
        /// The value in the entry.
        said: u64,
        /// The value derived from earlier entries.
        shown: u64,
    },
    /// The entry claims destruction attested by all nodes, which earlier entries do not support.
    #[error(
        "keys before epoch {said} are called destroyed by all, but the entries show that only of those before {shown}"
    )]
    EarlyFull {
        /// The value in the entry.
        said: u64,
        /// The value derived from earlier entries.
        shown: u64,
    },
    /// A summary omits that it relies on an operator's evidence for some nodes.
    #[error(
        "keys made before epoch {shown} rest on evidence for a node that did not speak, but only before {said} it is said"
    )]
    HiddenEvidence {
        /// The value in the entry.
        said: u64,
        /// The value derived from earlier entries.
        shown: u64,
    },
    /// The log differs from the one seen earlier, so two logs are being served.
    #[error(
        "the first {size} entries are others than those of a checkpoint that was seen: the log is forked"
    )]
    Forked {
        /// The size of the conflicting tree.
        size: u64,
    },
    /// The data was restored from a backup older than the last checkpoint seen.
    #[error(
        "life {life} of the data goes on after entry {size} of the one before, of which {seen} were seen: what those after it \
         say, erasures among it, has to be done again"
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
    #[error("life {said} of the data begins where {wanted} is due")]
    WrongLife {
        /// The value in the entry.
        said: u64,
        /// The value derived from earlier entries.
        wanted: u64,
    },
    /// The entry claims that all files are purged of the erased keys, but a node did not attest this for its
    /// files.
    #[error(
        "all files are called free of the first {keys} erased keys, and node {node} did not say so of its own"
    )]
    EarlyPurged {
        /// The node that did not attest.
        node: u64,
        /// The number of erased keys.
        keys: u64,
    },
    /// The number of erased keys does not match the entries.
    #[error("{said} keys are said to be erased until here, and the entries show {shown}")]
    WrongCount {
        /// The value in the entry.
        said: u64,
        /// The value derived from earlier entries.
        shown: u64,
    },
    /// An attestation comes from a node whose key is not in the log.
    #[error("node {node} speaks, and nothing says what its key is")]
    AttestedWithoutKey {
        /// The claimed signer.
        node: u64,
    },
    /// An attestation was not signed by its node.
    #[error("a word of node {node}: {error}")]
    Forged {
        /// The claimed signer.
        node: u64,
        /// The cause.
        error: AttestationError,
    },
    /// A holder attests for an epoch that has not started.
    #[error("node {node} attests for an epoch that has not begun")]
    AttestedAhead {
        /// The signer.
        node: u64,
    },
    /// A lease is reported as expired, but the wait was too short or the process had no such lease.
    #[error("the end of a lease that node {node} did not have, or that was not waited for long enough")]
    NoSuchLease {
        /// The lease's node.
        node: u64,
    },
    /// A root key is granted to a node that is not admitted.
    #[error("node {node} is given a root or a share and is not admitted")]
    NotAdmitted {
        /// The recipient.
        node: u64,
    },
    /// A root key is granted to a node that attested its permanent retirement.
    #[error("node {node} is given a root or a share after it ceased to hold any for good")]
    Retired {
        /// The recipient.
        node: u64,
    },
    /// The list of processes that had a root key omits a node.
    #[error("node {node} was given the root of epoch {epoch}, and is not in the list of those who were")]
    Unnamed {
        /// The omitted node.
        node: u64,
        /// The root key's epoch.
        epoch: u64,
    },
    /// A destroyed share reappeared.
    #[error("a share of epoch {epoch} came back in the vault of node {node}")]
    VaultRolledBack {
        /// The node whose vault was rolled back.
        node: u64,
        /// The share's epoch.
        epoch: u64,
    },
}
