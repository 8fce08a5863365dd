//! Sharing a root among nodes, and reconstructing it from their shares.

use eunoe_core::control::{RootCommitments, RootRow, Sharing as NodeSharing};
use eunoe_crypto::{DealtRoot, KeyArena, Rebuilding, RootKey, RootShare, SecretBytes, ShareError, Sharing};
use eunoe_types::{Fault, NodeId};

use crate::KeyringError;

/// Chooses a sharing among `holders` whose threshold is a majority of `voters`, which may outnumber the
/// holders. The root then survives any loss that the cluster survives. With recovery holders, the threshold
/// is a majority of all holders.
pub fn share_among(holders: impl IntoIterator<Item = NodeId>, voters: usize) -> NodeSharing {
    let mut holders: Vec<NodeId> = holders.into_iter().collect();
    holders.sort_unstable();
    holders.dedup();
    NodeSharing {
        // A threshold that does not fit in a byte is rejected when the sharing is dealt or applied.
        threshold: u8::try_from(voters.max(holders.len()) / 2 + 1).unwrap_or(u8::MAX),
        holders,
    }
}

/// Converts a sharing among nodes into the parameters for dealing the root.
pub fn sharing_params(sharing: &NodeSharing) -> Result<Sharing, KeyringError> {
    Sharing::new(sharing.holders.len(), sharing.threshold.into())
        .map_err(|_| Fault::broken("the root's sharing parameters are invalid").into())
}

/// The public record of a root, once the nodes in `stored_by` have stored their shares.
pub fn root_commitments(dealt: &DealtRoot, mut stored_by: Vec<NodeId>) -> RootCommitments {
    stored_by.sort_unstable();
    RootCommitments {
        root_commit: dealt.root().commitment(),
        sub_keys: dealt.commitments(),
        stored_by,
    }
}

/// Reconstructs a root from the shares of its holders.
pub struct ShareCombiner {
    holders: Vec<NodeId>,
    rebuilding: Rebuilding,
    root_commit: [u8; 32],
}

/// Why a holder's share was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RefusedShare {
    /// The share cannot be decoded.
    #[error("the share cannot be decoded")]
    Malformed,
    /// The share does not belong to this holder, or does not match its commitments.
    #[error(transparent)]
    Share(#[from] ShareError),
}

impl ShareCombiner {
    /// Starts with no shares. Returns `None` if the root was never generated.
    pub fn new(row: &RootRow) -> Result<Option<Self>, KeyringError> {
        let Some(commitments) = &row.commitments else {
            return Ok(None);
        };
        let rebuilding = Rebuilding::new(sharing_params(&row.sharing)?, commitments.sub_keys.clone());
        Ok(Some(Self {
            holders: row.sharing.holders.clone(),
            rebuilding: rebuilding
                .ok_or_else(|| Fault::broken("a root's sub-key commitments do not match its sharing"))?,
            root_commit: commitments.root_commit,
        }))
    }

    /// Adds the share of a holder.
    pub fn add(&mut self, holder: NodeId, share: &SecretBytes) -> Result<(), RefusedShare> {
        let position = self
            .holders
            .binary_search(&holder)
            .map_err(|_| ShareError::Foreign)?;
        let share = RootShare::decode(share).map_err(|_| RefusedShare::Malformed)?;
        Ok(self.rebuilding.add(position, share)?)
    }

    /// Returns the root once there are enough shares.
    pub fn root(&self, arena: &KeyArena) -> Result<Option<RootKey>, KeyringError> {
        let root = self.rebuilding.root(arena)?;
        match root {
            // Every sub-key matches its commitment, so the commitments contradict each other.
            Some(root) if root.commitment() != self.root_commit => Err(KeyringError::WrongRoot),
            root => Ok(root),
        }
    }
}
