//! The nodes' attestation keys. Each node has one permanent key, registered by an entry that is signed with
//! that key.

use std::collections::{BTreeMap, BTreeSet};

use crate::leaf::{AttestationError, Leaf, Signed};

/// The nodes' keys, according to the entries read so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct NodeKeys {
    known: BTreeMap<u64, [u8; 32]>,
    /// Nodes of earlier incarnations.
    old_nodes: BTreeSet<u64>,
}

impl NodeKeys {
    /// Starts a new incarnation. Epochs and erased keys reuse numbers from here on, so the only attestation
    /// accepted from an earlier node is its permanent retirement.
    pub(crate) fn start_incarnation(&mut self) {
        self.old_nodes = self.known.keys().copied().collect();
    }

    /// Verifies that `node` signed the entry in this incarnation, and records its key if the entry registers
    /// one.
    pub(crate) fn check(
        &mut self,
        realm: &[u8; 16],
        node: u64,
        leaf: &Leaf,
        signed: &Signed,
    ) -> Result<(), AttestationError> {
        let known = self.known.get(&node);
        let Leaf::NodeKeys { attest, .. } = leaf else {
            signed.verify(realm, known)?;
            let is_retirement = matches!(leaf, Leaf::Attested(attestation) if attestation.epoch.is_none());
            return match self.old_nodes.contains(&node) && !is_retirement {
                true => Err(AttestationError::FormerLife),
                false => Ok(()),
            };
        };
        if known.is_some_and(|known| known != attest) {
            return Err(AttestationError::OtherKey);
        }
        if self
            .known
            .iter()
            .any(|(other, key)| *other != node && key == attest)
        {
            return Err(AttestationError::SharedKey);
        }
        signed.verify(realm, Some(attest))?;
        self.known.insert(node, *attest);
        Ok(())
    }
}
