//! Opens or creates the node's vault, and determines the vault class that the node attests.

use std::path::Path;
use std::sync::Arc;

use eunoe_vault::{
    ErasableVault, FileVault, FileVaultOptions, Pkcs11Vault, TransitVault, VaultClass, VaultError,
};

use crate::config::{Config, VaultConfig};
use crate::env::{self, SystemEntropy};
use crate::node_error::NodeError;

/// File names by vault kind. Each is the vault itself, or the local file of a vault that stores its keys
/// externally.
pub(crate) const FILES: [&str; 3] = ["vault", "vault-pkcs11", "vault-transit"];

/// The name of a vault's file in the data directory.
pub fn file_of(vault: &VaultConfig) -> &'static str {
    match vault {
        VaultConfig::File => FILES[0],
        VaultConfig::Pkcs11(_) => FILES[1],
        VaultConfig::Transit(..) => FILES[2],
    }
}

/// Opens the configured vault, creating it for a node that has never run. If a known node's vault is missing,
/// it has been lost, and this fails instead of creating an empty one.
pub fn open(config: &Config, is_new: bool) -> Result<Arc<dyn ErasableVault>, NodeError> {
    let file = file_of(&config.vault);
    // The shares in another vault would never be destroyed, yet this node would attest that it holds none.
    let other = FILES
        .into_iter()
        .find(|other| *other != file && config.data_dir.join(other).exists());
    if let Some(other) = other {
        return Err(NodeError::OtherVault(config.data_dir.join(other)));
    }
    let path = config.data_dir.join(file);
    let vault = open_at(&path, config, is_new && !path.exists())?;
    let descriptor = vault.descriptor();
    tracing::info!(kind = descriptor.kind, class = %descriptor.class, "opened the vault");
    if let Some(warning) = config.vault.warning() {
        tracing::warn!("{warning}");
    }
    if attested_class(config, &*vault) == VaultClass::Test {
        tracing::warn!(
            "receipts will mark this node as a test or development node: its vault or its memory may \
             retain copies, or its PKCS#11 token has not been reached yet"
        );
    }
    Ok(vault)
}

/// The vault class (how reliably it erases) that the node attests in the log. A development node attests
/// `Test` whatever its vault is, because its memory may end up in core dumps and swap.
pub(crate) fn attested_class(config: &Config, vault: &dyn ErasableVault) -> VaultClass {
    match config.development {
        true => VaultClass::Test,
        false => vault.descriptor().class,
    }
}

fn open_at(path: &Path, config: &Config, create: bool) -> Result<Arc<dyn ErasableVault>, VaultError> {
    let entropy = Box::new(SystemEntropy);
    Ok(match &config.vault {
        VaultConfig::File => {
            let options = FileVaultOptions {
                allow_unsafe_medium: config.development,
            };
            Arc::new(if create {
                FileVault::create(path, options, entropy)?
            } else {
                FileVault::open(path, options, entropy)?
            })
        }
        VaultConfig::Pkcs11(options) => {
            let options = options.clone();
            Arc::new(if create {
                Pkcs11Vault::create(path, options, entropy)?
            } else {
                Pkcs11Vault::open(path, options, entropy)?
            })
        }
        VaultConfig::Transit(options, _) => {
            let now = Box::new(env::now);
            Arc::new(if create {
                TransitVault::create(path, options, now, entropy)?
            } else {
                TransitVault::open(path, options, now, entropy)?
            })
        }
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::config::fixture::config;

    #[test]
    fn a_lost_vault_is_not_recreated() {
        let dir = tempfile::tempdir().expect("a directory");
        let config = config(dir.path(), "");
        assert!(matches!(open(&config, false), Err(NodeError::Vault(_))));
        let created = open(&config, true).expect("made").descriptor();
        assert_eq!(created.kind, "file");
        // A node that never completed its first start.
        assert_eq!(open(&config, true).expect("opened").descriptor().id, created.id);
        assert_eq!(open(&config, false).expect("opened").descriptor().id, created.id);
    }

    #[test]
    fn open_fails_if_a_vault_of_another_kind_exists() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = config(dir.path(), "");
        drop(open(&file, true).expect("made"));
        let transit = "kind = \"transit\"\naddress = \"http://127.0.0.1:1\"\ntoken_file = \"/token\"";
        let pkcs11 = "kind = \"pkcs11\"\nmodule = \"/m.so\"\ntoken_label = \"t\"\npin_file = \"/pin\"";
        for vault in [transit, pkcs11] {
            for is_new in [true, false] {
                let opened = open(&config(dir.path(), vault), is_new);
                assert!(matches!(opened, Err(NodeError::OtherVault(path)) if path.ends_with("vault")));
            }
        }
        fs::rename(dir.path().join("vault"), dir.path().join("vault-transit")).expect("renames");
        assert!(matches!(open(&file, true), Err(NodeError::OtherVault(_))));
    }
}
