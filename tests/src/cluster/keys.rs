//! Reads the keys that instrumented nodes export to a file, so that a test can search for them everywhere
//! else.

use std::fs;
use std::path::Path;

use eunoe_attack::Roots;
use eunoe_crypto::{OsEntropy, SecretBytes};
use eunoe_vault::{ErasableVault as _, FileVault, FileVaultOptions, Slot};

/// Size of a key in bytes.
pub const KEY_BYTES: usize = 32;

/// The environment variable that names the export file.
pub const EXPORT: &str = "EUNOE_EXPORT_KEYS";

/// The keys in an export file.
///
/// # Panics
///
/// If it cannot be read or does not hold whole keys.
pub fn read(path: &Path) -> Vec<[u8; KEY_BYTES]> {
    let bytes = fs::read(path).expect("the nodes exported keys");
    let (keys, rest) = bytes.as_chunks::<KEY_BYTES>();
    assert!(rest.is_empty(), "the export file ends with a partial key");
    let mut keys = keys.to_vec();
    keys.sort_unstable();
    keys.dedup();
    keys
}

/// Reconstructs the current root key from the shares in the vaults of stopped nodes.
///
/// # Panics
///
/// If a vault cannot be opened or does not hold exactly one share, or if there are too few shares.
pub fn root(node_dirs: &[&Path]) -> [u8; KEY_BYTES] {
    let mut roots = Roots::default();
    for dir in node_dirs {
        let (slot, share) = share(dir);
        roots.add_secret(slot, &share);
    }
    let found = roots.found();
    let [root] = found.as_slice() else {
        panic!("the shares reconstruct {} roots", found.len());
    };
    *root.key.expose()
}

/// The slot and the share in a stopped node's vault.
fn share(node_dir: &Path) -> (Slot, SecretBytes) {
    let options = FileVaultOptions {
        allow_unsafe_medium: true,
    };
    let vault = FileVault::open(&node_dir.join("vault"), options, Box::new(OsEntropy));
    let vault = vault.expect("open the vault of a stopped node");
    let slots = vault.list().expect("list the vault's slots");
    let [slot] = slots.as_slice() else {
        panic!("the vault holds {} secrets", slots.len());
    };
    (*slot, vault.get(*slot).expect("read the share from the vault"))
}
