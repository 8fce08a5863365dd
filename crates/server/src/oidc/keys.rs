//! The issuer's public keys.

use std::collections::BTreeMap;

use jsonwebtoken::jwk::{AlgorithmParameters, EllipticCurve, Jwk, KeyAlgorithm, PublicKeyUse};
use jsonwebtoken::{Algorithm, DecodingKey};
use serde::Deserialize;

/// Maximum number of keys in a set.
const KEYS_MAX: usize = 64;

/// Why a key set cannot be used. Errors never quote its contents.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeySetError {
    /// The file is missing or larger than 256 KiB.
    #[error("it cannot be read, or is larger than 256 KiB")]
    Unreadable,
    /// The file is not a JSON Web Key Set.
    #[error("it is not a JSON Web Key Set")]
    Malformed,
    /// The set has too many keys.
    #[error("it has more than 64 keys")]
    TooMany,
    /// Two keys share an id, which would make key selection ambiguous.
    #[error("two of its keys have the same id")]
    SameId,
    /// The set has keys, but none is usable.
    #[error("it has no key for RS256, PS256, ES256 or EdDSA with an id")]
    NoKey,
    /// The file has been unusable for too long.
    #[error("it has been unusable for an hour: all tokens are rejected until it is fixed")]
    Overdue,
}

/// A key and the algorithms that it may be used with.
#[derive(Clone)]
pub(super) struct Key {
    pub(super) algorithms: Vec<Algorithm>,
    pub(super) key: DecodingKey,
}

/// Keys by id.
pub(super) type KeySet = BTreeMap<String, Key>;

#[derive(Deserialize)]
struct SetFile {
    keys: Vec<serde_json::Value>,
}

/// Parses a key set. Keys for other uses or algorithms are skipped, because issuers may publish any keys. An
/// empty set is how the issuer, or an operator acting for it, revokes trust in all tokens.
pub(super) fn parse(json: &[u8]) -> Result<KeySet, KeySetError> {
    let file: SetFile = serde_json::from_slice(json).map_err(|_| KeySetError::Malformed)?;
    if file.keys.len() > KEYS_MAX {
        return Err(KeySetError::TooMany);
    }
    let empty = file.keys.is_empty();
    let mut set = KeySet::new();
    for value in file.keys {
        let Some((id, key)) = serde_json::from_value(value).ok().and_then(usable) else {
            continue;
        };
        if set.insert(id, key).is_some() {
            return Err(KeySetError::SameId);
        }
    }
    if set.is_empty() && !empty {
        Err(KeySetError::NoKey)
    } else {
        Ok(set)
    }
}

/// Converts a supported signing key. The algorithm is derived from the key, never from the token alone, so
/// that a public key cannot be used as a MAC secret.
#[expect(clippy::wildcard_enum_match_arm, reason = "the library may add kinds of keys")]
fn usable(jwk: Jwk) -> Option<(String, Key)> {
    let all = match &jwk.algorithm {
        AlgorithmParameters::RSA(_) => vec![Algorithm::RS256, Algorithm::PS256],
        AlgorithmParameters::EllipticCurve(key) if key.curve == EllipticCurve::P256 => vec![Algorithm::ES256],
        AlgorithmParameters::OctetKeyPair(key) if key.curve == EllipticCurve::Ed25519 => {
            vec![Algorithm::EdDSA]
        }
        _ => return None,
    };
    let only = match jwk.common.key_algorithm {
        None => None,
        Some(KeyAlgorithm::RS256) => Some(Algorithm::RS256),
        Some(KeyAlgorithm::PS256) => Some(Algorithm::PS256),
        Some(KeyAlgorithm::ES256) => Some(Algorithm::ES256),
        Some(KeyAlgorithm::EdDSA) => Some(Algorithm::EdDSA),
        Some(_) => return None,
    };
    let algorithms: Vec<_> = all
        .into_iter()
        .filter(|algorithm| only.is_none_or(|only| only == *algorithm))
        .collect();
    let signs = matches!(jwk.common.public_key_use, None | Some(PublicKeyUse::Signature));
    let key = DecodingKey::from_jwk(&jwk).ok()?;
    let id = jwk.common.key_id.filter(|id| !id.is_empty())?;
    (signs && !algorithms.is_empty()).then_some((id, Key { algorithms, key }))
}
