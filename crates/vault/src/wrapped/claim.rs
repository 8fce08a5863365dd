//! Claims: keys that wrap nothing, and mark a vault as taken by a restore (ADR 0062). They are in the key backend,
//! because that is all that a restore shares with a node that was declared lost.

use super::KeyName;
use crate::{Slot, VaultError};

/// No root reaches this epoch. It is 7164208212674438177 in the name of a transit key.
const CLAIM_EPOCH: u64 = u64::from_be_bytes(*b"claimed!");

/// The node that restores a realm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Claimant {
    /// Its id.
    pub node: u64,
    /// The hash of its TLS key, which tells apart two nodes that were given the same id.
    pub spki_sha256: [u8; 32],
}

impl Claimant {
    /// The name of its claim on a vault.
    pub(super) fn key(self, vault: [u8; 16]) -> KeyName {
        let [a, b, c, d, ..] = self.spki_sha256;
        KeyName {
            vault,
            slot: Slot {
                epoch: CLAIM_EPOCH,
                attempt: u32::from_be_bytes([a, b, c, d]),
            },
            serial: self.node,
        }
    }
}

/// Returns the id of the claimant, if the key is a claim.
pub(super) fn claimant_of(name: &KeyName) -> Option<u64> {
    (name.slot.epoch == CLAIM_EPOCH).then_some(name.serial)
}

/// Passes a listing on, unless it contains a claim.
pub(super) fn unclaimed(names: Vec<KeyName>) -> Result<Vec<KeyName>, VaultError> {
    match names.iter().find_map(claimant_of) {
        Some(node) => Err(VaultError::Claimed(node)),
        None => Ok(names),
    }
}
