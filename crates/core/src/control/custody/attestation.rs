//! What nodes say of themselves, and sign. Whoever leads the group proposes it, and could make it up otherwise.

use eunoe_evidence::Statement;
use eunoe_types::{BootId, DecodeError, Decoder, Encoder, NodeId, TimeMs, VaultClass};

use super::row::HOLDS_NONE;
use crate::control::transparency::event::Event;

/// A word that counts only if its node signed it.
pub trait Word {
    /// Who says it.
    fn speaker(&self) -> NodeId;

    /// What sort of word it is.
    fn statement(&self) -> Statement;

    /// The leaf that it becomes in the transparency log. What is signed is the one without a signature.
    fn leaf(&self, signature: Option<&[u8; 64]>) -> Vec<u8>;

    /// The signature, with the key that the node registered.
    fn signature(&self) -> &[u8; 64];

    /// The word with a signature.
    fn signed(self, signature: [u8; 64]) -> Self;
}

/// A node's word that it holds no share and no root of before an epoch any more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AttestDestroyed {
    /// The node.
    pub node: NodeId,
    /// The run of its process.
    pub boot: BootId,
    /// The oldest epoch whose share or root it holds; [`HOLDS_NONE`] for none at all, for good.
    pub epoch: u64,
    /// When, as the node saw it.
    pub time: TimeMs,
    /// How strongly its vault forgets.
    pub vault: VaultClass,
    /// The node's.
    pub signature: [u8; 64],
}

/// That a node put an attempt's root together from shares in vaults, and found the staged trees right under it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VerifyEpoch {
    /// The attempt.
    pub attempt: u32,
    /// The node.
    pub node: NodeId,
    /// Digest over the chunks that it looked at.
    pub digest: [u8; 32],
    /// Public commitment to the root that it rebuilt.
    pub root_commit: [u8; 32],
    /// The node's.
    pub signature: [u8; 64],
}

/// Public keys that a node signs with, for its life.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RegisterKeys {
    /// The node.
    pub node: NodeId,
    /// Ed25519: of what it says about itself.
    pub attest: [u8; 32],
    /// Ed25519: of checkpoints whose tree is its own.
    pub cosign: [u8; 32],
    /// With `attest`.
    pub signature: [u8; 64],
}

/// That the lease of a process is over, by the clock of whoever grants leases: its memory holds no key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseOver {
    /// The node.
    pub node: NodeId,
    /// The run of its process that was given a root last.
    pub boot: BootId,
    /// The epoch when that was so.
    pub epoch: u64,
    /// How long the leader waited since the last lease that it, or a leader before it, may have granted.
    pub waited_ms: u64,
    /// When, as the leader saw it.
    pub time: TimeMs,
    /// The leader: it is its word.
    pub by: NodeId,
    /// The leader's.
    pub signature: [u8; 64],
}

/// That a share came back into a vault after its node had said that it was destroyed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VaultRolledBack {
    /// The node, which destroyed it again.
    pub node: NodeId,
    /// The run of its process.
    pub boot: BootId,
    /// The root's epoch.
    pub epoch: u64,
    /// The attempt that made it.
    pub attempt: u32,
    /// The node's.
    pub signature: [u8; 64],
}

/// The two methods that are the same for every word.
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

impl Word for AttestDestroyed {
    signature!();

    fn speaker(&self) -> NodeId {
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
        let event = event.of(self.statement()).text("vault", self.vault.as_str());
        event.finish()
    }
}

/// The log has no such leaf: of an attempt that counts it is known that it was looked at.
impl Word for VerifyEpoch {
    signature!();

    fn speaker(&self) -> NodeId {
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
        event.signed(signature).of(self.statement()).finish()
    }
}

impl Word for RegisterKeys {
    signature!();

    fn speaker(&self) -> NodeId {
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
        event.signed(signature).of(self.statement()).finish()
    }
}

impl Word for LeaseOver {
    signature!();

    fn speaker(&self) -> NodeId {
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
        let event = event.signed(signature).of(self.statement());
        event.number("waited_ms", self.waited_ms).finish()
    }
}

impl Word for VaultRolledBack {
    signature!();

    fn speaker(&self) -> NodeId {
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
        event.signed(signature).of(self.statement()).finish()
    }
}

impl AttestDestroyed {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        e.varint(self.node.0).fixed(self.boot.as_bytes());
        e.varint(self.epoch).varint(self.time.0);
        self.vault.encode(e);
        e.fixed(&self.signature);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            node: NodeId(d.varint()?),
            boot: BootId(d.array()?),
            epoch: d.varint()?,
            time: TimeMs(d.varint()?),
            vault: VaultClass::decode(d)?,
            signature: d.array()?,
        })
    }
}

impl VerifyEpoch {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        e.varint(u64::from(self.attempt)).varint(self.node.0);
        e.fixed(&self.digest)
            .fixed(&self.root_commit)
            .fixed(&self.signature);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            attempt: d.varint_u32()?,
            node: NodeId(d.varint()?),
            digest: d.array()?,
            root_commit: d.array()?,
            signature: d.array()?,
        })
    }
}

impl RegisterKeys {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        e.varint(self.node.0).fixed(&self.attest).fixed(&self.cosign);
        e.fixed(&self.signature);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            node: NodeId(d.varint()?),
            attest: d.array()?,
            cosign: d.array()?,
            signature: d.array()?,
        })
    }
}

impl LeaseOver {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        e.varint(self.node.0).fixed(self.boot.as_bytes());
        e.varint(self.epoch).varint(self.waited_ms).varint(self.time.0);
        e.varint(self.by.0).fixed(&self.signature);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            node: NodeId(d.varint()?),
            boot: BootId(d.array()?),
            epoch: d.varint()?,
            waited_ms: d.varint()?,
            time: TimeMs(d.varint()?),
            by: NodeId(d.varint()?),
            signature: d.array()?,
        })
    }
}

impl VaultRolledBack {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        e.varint(self.node.0).fixed(self.boot.as_bytes());
        e.varint(self.epoch).varint(u64::from(self.attempt));
        e.fixed(&self.signature);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            node: NodeId(d.varint()?),
            boot: BootId(d.array()?),
            epoch: d.varint()?,
            attempt: d.varint_u32()?,
            signature: d.array()?,
        })
    }
}
