//! The `pkcs11` provider: one non-extractable AES key per slot in a token, destroyed together with the slot.

mod connection;
mod token;
mod worker;

use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use cryptoki::session::Session;
use eunoe_crypto::{Entropy, SecretBytes};

use self::connection::{Connection, SharedFacts};
use self::worker::Worker;
use crate::wrapped::{KeyBackend, KeyName, LostVault, Retention, WrappedVault};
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
    facts: SharedFacts,
}

impl Pkcs11Vault {
    /// Creates a vault with its catalog at `path`, which must not exist. The token need not be available.
    pub fn create(
        path: &Path,
        options: Pkcs11Options,
        entropy: Box<dyn Entropy>,
    ) -> Result<Self, VaultError> {
        let (keys, facts) = connect(options)?;
        let vault = WrappedVault::create(path, KIND, keys, Retention::none(), entropy)?;
        Ok(Self { vault, facts })
    }

    /// Opens the vault with its catalog at `path`. The token need not be available. The class is `Test` until
    /// it has been reached.
    pub fn open(path: &Path, options: Pkcs11Options, entropy: Box<dyn Entropy>) -> Result<Self, VaultError> {
        let (keys, facts) = connect(options)?;
        let vault = WrappedVault::open(path, KIND, keys, Retention::none(), entropy)?;
        Ok(Self { vault, facts })
    }

    /// Opens the copy of a lost node's vault. Returns `None` if it is of another kind. It counts as the process's one
    /// vault of that library until it is dropped.
    pub fn open_copy(copy: &[u8], options: Pkcs11Options) -> Result<Option<LostVault>, VaultError> {
        let connect = || connect(options).map(|(keys, _)| keys);
        LostVault::open(copy, KIND, connect, Retention::none())
    }
}

/// Loads the library and tries to log in. Fails only for a wrong PIN or an unsuitable library or token.
fn connect(options: Pkcs11Options) -> Result<(TokenKeys, SharedFacts), VaultError> {
    let facts = SharedFacts::default();
    let reported = Arc::clone(&facts);
    let load = move || Connection::load(options, reported);
    let keys = TokenKeys(Worker::start(CALL_TIMEOUT, "loading the token's library", load)?);
    match keys.call("opening the token", |_| Ok(())) {
        Ok(()) | Err(VaultError::TokenUnavailable { .. } | VaultError::TimedOut { .. }) => Ok((keys, facts)),
        Err(error) => Err(error),
    }
}

impl ErasableVault for Pkcs11Vault {
    fn descriptor(&self) -> VaultDescriptor {
        let (id, counter) = self.vault.identity();
        let facts = self.facts.lock().unwrap_or_else(PoisonError::into_inner);
        VaultDescriptor {
            kind: KIND,
            class: if facts.as_ref().is_some_and(|facts| facts.is_hardware) {
                VaultClass::Hsm
            } else {
                VaultClass::Test
            },
            id,
            counter,
            medium: facts
                .as_ref()
                .map_or("a token that has not been reached", |facts| {
                    facts.description.as_str()
                })
                .to_owned(),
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

    fn copy(&self, slot: Slot) -> Result<Option<Vec<u8>>, VaultError> {
        let facts = self.facts.lock().unwrap_or_else(PoisonError::into_inner);
        let uses_host_files = facts.as_ref().map(|facts| facts.uses_host_files);
        drop(facts);
        match uses_host_files {
            None => Ok(None),
            Some(false) => self.vault.copy(slot),
            Some(true) => Err(VaultError::Token {
                what: "copying the vault for backup.vault_copies",
                problem: "the token stores its keys on this node's disk, so no copy would outlast that"
                    .to_owned(),
            }),
        }
    }

    fn list(&self) -> Result<Vec<Slot>, VaultError> {
        self.vault.list()
    }
}

/// The key backend, which calls the token on its worker thread.
struct TokenKeys(Worker<Connection>);

impl TokenKeys {
    fn call<R: Send + 'static>(
        &self,
        what: &'static str,
        call: impl FnOnce(&Session) -> Result<R, VaultError> + Send + 'static,
    ) -> Result<R, VaultError> {
        self.0.call(what, move |connection| connection.with_session(call))
    }
}

impl KeyBackend for TokenKeys {
    fn wrap(&self, name: &KeyName, secret: &SecretBytes) -> Result<Vec<u8>, VaultError> {
        let name = *name;
        let secret = SecretBytes::from(secret.expose());
        self.call("wrapping with the token", move |session| {
            token::wrap(session, &name, &secret)
        })
    }

    fn unwrap(&self, name: &KeyName, wrapped: &[u8]) -> Result<Option<SecretBytes>, VaultError> {
        let name = *name;
        let wrapped = wrapped.to_vec();
        self.call("unwrapping with the token", move |session| {
            token::unwrap(session, &name, &wrapped)
        })
    }

    fn delete(&self, name: &KeyName) -> Result<(), VaultError> {
        let name = *name;
        self.call("destroying a key of the token", move |session| {
            token::delete(session, &name)
        })
    }

    fn list(&self, vault: &[u8; 16]) -> Result<Vec<KeyName>, VaultError> {
        let vault = *vault;
        self.call("listing the token's keys", move |session| {
            token::list(session, vault)
        })
    }
}
