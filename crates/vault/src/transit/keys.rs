//! Keys in the transit engine. Each is named after its slot, created once, used once and then deleted.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use eunoe_crypto::SecretBytes;
use serde::{Deserialize, Serialize};
use zeroize::{Zeroize as _, Zeroizing};

use super::client::{Client, Request};
use super::engine::{Engine, poll};
use crate::wrapped::{KeyBackend, KeyName};
use crate::{Slot, VaultError};

const WRAP_DOMAIN: &[u8] = b"eunoe/vault/transit/v1";
const KEY_TYPE: &str = "aes256-gcm96";
/// Larger than any ciphertext of 32 bytes in base64, including nonce, tag and version.
const CIPHERTEXT_BYTES_MAX: usize = 256;
/// The number of deleted keys that are remembered.
const DELETED_MAX: usize = 64;

/// The keys of one node's vaults on a server.
pub(super) struct ServerKeys {
    engine: Engine,
    node: u64,
    /// The keys deleted last. A standby that still lists one must not be taken for a rollback.
    deleted: Mutex<VecDeque<KeyName>>,
}

#[derive(Serialize)]
struct NewKey {
    #[serde(rename = "type")]
    kind: &'static str,
    exportable: bool,
    allow_plaintext_backup: bool,
}

#[derive(Deserialize)]
struct KeyFacts {
    #[serde(rename = "type")]
    kind: String,
    exportable: bool,
    allow_plaintext_backup: bool,
    latest_version: u64,
}

#[derive(Serialize)]
struct Encrypt<'a> {
    plaintext: &'a str,
    associated_data: &'a str,
}

#[derive(Deserialize)]
struct Encrypted {
    ciphertext: String,
}

#[derive(Serialize)]
struct Decrypt<'a> {
    ciphertext: &'a str,
    associated_data: &'a str,
}

/// Wiped when dropped.
#[derive(Deserialize)]
struct Decrypted {
    plaintext: String,
}

impl Drop for Decrypted {
    fn drop(&mut self) {
        self.plaintext.zeroize();
    }
}

impl ServerKeys {
    pub(super) fn new(client: Client, node: u64) -> Self {
        Self {
            engine: Engine::new(client),
            node,
            deleted: Mutex::default(),
        }
    }

    /// The key's properties, or `None` if the responding server has no such key. That may be out of date.
    fn look_up(&self, name: &str) -> Result<Option<KeyFacts>, VaultError> {
        let path = format!("keys/{name}");
        let response = self.engine.client.send("looking up a key", &path, Request::Get)?;
        if response.is_missing() {
            return Ok(None);
        }
        response.data().map(Some)
    }

    /// Whether the key exists, according to a current listing.
    fn exists(&self, name: &KeyName) -> Result<bool, VaultError> {
        let names = self.engine.current_names(&prefix(self.node, &name.vault))?;
        Ok(names.contains(&text(self.node, name)))
    }

    fn list_current(&self, vault: &[u8; 16]) -> Result<Vec<KeyName>, VaultError> {
        let names = self.engine.current_names(&prefix(self.node, vault))?;
        Ok(self.of_vault(vault, &names))
    }

    fn of_vault(&self, vault: &[u8; 16], names: &[String]) -> Vec<KeyName> {
        let parsed = names.iter().filter_map(|text| name(self.node, vault, text));
        parsed.collect()
    }

    fn deleted(&self) -> MutexGuard<'_, VecDeque<KeyName>> {
        self.deleted.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Creates the key and verifies that it cannot be exported.
    fn create_key(&self, name: &str) -> Result<(), VaultError> {
        let what = "creating a key";
        let path = format!("keys/{name}");
        let request = NewKey {
            kind: KEY_TYPE,
            exportable: false,
            allow_plaintext_backup: false,
        };
        let created = self.engine.post(what, &path, &request)?;
        if !created.is_success() {
            return Err(created.refused());
        }
        self.engine.forget_marker();
        let actual = poll(|| self.look_up(name))?.ok_or(VaultError::Lagging { what })?;
        if actual.exportable || actual.allow_plaintext_backup {
            return Err(VaultError::Medium("the server's keys can be exported".to_owned()));
        }
        if actual.kind != KEY_TYPE || actual.latest_version != 1 {
            return Err(VaultError::Malformed { what });
        }
        Ok(())
    }
}

