//! The conformance suite for the `file` vault. `file_vault.rs` has the file-specific tests.

use std::path::PathBuf;

use eunoe_crypto::OsEntropy;
use eunoe_vault::{ErasableVault, FileVault, FileVaultOptions, VaultError};

use crate::conformance::{Harness, suite};

/// The build directory of the test machine may be on any file system.
const ANYWHERE: FileVaultOptions = FileVaultOptions {
    allow_unsafe_medium: true,
};

struct Files(Vec<tempfile::TempDir>);

impl Files {
    fn path(&self) -> PathBuf {
        self.0.last().expect("a vault was created").path().join("vault")
    }

    fn try_open(&self) -> Result<FileVault, VaultError> {
        FileVault::open(&self.path(), ANYWHERE, Box::new(OsEntropy))
    }
}

impl Harness for Files {
    fn create(&mut self) -> Box<dyn ErasableVault> {
        let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a directory");
        self.0.push(dir);
        Box::new(FileVault::create(&self.path(), ANYWHERE, Box::new(OsEntropy)).expect("creates"))
    }

    fn open(&mut self) -> Box<dyn ErasableVault> {
        Box::new(self.try_open().expect("opens"))
    }

    fn open_again(&mut self) -> Result<(), VaultError> {
        self.try_open().map(drop)
    }
}

#[test]
fn file_vault_passes_the_conformance_suite() {
    suite(&mut Files(Vec::new()));
}
