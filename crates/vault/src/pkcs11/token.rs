//! The keys in the token. Each is generated there, used once and then destroyed.

use cryptoki::error::{Error, RvError};
use cryptoki::mechanism::Mechanism;
use cryptoki::mechanism::aead::GcmParams;
use cryptoki::object::{Attribute, AttributeType, KeyType, ObjectClass, ObjectHandle};
use cryptoki::session::Session;
use eunoe_crypto::SecretBytes;

use super::connection::failed;
use crate::wrapped::KeyName;
use crate::{Slot, VaultError};

const WRAP_DOMAIN: &[u8] = b"eunoe/vault/pkcs11/v1";
const KEY_BYTES: u64 = 32;
const NONCE_BYTES: usize = 12;
const TAG_BITS: u64 = 128;
/// Maximum number of keys per vault. Far more than the number of slots.
const KEYS_MAX: usize = 1024;
const ID_BYTES: usize = 20;

/// See [`crate::wrapped::KeyBackend::wrap`].
pub(super) fn wrap(session: &Session, name: &KeyName, secret: &SecretBytes) -> Result<Vec<u8>, VaultError> {
    let key = session
        .generate_key(&Mechanism::AesKeyGen, &template(name))
        .map_err(failed("generating a key in the token"))?;
    check_key(session, key)?;
    // Each key encrypts only once, so any nonce is safe. A token that insists on its own nonce writes it
    // here.
    let mut nonce = [0; NONCE_BYTES];
    let context = name.context(WRAP_DOMAIN);
    let what = "wrapping with the token";
    let params = GcmParams::new(&mut nonce, &context, TAG_BITS.into()).map_err(failed(what))?;
    let wrapped = session
        .encrypt(&Mechanism::AesGcm(params), key, secret.expose())
        .map_err(failed(what))?;
    Ok([&nonce[..], &wrapped].concat())
}

/// See [`crate::wrapped::KeyBackend::unwrap`].
pub(super) fn unwrap(
    session: &Session,
    name: &KeyName,
    wrapped: &[u8],
) -> Result<Option<SecretBytes>, VaultError> {
    let Some(key) = find(session, name)?.into_iter().next() else {
        return Ok(None);
    };
    let Some((nonce, wrapped)) = wrapped.split_first_chunk::<NONCE_BYTES>() else {
        return Ok(None);
    };
    let mut nonce = *nonce;
    let context = name.context(WRAP_DOMAIN);
    let what = "unwrapping with the token";
    let params = GcmParams::new(&mut nonce, &context, TAG_BITS.into()).map_err(failed(what))?;
    match session.decrypt(&Mechanism::AesGcm(params), key, wrapped) {
        Ok(secret) => Ok(Some(SecretBytes::new(secret))),
        Err(Error::Pkcs11(RvError::EncryptedDataInvalid | RvError::EncryptedDataLenRange, _)) => Ok(None),
        Err(error) => Err(failed(what)(error)),
    }
}

/// See [`crate::wrapped::KeyBackend::delete`].
pub(super) fn delete(session: &Session, name: &KeyName) -> Result<(), VaultError> {
    for key in find(session, name)? {
        session
            .destroy_object(key)
            .map_err(failed("destroying a key of the token"))?;
    }
    if find(session, name)?.is_empty() {
        Ok(())
    } else {
        Err(VaultError::Undeleted(name.slot))
    }
}

/// See [`crate::wrapped::KeyBackend::list`].
pub(super) fn list(session: &Session, vault: [u8; 16]) -> Result<Vec<KeyName>, VaultError> {
    let what = "listing the token's keys";
    let keys = find_all(session, &[class(), label(&vault)], what)?;
    keys.into_iter()
        .map(|key| {
            let attributes = session
                .get_attributes(key, &[AttributeType::Id])
                .map_err(failed(what))?;
            let name = attributes.iter().find_map(|attribute| {
                if let Attribute::Id(id) = attribute {
                    name_of(vault, id)
                } else {
                    None
                }
            });
            name.ok_or(VaultError::Damaged(
                "the id of a key in the token matches no slot",
            ))
        })
        .collect()
}

