//! This node's signing keys, for attestations about its vault and memory and for checkpoints of the
//! transparency log.

use std::sync::{Mutex, PoisonError};

use eunoe_core::StateView;
use eunoe_core::control::{self, AttestDestroyed, GenesisRow, NodeAttestation, RegisterKeys};
use eunoe_crypto::SecretKey;
use eunoe_evidence::{Attester, Checkpoint, Cosigner, KeyName, SignatureLine, SignatureType, VerifierKey};
use eunoe_raft::GroupHandle;
use eunoe_types::{BootId, Fault, NodeId, Realm, VaultClass};
use eunoe_vault::ErasableVault;

use super::cosigned::{CosignState, LastCosigned};
use crate::config::{Config, VaultConfig};
use crate::env;
use crate::vaults;

/// The seeds of a node's signing keys, which never change during its lifetime, and its last cosigned
/// checkpoint.
pub struct SigningParts {
    attest: SecretKey,
    cosign: SecretKey,
    cosigned: Box<dyn LastCosigned>,
}

impl SigningParts {
    /// Derives the seeds from random bytes that only this node has.
    pub fn new(material: &[u8], cosigned: Box<dyn LastCosigned>) -> Self {
        Self {
            attest: SecretKey::derive("eunoe node attestation v1", material),
            cosign: SecretKey::derive("eunoe node cosignature v1", material),
            cosigned,
        }
    }
}

/// Placeholder for a signature that is about to be computed.
pub const UNSIGNED: [u8; 64] = [0; 64];

/// Which signing keys are registered for this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyRegistration {
    /// None.
    NotYet,
    /// Its own keys.
    Own,
    /// Other keys, permanently. None of this node's attestations count.
    Others,
}

/// The signing keys of this node.
pub struct Signer {
    node: NodeId,
    realm: Realm,
    vault: Mutex<VaultClass>,
    pub(crate) attester: Attester,
    cosigner: Cosigner,
    cosigned: Mutex<CosignState>,
}

impl Signer {
    /// Builds this node's signer, and reads the last checkpoint that it cosigned.
    pub fn new(config: &Config, vault: &dyn ErasableVault, parts: SigningParts) -> Result<Self, Fault> {
        let node = config.node_id;
        let realm = config.realm;
        let vault = vaults::attested_class(config, vault);
        let cosigner = Cosigner::from_seed(cosigner_name(realm, node)?, parts.cosign.expose());
        let cosigner = cosigner.map_err(|_| Fault::broken("the cosigning key is invalid"))?;
        let cosigned = CosignState::read(parts.cosigned, cosigner.verifier())?;
        Ok(Self {
            node,
            realm,
            vault: Mutex::new(vault),
            attester: Attester::from_seed(parts.attest.expose()),
            cosigner,
            cosigned: Mutex::new(cosigned),
        })
    }

    /// Reads the vault's class again. A token that was unavailable at start-up reports it only later.
    pub(crate) fn update_vault_class(&self, config: &Config, vault: &dyn ErasableVault) {
        // No other class changes, and describing a file vault may wait for its disk.
        if !matches!(config.vault, VaultConfig::Pkcs11(_)) {
            return;
        }
        let class = vaults::attested_class(config, vault);
        *self.vault.lock().unwrap_or_else(PoisonError::into_inner) = class;
    }

    /// Signs an attestation of this node.
    pub fn sign<W: NodeAttestation>(&self, attestation: W) -> W {
        let signature = self
            .attester
            .sign(attestation.statement(), &self.realm.0, &attestation.leaf(None));
        attestation.signed(signature)
    }

    /// Returns this node's signed attestation that it holds nothing older than an epoch, or permanently holds
    /// nothing.
    pub fn attest_destroyed(&self, boot: BootId, epoch: u64) -> AttestDestroyed {
        self.sign(AttestDestroyed {
            node: self.node,
            boot,
            epoch,
            time: env::now(),
            vault: *self.vault.lock().unwrap_or_else(PoisonError::into_inner),
            signature: UNSIGNED,
        })
    }

    /// Returns the self-signed registration of this node's keys.
    pub fn registration(&self) -> RegisterKeys {
        self.sign(RegisterKeys {
            node: self.node,
            attest: self.attester.public_key(),
            cosign: *self.cosigner.verifier().public_key(),
            signature: UNSIGNED,
        })
    }

    /// Returns whether this node's keys are registered.
    pub fn registration_status(&self, view: &dyn StateView) -> Result<KeyRegistration, Fault> {
        let own = (self.attester.public_key(), *self.cosigner.verifier().public_key());
        Ok(match control::keys_of(view, self.node)? {
            None => KeyRegistration::NotYet,
            Some(keys) if (keys.attest, keys.cosign) == own => KeyRegistration::Own,
            Some(_) => KeyRegistration::Others,
        })
    }

    /// Returns a signature line for a checkpoint that matches this node's tree and extends the last one that
    /// it cosigned.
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
        if !control.with_view(|view| cosigned.is_consistent(view, checkpoint))?? {
            return Ok(None);
        }
        let seconds = env::now().0 / 1_000;
        let Ok(line) = self.cosigner.cosign(checkpoint, seconds) else {
            return Ok(None);
        };
        cosigned.persist(checkpoint, &line)?;
        Ok(Some(line))
    }
}

/// Returns the signed bytes. They include the sender's id, or it could replay the request to other nodes.
pub(crate) fn signed_bytes(giver: NodeId, keys: &[u8]) -> Vec<u8> {
    [&giver.0.to_be_bytes()[..], keys].concat()
}

/// Returns the permanent origin of a realm's log. Restored data has its own log, which starts with the
/// retained prefix of the previous one. Under the same origin, the two would be a fork.
pub fn origin(genesis: &GenesisRow) -> Result<KeyName, Fault> {
    let name = match genesis.incarnation.0 {
        1 => format!("eunoe/{}", genesis.realm),
        incarnation => format!("eunoe/{}/{incarnation}", genesis.realm),
    };
    KeyName::new(&name).map_err(|_| Fault::broken("the transparency log's origin is invalid"))
}

fn cosigner_name(realm: Realm, node: NodeId) -> Result<KeyName, Fault> {
    let name = KeyName::new(&format!("eunoe/{realm}/node-{node}"));
    name.map_err(|_| Fault::broken("the name of a node's key is invalid"))
}

/// Returns the key that verifies a node's cosignatures.
pub fn cosigner(realm: Realm, keys: &control::NodeKeys) -> Result<VerifierKey, Fault> {
    let name = cosigner_name(realm, keys.node)?;
    let key = VerifierKey::new(name, SignatureType::Cosignature, &keys.cosign);
    key.map_err(|_| Fault::broken("a node's cosigning key is invalid"))
}
