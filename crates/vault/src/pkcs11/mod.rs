//! The `pkcs11` provider: one non-extractable AES key per slot in a token, destroyed together with the slot.

mod token;
mod worker;

use std::path::{Path, PathBuf};
use std::time::Duration;

use eunoe_crypto::{Entropy, SecretBytes};

use self::token::{Token, TokenFacts};
use self::worker::Worker;
use crate::wrapped::{KeyBackend, KeyName, Retention, WrappedVault};
use crate::{Destroyed, ErasableVault, Slot, VaultClass, VaultDescriptor, VaultError};

const KIND: &str = "pkcs11";
/// Timeout per call. It allows for a networked token that is busy with other clients.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);

/// Selects the token that stores the keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pkcs11Options {
    /// The token vendor's PKCS#11 library.
    pub module: PathBuf,
    /// The token's label. Exactly one token may have it.
    pub token: String,
    /// A file that contains the user PIN on one line.
    pub pin_file: PathBuf,
}

/// A vault whose keys are in a PKCS#11 token. A process can have at most one per library.
pub struct Pkcs11Vault {
    vault: WrappedVault<TokenKeys>,
    facts: TokenFacts,
}

impl Pkcs11Vault {
    /// Checks the token, then creates a vault with its catalog at `path`, which must not exist.
    pub fn create(
        path: &Path,
        options: Pkcs11Options,
        entropy: Box<dyn Entropy>,
    ) -> Result<Self, VaultError> {
        let (keys, facts) = connect(options)?;
        let vault = WrappedVault::create(path, KIND, keys, Retention::none(), entropy)?;
        Ok(Self { vault, facts })
    }

    /// Opens the vault with its catalog at `path`.
    pub fn open(path: &Path, options: Pkcs11Options, entropy: Box<dyn Entropy>) -> Result<Self, VaultError> {
        let (keys, facts) = connect(options)?;
        let vault = WrappedVault::open(path, KIND, keys, Retention::none(), entropy)?;
        Ok(Self { vault, facts })
    }
}

fn connect(options: Pkcs11Options) -> Result<(TokenKeys, TokenFacts), VaultError> {
    let worker = Worker::start(CALL_TIMEOUT, "opening the token", move || Token::open(&options))?;
    let facts = worker.call("querying the token's information", |token| token.facts())?;
    Ok((TokenKeys(worker), facts))
}

impl ErasableVault for Pkcs11Vault {
    fn descriptor(&self) -> VaultDescriptor {
        let (id, counter) = self.vault.identity();
        VaultDescriptor {
            kind: KIND,
            class: if self.facts.is_hardware {
                VaultClass::Hsm
            } else {
                VaultClass::Test
            },
            id,
            counter,
            medium: self.facts.description.clone(),
            unsafe_medium: None,
        }
    }

    fn put(&self, slot: Slot, secret: &SecretBytes) -> Result<(), VaultError> {
        self.vault.put(slot, secret)
    }

    fn get(&self, slot: Slot) -> Result<SecretBytes, VaultError> {
        self.vault.get(slot)
    }

    fn destroy(&self, slot: Slot) -> Result<Destroyed, VaultError> {
        self.vault.destroy(slot)
    }

    fn list(&self) -> Result<Vec<Slot>, VaultError> {
        self.vault.list()
    }
}

/// The key backend, which calls the token on its worker thread.
struct TokenKeys(Worker<Token>);

impl KeyBackend for TokenKeys {
    fn wrap(&self, name: &KeyName, secret: &SecretBytes) -> Result<Vec<u8>, VaultError> {
        let (name, secret) = (*name, SecretBytes::from(secret.expose()));
        self.0
            .call("wrapping with the token", move |token| token.wrap(&name, &secret))
    }

    fn unwrap(&self, name: &KeyName, wrapped: &[u8]) -> Result<Option<SecretBytes>, VaultError> {
        let (name, wrapped) = (*name, wrapped.to_vec());
        self.0.call("unwrapping with the token", move |token| {
            token.unwrap(&name, &wrapped)
        })
    }

    fn delete(&self, name: &KeyName) -> Result<(), VaultError> {
        let name = *name;
        self.0
            .call("destroying a key of the token", move |token| token.delete(&name))
    }

    fn list(&self, vault: &[u8; 16]) -> Result<Vec<KeyName>, VaultError> {
        let vault = *vault;
        self.0
            .call("listing the token's keys", move |token| token.list(vault))
    }
}
