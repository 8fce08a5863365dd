//! Keys in the transit engine. Each is named after its slot, created once, used once and then deleted.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use eunoe_crypto::SecretBytes;
use serde::{Deserialize, Serialize};
use zeroize::{Zeroize as _, Zeroizing};

use super::client::{Client, Request, TransitResponse};
use crate::wrapped::{KeyBackend, KeyName};
use crate::{Slot, VaultError};

const WRAP_DOMAIN: &[u8] = b"eunoe/vault/transit/v1";
const KEY_TYPE: &str = "aes256-gcm96";
/// Larger than any ciphertext of 32 bytes in base64, including nonce, tag and version.
const CIPHERTEXT_BYTES_MAX: usize = 256;

/// The keys of one node's vaults on a server.
pub(super) struct ServerKeys {
    client: Client,
    node: u64,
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

#[derive(Serialize)]
struct Deletable {
    deletion_allowed: bool,
}

#[derive(Deserialize)]
struct KeyList {
    keys: Vec<String>,
}

impl ServerKeys {
    pub(super) fn new(client: Client, node: u64) -> Self {
        Self { client, node }
    }

    fn post(
        &self,
        what: &'static str,
        path: &str,
        body: &impl Serialize,
    ) -> Result<TransitResponse, VaultError> {
        // Reserve enough to avoid reallocation, because the body may contain a key.
        let mut json = Zeroizing::new(Vec::with_capacity(1024));
        serde_json::to_writer(&mut *json, body).map_err(|_| VaultError::Malformed { what })?;
        self.client.send(what, path, Request::Post(&json))
    }

    /// Whether the server has no such key.
    fn is_gone(&self, name: &str) -> Result<bool, VaultError> {
        let what = "looking up a key";
        let response = self.client.send(what, &format!("keys/{name}"), Request::Get)?;
        if response.is_missing() {
            return Ok(true);
        }
        response.data::<KeyFacts>().map(|_| false)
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
        let created = self.post(what, &path, &request)?;
        if !created.is_success() {
            return Err(created.refused());
        }
        let actual: KeyFacts = self.client.send(what, &path, Request::Get)?.data()?;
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
        let encrypted: Encrypted = self.post(what, &format!("encrypt/{text}"), &request)?.data()?;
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
        let response = self.post(what, &format!("decrypt/{}", text(self.node, name)), &request)?;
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
        let what = "deleting a key";
        let text = text(self.node, name);
        let path = format!("keys/{text}");
        let deletable = Deletable {
            deletion_allowed: true,
        };
        // A bad request may mean that the key is already gone. The lookup below decides.
        let allowed = self.post(what, &format!("{path}/config"), &deletable)?;
        if !allowed.is_success() && !allowed.is_bad_request() {
            return Err(allowed.refused());
        }
        let deleted = self.client.send(what, &path, Request::Delete)?;
        if !deleted.is_success() && !deleted.is_bad_request() {
            return Err(deleted.refused());
        }
        if self.is_gone(&text)? {
            Ok(())
        } else if deleted.is_bad_request() {
            // The key exists, so the server or a proxy rejected the deletion.
            Err(deleted.refused())
        } else {
            Err(VaultError::Undeleted(name.slot))
        }
    }

    fn list(&self, vault: &[u8; 16]) -> Result<Vec<KeyName>, VaultError> {
        let what = "listing the server's keys";
        let response = self.client.send(what, "keys?list=true", Request::Get)?;
        if response.is_missing() {
            return Ok(Vec::new());
        }
        let listed: KeyList = response.data()?;
        let ours = |text: &String| name(self.node, vault, text);
        Ok(listed.keys.iter().filter_map(ours).collect())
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
