//! Signed entries: the signed message and its verification. `apply` and auditors verify the same bytes.

use ed25519_dalek::{SIGNATURE_LENGTH, Signature, VerifyingKey};

use super::role_of;
use crate::json::{JsonError, Object};

/// The type of a signed statement: a log entry, or a statement about an epoch that is not logged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Statement {
    /// A holder has no share or root key older than an epoch.
    Destroyed,
    /// A holder permanently has no share or root key.
    Retired,
    /// The log key names its successor.
    NextLogKey,
    /// A node's permanent keys, signed with the first of them.
    Keys,
    /// The leader waited until a process's lease expired.
    LeaseOver,
    /// A share reappeared in a node's vault and was destroyed again.
    RolledBack,
    /// A node's files are purged of a given number of erased keys.
    Clean,
    /// A holder verified a re-key attempt.
    Verified,
    /// A node measured round-trip times to its peers.
    RoundTrips,
    /// A node approved the certificate of a joining node.
    Judged,
    /// Root key material for a node must be encrypted to these keys. Exchanged only between nodes and never
    /// logged.
    HandOver,
}

impl Statement {
    /// The statements that are encoded as entries.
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

    /// The entry's type name, without the common prefix and version.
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

    /// Returns the signed message. `leaf` is the statement's entry without the field `sig`.
    pub fn message(self, realm: &[u8; 16], leaf: &[u8]) -> Vec<u8> {
        [b"eunoe/", self.role().as_bytes(), b"/v1\0", realm, leaf].concat()
    }

    /// Verifies that a key signed this statement in this realm. Ed25519 is verified strictly, as everywhere,
    /// so the same bytes give the same result on every machine.
    pub fn verify(
        self,
        (realm, leaf): (&[u8; 16], &[u8]),
        key: &[u8; 32],
        signature: &[u8; SIGNATURE_LENGTH],
    ) -> Result<(), AttestationError> {
        let key = VerifyingKey::from_bytes(key).map_err(|_| AttestationError::Key)?;
        // This also rejects a key of small order.
        key.verify_strict(&self.message(realm, leaf), &Signature::from_bytes(signature))
            .map_err(|_| AttestationError::Signature)
    }
}

/// Why an attestation is not accepted as coming from its claimed signer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AttestationError {
    /// The signer's key is unknown.
    #[error("no earlier entry records the signer's key")]
    NoKey,
    /// The key is not a curve point, or is one for which a signature proves nothing.
    #[error("the signer's key is not a valid public key")]
    Key,
    /// The signature was not made by this key over this entry.
    #[error("the signature does not match the signer's key")]
    Signature,
    /// The node already has a different key, and its key never changes.
    #[error("the node already has a different key")]
    OtherKey,
    /// Another node has this key.
    #[error("another node has the same key")]
    SharedKey,
    /// The attestation may date from an earlier incarnation, whose epochs and keys had the same numbers.
    #[error("the node belongs to an earlier incarnation")]
    FormerLife,
}

/// Returns the signed message: the type, the realm, and the entry without `sig`. Returns `None` if entries of
/// this type are not signed.
pub fn attested_message(realm: &[u8; 16], leaf: &Object<'_>) -> Option<Vec<u8>> {
    let statement = statement(leaf)?;
    Some(statement.message(realm, leaf.without("sig").to_string().as_bytes()))
}

fn statement(leaf: &Object<'_>) -> Option<Statement> {
    let role = role_of(leaf).ok()?;
    Statement::ALL.into_iter().find(|known| known.role() == role)
}

/// An entry's signature and the bytes that it covers.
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

    /// Verifies that a key signed the entry in this realm.
    pub(crate) fn verify(&self, realm: &[u8; 16], key: Option<&[u8; 32]>) -> Result<(), AttestationError> {
        let key = key.ok_or(AttestationError::NoKey)?;
        self.statement
            .verify((realm, &self.unsigned), key, &self.signature)
    }
}