fn class() -> Attribute {
    Attribute::Class(ObjectClass::SECRET_KEY)
}

/// All keys of a vault share one label, because a token can search by label.
fn label(vault: &[u8; 16]) -> Attribute {
    Attribute::Label(format!("eunoe-{}", hex::encode(vault)).into_bytes())
}

fn id(name: &KeyName) -> Vec<u8> {
    [
        &name.slot.epoch.to_be_bytes()[..],
        &name.slot.attempt.to_be_bytes(),
        &name.serial.to_be_bytes(),
    ]
    .concat()
}

fn name_of(vault: [u8; 16], id: &[u8]) -> Option<KeyName> {
    let id: &[u8; ID_BYTES] = id.try_into().ok()?;
    let (epoch, rest) = id.split_first_chunk()?;
    let (attempt, rest) = rest.split_first_chunk()?;
    Some(KeyName {
        vault,
        slot: Slot {
            epoch: u64::from_be_bytes(*epoch),
            attempt: u32::from_be_bytes(*attempt),
        },
        serial: u64::from_be_bytes(rest.try_into().ok()?),
    })
}

fn template(name: &KeyName) -> Vec<Attribute> {
    vec![
        class(),
        Attribute::KeyType(KeyType::AES),
        Attribute::ValueLen(KEY_BYTES.into()),
        label(&name.vault),
        Attribute::Id(id(name)),
        Attribute::Token(true),
        Attribute::Private(true),
        Attribute::Sensitive(true),
        Attribute::Extractable(false),
        Attribute::Modifiable(false),
        Attribute::Encrypt(true),
        Attribute::Decrypt(true),
    ]
}

/// Rejects a key that could leave the token, regardless of the attributes that were requested.
fn check_key(session: &Session, key: ObjectHandle) -> Result<(), VaultError> {
    let required = [
        Attribute::Token(true),
        Attribute::Local(true),
        Attribute::AlwaysSensitive(true),
        Attribute::NeverExtractable(true),
    ];
    let types: Vec<AttributeType> = required.iter().map(Attribute::attribute_type).collect();
    let actual = session
        .get_attributes(key, &types)
        .map_err(failed("inspecting a key of the token"))?;
    if required.iter().all(|attribute| actual.contains(attribute)) {
        Ok(())
    } else {
        Err(VaultError::Medium("the token's keys can be extracted".to_owned()))
    }
}

fn find(session: &Session, name: &KeyName) -> Result<Vec<ObjectHandle>, VaultError> {
    let required = [class(), label(&name.vault), Attribute::Id(id(name))];
    find_all(session, &required, "finding a key of the token")
}

fn find_all(
    session: &Session,
    required: &[Attribute],
    what: &'static str,
) -> Result<Vec<ObjectHandle>, VaultError> {
    let found = session.iter_objects(required).map_err(failed(what))?;
    let found: Result<Vec<_>, _> = found.take(KEYS_MAX + 1).collect();
    let found = found.map_err(failed(what))?;
    if found.len() > KEYS_MAX {
        return Err(VaultError::Token {
            what,
            problem: "more than 1024 keys match".to_owned(),
        });
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_id_round_trips_and_other_ids_are_rejected() {
        let name = KeyName {
            vault: [7; 16],
            slot: Slot {
                epoch: u64::MAX - 1,
                attempt: 9,
            },
            serial: 1 << 40,
        };
        let bytes = id(&name);
        assert_eq!(name_of(name.vault, &bytes), Some(name));
        assert_eq!(name_of(name.vault, &bytes[1..]), None);
        assert_eq!(name_of(name.vault, &[&bytes[..], &[0]].concat()), None);
    }
}
