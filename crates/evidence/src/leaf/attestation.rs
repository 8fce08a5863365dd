//! A share holder's attestation of destruction.

use super::{Process, Signed, Statement, VaultClass, process, type_error};
use crate::json::{JsonError, Object};

/// A holder's attestation that its vault and memory contain no share or root key older than an epoch, or
/// permanently none at all.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Attestation {
    pub(crate) process: Process,
    /// The epoch, or `None` if the holder has retired permanently.
    pub(crate) epoch: Option<u64>,
    pub(crate) vault: VaultClass,
    pub(crate) signed: Signed,
}

impl Attestation {
    pub(super) fn read(role: &str, leaf: &Object<'_>) -> Result<Self, JsonError> {
        let (epoch, statement) = if role == "holder-attest" {
            leaf.expect_only(&["boot", "epoch", "node", "sig", "t", "vault"])?;
            (Some(leaf.number("epoch")?), Statement::Destroyed)
        } else {
            leaf.expect_only(&["boot", "node", "sig", "t", "vault"])?;
            (None, Statement::Retired)
        };
        let vault = VaultClass::from_name(leaf.text("vault")?);
        Ok(Self {
            process: process(leaf)?,
            epoch,
            vault: vault.ok_or_else(|| type_error("vault", "a class of vaults"))?,
            signed: Signed::read(statement, leaf)?,
        })
    }

    /// Whether the holder attests that it has nothing that can unwrap keys of `epoch` or earlier.
    pub(crate) fn covers_epoch(&self, epoch: u64) -> bool {
        self.epoch.is_none_or(|before| before > epoch)
    }
}
