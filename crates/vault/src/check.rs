//! Read-only checks of the vault files of a stopped node. Findings name locations, never contents.

use std::path::Path;

use crate::VaultError;
use crate::wrapped::CatalogFile;

/// The result of checking a vault's file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VaultCheck {
    /// The number of slots whose secret is readable, or whose key is in an external key backend.
    pub held: usize,
    /// The defects found.
    pub flaws: Vec<VaultFlaw>,
}

/// A defect in a vault's file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VaultFlaw {
    /// The byte offset in the file.
    pub offset: u64,
    /// A description of the defect.
    pub what: String,
    /// Whether the vault keeps working despite the defect, and repairs it with its next change.
    pub is_repairable: bool,
}

/// Checks the catalog of a vault whose keys are in an external backend. Does not contact the backend.
pub fn check_catalog(path: &Path) -> Result<VaultCheck, VaultError> {
    let (held, _) = CatalogFile::peek(path)?.counts();
    Ok(VaultCheck {
        held,
        flaws: Vec::new(),
    })
}