impl KeyBackend for ServerKeys {
    fn wrap(&self, name: &KeyName, secret: &SecretBytes) -> Result<Vec<u8>, VaultError> {
        let text = text(self.node, name);
        self.create_key(&text)?;
        let what = "wrapping with the server";
        let plaintext = Zeroizing::new(BASE64_STANDARD.encode(secret.expose()));
        let request = Encrypt {
            plaintext: &plaintext,
            associated_data: &context(name),
        };
        let encrypted: Encrypted = self
            .engine
            .post(what, &format!("encrypt/{text}"), &request)?
            .data()?;
        if encrypted.ciphertext.len() > CIPHERTEXT_BYTES_MAX {
            return Err(VaultError::Malformed { what });
        }
        Ok(encrypted.ciphertext.into_bytes())
    }

    fn unwrap(&self, name: &KeyName, wrapped: &[u8]) -> Result<Option<SecretBytes>, VaultError> {
        let Ok(ciphertext) = std::str::from_utf8(wrapped) else {
            return Ok(None);
        };
        let what = "unwrapping with the server";
        let request = Decrypt {
            ciphertext,
            associated_data: &context(name),
        };
        let response = self
            .engine
            .post(what, &format!("decrypt/{}", text(self.node, name)), &request)?;
        if response.is_key_unknown() && self.exists(name)? {
            return Err(VaultError::Lagging { what });
        }
        if response.is_undecryptable() {
            return Ok(None);
        }
        let decrypted: Decrypted = response.data()?;
        let secret = BASE64_STANDARD.decode(&decrypted.plaintext);
        secret
            .map(|secret| Some(SecretBytes::new(secret)))
            .map_err(|_| VaultError::Malformed { what })
    }

    fn delete(&self, name: &KeyName) -> Result<(), VaultError> {
        let text = text(self.node, name);
        let is_absent = || Ok::<_, VaultError>(self.look_up(&text)?.is_none().then_some(()));
        // Only the active server accepts a deletion, but a standby may reject one from an old state.
        let is_confirmed = self.engine.remove(&text)? && poll(is_absent)?.is_some();
        if !is_confirmed && self.exists(name)? {
            return Err(VaultError::Undeleted(name.slot));
        }
        let mut deleted = self.deleted();
        deleted.push_front(*name);
        deleted.truncate(DELETED_MAX);
        Ok(())
    }

    fn list(&self, vault: &[u8; 16]) -> Result<Vec<KeyName>, VaultError> {
        let listed = self.of_vault(vault, &self.engine.names()?);
        match listed.iter().any(|key| self.deleted().contains(key)) {
            true => self.list_current(vault),
            false => Ok(listed),
        }
    }

    fn list_since(&self, name: &KeyName) -> Result<Vec<KeyName>, VaultError> {
        let listed = self.list(&name.vault)?;
        match listed.contains(name) {
            true => Ok(listed),
            false => self.list_current(&name.vault),
        }
    }

    fn is_volatile(&self) -> bool {
        self.engine.client.storage_type().as_deref() == Some(super::VOLATILE_STORAGE)
    }
}

fn context(name: &KeyName) -> String {
    BASE64_STANDARD.encode(name.context(WRAP_DOMAIN))
}

fn prefix(node: u64, vault: &[u8; 16]) -> String {
    format!("eunoe-{node}-{:032x}-", u128::from_be_bytes(*vault))
}

/// A key's name on the server. A policy can match a node's keys by prefix.
fn text(node: u64, name: &KeyName) -> String {
    let Slot { epoch, attempt } = name.slot;
    format!(
        "{}{epoch}-{attempt}-{:016x}",
        prefix(node, &name.vault),
        name.serial
    )
}

fn name(node: u64, vault: &[u8; 16], text_of_key: &str) -> Option<KeyName> {
    let mut rest = text_of_key.strip_prefix(&prefix(node, vault))?.split('-');
    let name = KeyName {
        vault: *vault,
        slot: Slot {
            epoch: rest.next()?.parse().ok()?,
            attempt: rest.next()?.parse().ok()?,
        },
        serial: u64::from_str_radix(rest.next()?, 16).ok()?,
    };
    (text(node, &name) == text_of_key).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_name_round_trips_and_other_names_are_rejected() {
        let key = KeyName {
            vault: [0x0a; 16],
            slot: Slot { epoch: 9, attempt: 2 },
            serial: 0xab,
        };
        let written = text(7, &key);
        assert_eq!(
            written,
            "eunoe-7-0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a-9-2-00000000000000ab"
        );
        assert_eq!(name(7, &key.vault, &written), Some(key));
        assert_eq!(name(70, &key.vault, &written), None);
        assert_eq!(name(7, &[0; 16], &written), None);
        for other in ["x", "-", "-0"] {
            assert_eq!(name(7, &key.vault, &format!("{written}{other}")), None);
        }
    }
}
