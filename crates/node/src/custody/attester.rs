//! What this node signs with: its words about its vault and its memory, and checkpoints of the transparency log.

use std::sync::{Mutex, PoisonError};

use eunoe_core::StateView;
use eunoe_core::control::{self, AttestDestroyed, GenesisRow, RegisterKeys, Word};
use eunoe_crypto::SecretKey;
use eunoe_evidence::{Attester, Checkpoint, Cosigner, KeyName, SignatureLine, SignatureType, VerifierKey};
use eunoe_raft::GroupHandle;
use eunoe_types::{BootId, Fault, NodeId, Realm, VaultClass};
use eunoe_vault::ErasableVault;

use super::vaults;
use crate::config::Config;
use crate::env;
use crate::transparency::cosigned::{LastCosigned, Memory};

/// What a node's signing keys are made of, which stay for the node's life, and what it remembers of their use.
pub struct SigningParts {
    attest: SecretKey,
    cosign: SecretKey,
    cosigned: Box<dyn LastCosigned>,
}

impl SigningParts {
    /// Of random bytes that only this node has.
    pub fn new(material: &[u8], cosigned: Box<dyn LastCosigned>) -> Self {
        Self {
            attest: SecretKey::derive("eunoe node attestation v1", material),
            cosign: SecretKey::derive("eunoe node cosignature v1", material),
            cosigned,
        }
    }
}

/// In the place of a signature that is about to be made.
pub const UNSIGNED: [u8; 64] = [0; 64];

/// What the log says that this node signs with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Registered {
    /// Nothing.
    NotYet,
    /// Its keys.
    Own,
    /// Others, for good: no word of this node counts.
    Others,
}

/// The signing keys of this node.
pub struct Signer {
    node: NodeId,
    realm: Realm,
    vault: VaultClass,
    pub(crate) attester: Attester,
    cosigner: Cosigner,
    cosigned: Mutex<Memory>,
}

impl Signer {
    /// Builds this node's signer, and reads the last checkpoint that it cosigned.
    pub fn new(config: &Config, vault: &dyn ErasableVault, parts: SigningParts) -> Result<Self, Fault> {
        let (node, realm, vault) = (
            config.node_id,
            config.realm,
            vaults::attested_class(config, vault),
        );
        let cosigner = Cosigner::from_seed(cosigner_name(realm, node)?, parts.cosign.expose());
        let cosigner = cosigner.map_err(|_| Fault::broken("the key for checkpoints is none"))?;
        let cosigned = Memory::read(parts.cosigned, cosigner.verifier())?;
        Ok(Self {
            node,
            realm,
            vault,
            attester: Attester::from_seed(parts.attest.expose()),
            cosigner,
            cosigned: Mutex::new(cosigned),
        })
    }

    /// A word of this node, signed.
    pub fn sign<W: Word>(&self, word: W) -> W {
        let signature = self
            .attester
            .sign(word.statement(), &self.realm.0, &word.leaf(None));
        word.signed(signature)
    }

    /// This node's signed word that it holds nothing older than an epoch, or nothing for good.
    pub fn word(&self, boot: BootId, epoch: u64) -> AttestDestroyed {
        self.sign(AttestDestroyed {
            node: self.node,
            boot,
            epoch,
            time: env::now(),
            vault: self.vault,
            signature: UNSIGNED,
        })
    }

    /// What this node signs with, in its own word.
    pub fn registration(&self) -> RegisterKeys {
        self.sign(RegisterKeys {
            node: self.node,
            attest: self.attester.public_key(),
            cosign: *self.cosigner.verifier().public_key(),
            signature: UNSIGNED,
        })
    }

    /// Whether the log has this node's keys.
    pub(crate) fn standing(&self, view: &dyn StateView) -> Result<Registered, Fault> {
        let own = (self.attester.public_key(), *self.cosigner.verifier().public_key());
        Ok(match control::keys_of(view, self.node)? {
            None => Registered::NotYet,
            Some(keys) if (keys.attest, keys.cosign) == own => Registered::Own,
            Some(_) => Registered::Others,
        })
    }

    /// A line for a checkpoint whose tree is the one that this node has, and continues what it cosigned last.
    pub(crate) fn cosign(
        &self,
        control: &GroupHandle,
        checkpoint: &Checkpoint,
    ) -> Result<Option<SignatureLine>, Fault> {
        let genesis = control.with_view(control::genesis)??;
        let log = genesis.as_ref().map(origin).transpose()?;
        if log.is_none_or(|log| log.as_str() != checkpoint.origin()) {
            return Ok(None);
        }
        let mut cosigned = self.cosigned.lock().unwrap_or_else(PoisonError::into_inner);
        if !control.with_view(|view| cosigned.is_continued(view, checkpoint))?? {
            return Ok(None);
        }
        let seconds = env::now().0 / 1_000;
        let Ok(line) = self.cosigner.cosign(checkpoint, seconds) else {
            return Ok(None);
        };
        cosigned.keep(checkpoint, &line)?;
        Ok(Some(line))
    }
}

/// What is signed: without the giver's name he could ask others with it.
pub(super) fn taken_from(giver: NodeId, keys: &[u8]) -> Vec<u8> {
    [&giver.0.to_be_bytes()[..], keys].concat()
}

/// The name of a realm's log, for ever. Data that was restored has a log of its own, which begins with as much of the one
/// before as was kept: under the same name the two would be a fork.
pub fn origin(genesis: &GenesisRow) -> Result<KeyName, Fault> {
    let name = match genesis.incarnation.0 {
        1 => format!("eunoe/{}", genesis.realm),
        life => format!("eunoe/{}/{life}", genesis.realm),
    };
    KeyName::new(&name).map_err(|_| Fault::broken("the log's name is none"))
}

fn cosigner_name(realm: Realm, node: NodeId) -> Result<KeyName, Fault> {
    let name = KeyName::new(&format!("eunoe/{realm}/node-{node}"));
    name.map_err(|_| Fault::broken("the name of a node's key is none"))
}

/// What others check a node's cosignatures with.
pub fn cosigner(realm: Realm, keys: &control::NodeKeys) -> Result<VerifierKey, Fault> {
    let name = cosigner_name(realm, keys.node)?;
    let key = VerifierKey::new(name, SignatureType::Cosignature, &keys.cosign);
    key.map_err(|_| Fault::broken("a node's key for checkpoints is none"))
}
