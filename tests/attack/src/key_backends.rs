//! Opens the copies of vaults with whatever keys a key server or a token still has. It changes neither.

use std::path::PathBuf;

use clap::Args;
use eunoe_types::{NodeId, TimeMs};
use eunoe_vault::{
    LostVault, Pkcs11Options, Pkcs11Vault, TransitAddress, TransitOptions, TransitVault, VaultError,
};

use crate::Evidence;

/// The key server and the token that the attacker can use.
#[derive(Clone, Debug, Default, Args)]
pub struct KeyBackends {
    /// Use the transit engine of a key server on this machine, mounted at `transit`.
    #[arg(long, value_name = "URL", requires = "credential_file", value_parser = address)]
    pub transit: Option<TransitAddress>,
    /// Use a PKCS#11 library.
    #[arg(long, value_name = "FILE", requires_all = ["credential_file", "token_label"])]
    pub pkcs11: Option<PathBuf>,
    /// The label of its token.
    #[arg(long, value_name = "LABEL")]
    pub token_label: Option<String>,
    /// The key server's access token, or the PIN.
    #[arg(long, value_name = "FILE")]
    pub credential_file: Option<PathBuf>,
}

fn address(text: &str) -> Result<TransitAddress, &'static str> {
    TransitAddress::new(text, "transit").map_err(|_| "expected the URL of a key server")
}

impl KeyBackends {
    /// Adds the share in every copy that can still be decrypted.
    pub(crate) fn open_copies(&self, evidence: &mut Evidence) {
        for (node, root, copy) in std::mem::take(&mut evidence.vault_copies) {
            let opened = self.open(node, &copy);
            match opened.and_then(|vault| vault.map(|vault| vault.peek(root.into())).transpose()) {
                Ok(Some(share)) => {
                    evidence.counts.vaults += 1;
                    evidence.roots.add_secret(root.into(), &share);
                }
                Ok(None) | Err(VaultError::Dead(_)) => evidence.counts.closed_vault_copies += 1,
                Err(error) => {
                    let what = format!("a copy of the vault of node {node}");
                    evidence.unread.push((what.into(), error.to_string()));
                }
            }
        }
    }

    fn open(&self, node: NodeId, copy: &[u8]) -> Result<Option<LostVault>, VaultError> {
        let credential_file = self.credential_file.clone().unwrap_or_default();
        if let Some(address) = self.transit.clone() {
            let options = TransitOptions {
                address,
                ca_file: None,
                token_file: credential_file,
                node: node.0,
                retention_days: None,
            };
            return TransitVault::open_copy(copy, &options, Box::new(TimeMs::default));
        }
        let Some(module) = self.pkcs11.clone() else {
            return Ok(None);
        };
        let options = Pkcs11Options {
            module,
            token: self.token_label.clone().unwrap_or_default(),
            pin_file: credential_file,
        };
        Pkcs11Vault::open_copy(copy, options)
    }
}
