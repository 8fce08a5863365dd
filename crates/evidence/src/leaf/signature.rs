//! Entries that somebody signed: what is signed, and the check of it. `apply` and auditors look at the same bytes.

use ed25519_dalek::{SIGNATURE_LENGTH, Signature, VerifyingKey};

use super::role_of;
use crate::json::{JsonError, Object};

/// What is signed: an entry of the log, or words about an epoch that become none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Statement {
    /// A holder has nothing older than an epoch.
    Destroyed,
    /// A holder has nothing, for good.
    Retired,
    /// The log's key names the one that follows it.
    NextLogKey,
    /// A node's keys, for its life. The first of them signs.
    Keys,
    /// Whoever leads waited for the end of a process's lease.
    LeaseOver,
    /// A share came back into a node's vault, and was destroyed again.
    RolledBack,
    /// A node's files are free of so many erased keys.
    Clean,
    /// A holder found an attempt at an epoch right.
    Verified,
    /// Others answered a node so soon.
    RoundTrips,
    /// A node found the certificate of a new one right.
    Judged,
    /// What a node is given of a root is to be sealed to these keys. Said between nodes alone: it is no entry.
    HandOver,
}

impl Statement {
    /// Those that are said in the form of an entry.
    const ALL: [Self; 10] = [
        Self::Destroyed,
        Self::Retired,
        Self::NextLogKey,
        Self::Keys,
        Self::LeaseOver,
        Self::RolledBack,
        Self::Clean,
        Self::Verified,
        Self::RoundTrips,
        Self::Judged,
    ];

    /// The type of its entry, without what all types share.
    pub fn role(self) -> &'static str {
        match self {
            Self::Destroyed => "holder-attest",
            Self::Retired => "holder-retired",
            Self::NextLogKey => "log-key",
            Self::Keys => "node-keys",
            Self::LeaseOver => "lease-expired",
            Self::RolledBack => "vault-rollback-detected",
            Self::Clean => "files-clean",
            Self::Verified => "epoch-verified",
            Self::RoundTrips => "round-trips",
            Self::Judged => "node-judged",
            Self::HandOver => "hand-over",
        }
    }

    /// The signed message: `leaf` is the statement's entry without the field `sig`.
    pub fn message(self, realm: &[u8; 16], leaf: &[u8]) -> Vec<u8> {
        [b"eunoe/", self.role().as_bytes(), b"/v1\0", realm, leaf].concat()
    }

    /// Checks that a key signed this, in this realm. Ed25519 is checked strictly, as everywhere: the same bytes have the same
    /// verdict on every machine.
    pub fn verify(
        self,
        (realm, leaf): (&[u8; 16], &[u8]),
        key: &[u8; 32],
        signature: &[u8; SIGNATURE_LENGTH],
    ) -> Result<(), AttestationError> {
        let key = VerifyingKey::from_bytes(key).map_err(|_| AttestationError::Key)?;
        // A key of small order is refused here too.
        key.verify_strict(&self.message(realm, leaf), &Signature::from_bytes(signature))
            .map_err(|_| AttestationError::Signature)
    }
}

/// Why a signed word does not count as that of the one who is said to have signed it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AttestationError {
    /// No key of his is known.
    #[error("no earlier entry says what the key is")]
    NoKey,
    /// The key is no point of the curve, or one for which a signature proves nothing.
    #[error("the key is none")]
    Key,
    /// It was not made by this key over this entry.
    #[error("the signature is not of the key")]
    Signature,
    /// The node has another key, for its life.
    #[error("the node has another key already")]
    OtherKey,
    /// Another node has this key.
    #[error("another node has the same key")]
    SharedKey,
    /// It may have been said in a former life of the data, of epochs and keys that have the same numbers.
    #[error("the node is one of a former life of the data")]
    FormerLife,
}

/// What is signed: the type, the realm, and the entry as it is without `sig`; none if nobody signs entries of its type.
pub fn attested_message(realm: &[u8; 16], leaf: &Object<'_>) -> Option<Vec<u8>> {
    let statement = statement(leaf)?;
    Some(statement.message(realm, leaf.without("sig").to_string().as_bytes()))
}

fn statement(leaf: &Object<'_>) -> Option<Statement> {
    let role = role_of(leaf).ok()?;
    Statement::ALL.into_iter().find(|known| known.role() == role)
}

/// The signature of an entry, and what it is over.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Signed {
    statement: Statement,
    signature: [u8; SIGNATURE_LENGTH],
    /// The entry without its signature.
    unsigned: Vec<u8>,
}

impl Signed {
    pub(super) fn read(statement: Statement, leaf: &Object<'_>) -> Result<Self, JsonError> {
        Ok(Self {
            statement,
            signature: leaf.array("sig")?,
            unsigned: leaf.without("sig").to_string().into_bytes(),
        })
    }

    /// Checks that a key signed this, in this realm.
    pub(crate) fn verify(&self, realm: &[u8; 16], key: Option<&[u8; 32]>) -> Result<(), AttestationError> {
        let key = key.ok_or(AttestationError::NoKey)?;
        self.statement
            .verify((realm, &self.unsigned), key, &self.signature)
    }
}
