//! Node attestations. Each is signed by its node, so the leader that proposes it cannot forge it.

use eunoe_evidence::Statement;
use eunoe_types::{BootId, NodeId, TimeMs, VaultClass};

use super::row::HOLDS_NONE;
use crate::control::transparency::event::Event;
use crate::encoding::fields;

/// A statement that counts only if its node signed it.
pub trait NodeAttestation {
    /// The node that signs.
    fn signer(&self) -> NodeId;

    /// The statement type.
    fn statement(&self) -> Statement;

    /// Returns the transparency log leaf. The signature covers the leaf built with `None`.
    fn leaf(&self, signature: Option<&[u8; 64]>) -> Vec<u8>;

    /// The signature, made with the node's registered key.
    fn signature(&self) -> &[u8; 64];

    /// Returns the attestation with this signature.
    fn signed(self, signature: [u8; 64]) -> Self;
}

/// A node's attestation that it holds no share and no root older than an epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AttestDestroyed {
    /// The node.
    pub node: NodeId,
    /// The boot id of its process.
    pub boot: BootId,
    /// The oldest epoch whose share or root it holds, or [`HOLDS_NONE`] if it permanently holds none.
    pub epoch: u64,
    /// Time on the node's clock.
    pub time: TimeMs,
    /// The class of its vault.
    pub vault: VaultClass,
    /// The node's signature.
    pub signature: [u8; 64],
}

fields! { AttestDestroyed { node, boot, epoch, time, vault, signature } }

/// A node's attestation that it reconstructed an attempt's root from shares in vaults and verified the staged
/// key trees under it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VerifyEpoch {
    /// The attempt.
    pub attempt: u32,
    /// The node.
    pub node: NodeId,
    /// Digest over the chunks that it verified.
    pub digest: [u8; 32],
    /// Public commitment to the root that it reconstructed.
    pub root_commit: [u8; 32],
    /// The node's signature.
    pub signature: [u8; 64],
}

fields! { VerifyEpoch { attempt, node, digest, root_commit, signature } }

/// Registers a node's permanent public signing keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RegisterKeys {
    /// The node.
    pub node: NodeId,
    /// Ed25519 key for the node's attestations.
    pub attest: [u8; 32],
    /// Ed25519 key for cosigning checkpoints that match the node's own tree.
    pub cosign: [u8; 32],
    /// Signature by the `attest` key.
    pub signature: [u8; 64],
}

fields! { RegisterKeys { node, attest, cosign, signature } }

/// The leader's attestation that, by its clock, the lease of a process has expired, so that the process holds
/// no keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseExpired {
    /// The node.
    pub node: NodeId,
    /// The boot id of the node's last process that received a root.
    pub boot: BootId,
    /// The current epoch when the lease was found to be expired.
    pub epoch: u64,
    /// How long the leader waited after the last lease that it, or an earlier leader, may have granted.
    pub waited_ms: u64,
    /// Time on the leader's clock.
    pub time: TimeMs,
    /// The leader, which signs the attestation.
    pub by: NodeId,
    /// The leader's signature.
    pub signature: [u8; 64],
}

fields! { LeaseExpired { node, boot, epoch, waited_ms, time, by, signature } }

/// A node's attestation that a share reappeared in its vault after it had attested the share's destruction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VaultRolledBack {
    /// The node, which destroyed the share again.
    pub node: NodeId,
    /// The boot id of its process.
    pub boot: BootId,
    /// The root's epoch.
    pub epoch: u64,
    /// The attempt that generated the root.
    pub attempt: u32,
    /// The node's signature.
    pub signature: [u8; 64],
}

fields! { VaultRolledBack { node, boot, epoch, attempt, signature } }

/// Implements the two methods that are the same for every attestation.
macro_rules! signature {
    () => {
        fn signature(&self) -> &[u8; 64] {
            &self.signature
        }

        fn signed(self, signature: [u8; 64]) -> Self {
            Self { signature, ..self }
        }
    };
}
pub(crate) use signature;

impl NodeAttestation for AttestDestroyed {
    signature!();

    fn signer(&self) -> NodeId {
        self.node
    }

    fn statement(&self) -> Statement {
        match self.epoch {
            HOLDS_NONE => Statement::Retired,
            _ => Statement::Destroyed,
        }
    }

    fn leaf(&self, signature: Option<&[u8; 64]>) -> Vec<u8> {
        let mut event = Event::new().bytes("boot", self.boot.as_bytes());
        if self.epoch != HOLDS_NONE {
            event = event.number("epoch", self.epoch);
        }
        let event = event.number("node", self.node.0).signed(signature);
        let event = event
            .statement_type(self.statement())
            .text("vault", self.vault.as_str());
        event.finish()
    }
}

/// This leaf is never appended to the transparency log, because an epoch switch implies that the attempt was
/// verified.
impl NodeAttestation for VerifyEpoch {
    signature!();

    fn signer(&self) -> NodeId {
        self.node
    }

    fn statement(&self) -> Statement {
        Statement::Verified
    }

    fn leaf(&self, signature: Option<&[u8; 64]>) -> Vec<u8> {
        let event = Event::new()
            .number("attempt", self.attempt.into())
            .bytes("digest", &self.digest)
            .number("node", self.node.0)
            .bytes("root_commit", &self.root_commit);
        event.signed(signature).statement_type(self.statement()).finish()
    }
}

impl NodeAttestation for RegisterKeys {
    signature!();

    fn signer(&self) -> NodeId {
        self.node
    }

    fn statement(&self) -> Statement {
        Statement::Keys
    }

    fn leaf(&self, signature: Option<&[u8; 64]>) -> Vec<u8> {
        let event = Event::new()
            .bytes("attest", &self.attest)
            .bytes("cosign", &self.cosign)
            .number("node", self.node.0);
        event.signed(signature).statement_type(self.statement()).finish()
    }
}

impl NodeAttestation for LeaseExpired {
    signature!();

    fn signer(&self) -> NodeId {
        self.by
    }

    fn statement(&self) -> Statement {
        Statement::LeaseOver
    }

    fn leaf(&self, signature: Option<&[u8; 64]>) -> Vec<u8> {
        let event = Event::new()
            .bytes("boot", self.boot.as_bytes())
            .number("by", self.by.0)
            .number("epoch", self.epoch)
            .number("node", self.node.0);
        let event = event.signed(signature).statement_type(self.statement());
        event.number("waited_ms", self.waited_ms).finish()
    }
}

impl NodeAttestation for VaultRolledBack {
    signature!();

    fn signer(&self) -> NodeId {
        self.node
    }

    fn statement(&self) -> Statement {
        Statement::RolledBack
    }

    fn leaf(&self, signature: Option<&[u8; 64]>) -> Vec<u8> {
        let event = Event::new()
            .number("attempt", self.attempt.into())
            .bytes("boot", self.boot.as_bytes())
            .number("epoch", self.epoch)
            .number("node", self.node.0);
        event.signed(signature).statement_type(self.statement()).finish()
    }
}
