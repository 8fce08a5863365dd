//! Sharing a root among nodes, and reconstructing it from their shares.

use eunoe_core::control::{RootCommitments, RootRow, ShareKey, ShareKeys, Sharing as NodeSharing};
use eunoe_crypto::{
    DealtRoot, DeferredShare, KeyArena, Rebuilding, RootKey, RootShare, SecretBytes, ShareError, Sharing,
};
use eunoe_types::{Fault, NodeId};

use crate::KeyringError;
use crate::deferred::{defer_shares, derive_share_keys};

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

/// Chooses a sharing among all `present` nodes and as few of the `absent` ones, in their order, as let the
/// root survive the most lost vaults. The present nodes alone must be able to reconstruct it.
pub fn share_with_absent(present: &[NodeId], absent: &[NodeId], voters: usize) -> NodeSharing {
    let with = |count: usize| share_among(present.iter().chain(&absent[..count]).copied(), voters);
    let spare = |sharing: &NodeSharing| sharing.holders.len().saturating_sub(sharing.threshold.into());
    let possible = (1..=absent.len()).map(with);
    let possible = possible.filter(|sharing| usize::from(sharing.threshold) <= present.len());
    possible.fold(
        with(0),
        |best, next| if spare(&next) > spare(&best) { next } else { best },
    )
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
    /// The deferred shares that came with each holder's share.
    deferred: Vec<(NodeId, Vec<DeferredShare>)>,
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
            deferred: Vec::new(),
        }))
    }

    /// Adds the share of a holder.
    pub fn add(&mut self, holder: NodeId, share: &SecretBytes) -> Result<(), RefusedShare> {
        let position = self
            .holders
            .binary_search(&holder)
            .map_err(|_| ShareError::Foreign)?;
        let share = RootShare::decode(share).map_err(|_| RefusedShare::Malformed)?;
        let deferred = share.deferred().to_vec();
        self.rebuilding.add(position, share)?;
        self.deferred.push((holder, deferred));
        Ok(())
    }

    /// Whether there are enough shares.
    pub fn is_complete(&self) -> bool {
        self.rebuilding.is_complete()
    }

    /// Returns an absent holder's share, if one of the shares so far came with it.
    pub fn deferred_for(&self, holder: NodeId) -> Option<&DeferredShare> {
        let position = self.holders.binary_search(&holder).ok()?;
        let mut deferred = self.deferred.iter().flat_map(|(_, deferred)| deferred);
        deferred.find(|share| share.position() == Some(position))
    }

    /// Returns the keys that the shares of this `root` define, once there are enough shares.
    pub fn share_keys(&self, root: (u64, u32), arena: &KeyArena) -> Result<Option<ShareKeys>, KeyringError> {
        let dealt = self.rebuilding.dealt(arena)?;
        let keys = dealt.map(|dealt| derive_share_keys(&dealt, root, &self.holders, &[]));
        keys.transpose()
    }

    /// Returns whether the shares define the `recorded` keys, and every stored share so far came with the
    /// right deferred shares. False if there are too few shares to know.
    pub fn matches(&self, recorded: &ShareKeys, arena: &KeyArena) -> Result<bool, KeyringError> {
        let Some(dealt) = self.rebuilding.dealt(arena)? else {
            return Ok(false);
        };
        let absent = recorded.keys.iter().filter(|key| key.root != recorded.root);
        let absent: Vec<ShareKey> = absent.chain(&recorded.reserve).copied().collect();
        let keys = derive_share_keys(&dealt, recorded.root, &self.holders, &absent)?;
        let expected = defer_shares(&dealt, &keys)?;
        let mut stored = self
            .deferred
            .iter()
            .filter(|(holder, _)| keys.of_absent(*holder).is_none());
        Ok(keys == *recorded && stored.all(|(_, deferred)| *deferred == expected))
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
