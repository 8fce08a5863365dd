//! Ties the search index to the keys that it derives from.
//!
//! The index holds one key that counts among those of its epoch. The node therefore attests no later epoch until the
//! index has forgotten the erased keys, and does not count as wiped until the index is.

use eunoe_core::StateView;
use eunoe_crypto::{Entropy, SearchKey};
use eunoe_search::SearchIndex;

use super::Unsealed;
use crate::KeyringError;

impl Unsealed {
    /// The search index, if a tenant has searched since the node was unsealed.
    pub fn search_index(&self) -> Option<&SearchIndex> {
        self.search.get()
    }

    /// Creates the search index, unless it exists.
    pub fn start_search_index(
        &self,
        view: &dyn StateView,
        entropy: &mut dyn Entropy,
    ) -> Result<&SearchIndex, KeyringError> {
        self.check_epoch(view)?;
        // The key of the hashes outlives this epoch.
        let key = SearchKey::generate(&self.arena.sub_account(), entropy)?;
        let index = SearchIndex::new(view, key, SearchKey::generate(&self.arena, entropy)?)?;
        Ok(self.search.get_or_init(|| index))
    }

    /// Continues with the search index of the previous epoch.
    pub(crate) fn with_search_index_of(mut self, former: &Self) -> Self {
        self.search.clone_from(&former.search);
        self
    }

    /// Whether the search index may have hashes of what this epoch has erased.
    pub(crate) fn has_stale_search_index(&self) -> bool {
        self.search_index()
            .is_some_and(|index| index.epoch() < self.epoch)
    }

    /// Wipes those hashes, unless `view` is at another epoch.
    pub(crate) fn forget_erased(&self, view: &dyn StateView) -> Result<(), KeyringError> {
        match (self.search_index(), self.check_epoch(view)) {
            (None, _) | (_, Err(KeyringError::StaleRoot)) => Ok(()),
            (_, Err(error)) => Err(error),
            (Some(index), Ok(())) => index.forget_erased(view, |former| Ok(former.next(&self.arena)?)),
        }
    }
}
