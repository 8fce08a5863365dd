//! The issuer's public keys.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use eunoe_http::FetchError;
use jsonwebtoken::{Algorithm, DecodingKey};
use serde::Deserialize;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::reload::Unreadable;

/// Maximum number of keys in a set.
const KEYS_MAX: usize = 64;
/// The sizes of an RSA modulus that the verifier accepts: 2,048 to 8,192 bits.
const MODULUS_BYTES: std::ops::RangeInclusive<usize> = 256..=1_024;
const RSA: &[Algorithm] = &[
    Algorithm::RS256,
    Algorithm::RS384,
    Algorithm::RS512,
    Algorithm::PS256,
    Algorithm::PS384,
    Algorithm::PS512,
];

/// Why a key set cannot be used. Errors never quote its contents.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeySetError {
    /// The file cannot be read.
    #[error("it {0}")]
    Unreadable(Unreadable),
    /// The issuer's address did not serve a set.
    #[error("the address {}", match .0 {
        FetchError::Connection => "cannot be reached, or its certificate is not trusted".to_owned(),
        FetchError::Status(status) => format!("answers with status {status}"),
        FetchError::TooLarge => "serves more than 256 KiB".to_owned(),
    })]
    Unfetched(FetchError),
    /// The authorities for the issuer's address cannot be used.
    #[error("`jwks_ca_file` is not a readable PEM file with certificates")]
    Authorities,
    /// The file is not a JSON Web Key Set.
    #[error(
        "it is not a JSON Web Key Set: an object with the array `keys`, as served at the issuer's `jwks_uri`"
    )]
    Malformed,
    /// The set has too many keys.
    #[error("it has more than 64 keys")]
    TooMany,
    /// Two keys share an id and an algorithm, which would make key selection ambiguous.
    #[error("two of its keys have the same id")]
    SameId,
    /// The set has keys, but none is usable. This is the first.
    #[error("it has no usable key: {0}")]
    NoKey(SkippedKey),
    /// The file has been unusable for too long.
    #[error("it has been unusable for an hour: all tokens are rejected until it is fixed")]
    Overdue,
}

/// A key that verifies no token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SkippedKey {
    /// Its position in the set, from 1.
    number: usize,
    problem: &'static str,
}

impl fmt::Display for SkippedKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "key number {} {}", self.number, self.problem)
    }
}

/// The keys of an issuer.
#[derive(Default)]
pub(super) struct KeySet {
    /// For each id, a key for each algorithm that it may be used with.
    pub(super) by_id: BTreeMap<String, Vec<(Algorithm, DecodingKey)>>,
    pub(super) skipped: Vec<SkippedKey>,
    pub(super) thumbprints: BTreeSet<[u8; 32]>,
}

#[derive(Deserialize)]
struct SetFile {
    keys: Vec<Value>,
}

/// Parses a key set. Keys for other uses or algorithms are skipped, because issuers may publish any keys. An
/// empty set is how the issuer, or an operator acting for it, revokes trust in all tokens.
pub(super) fn parse(json: &[u8]) -> Result<KeySet, KeySetError> {
    let file: SetFile = serde_json::from_slice(json).map_err(|_| KeySetError::Malformed)?;
    if file.keys.len() > KEYS_MAX {
        return Err(KeySetError::TooMany);
    }
    let mut set = KeySet::default();
    for (number, jwk) in (1..).zip(&file.keys) {
        match usable(jwk) {
            Ok((id, algorithms, key)) => {
                let known = set.by_id.entry(id.to_owned()).or_default();
                if known.iter().any(|(algorithm, _)| algorithms.contains(algorithm)) {
                    return Err(KeySetError::SameId);
                }
                known.extend(algorithms.into_iter().map(|algorithm| (algorithm, key.clone())));
                set.thumbprints.insert(thumbprint(jwk));
            }
            Err(problem) => set.skipped.push(SkippedKey { number, problem }),
        }
    }
    match set.skipped.first() {
        Some(first) if set.by_id.is_empty() => Err(KeySetError::NoKey(*first)),
        Some(_) | None => Ok(set),
    }
}

/// Returns a key's SHA-256 thumbprint (RFC 7638), which its id and its other labels do not change.
fn thumbprint(jwk: &Value) -> [u8; 32] {
    let names = ["crv", "e", "kty", "n", "x", "y"].into_iter();
    let members = BTreeMap::from_iter(names.filter_map(|name| Some((name, jwk.get(name)?))));
    Sha256::digest(json!(members).to_string()).into()
}

/// Converts a supported signing key. The algorithm is derived from the key, never from the token alone, so
/// that a public key cannot be used as a MAC secret.
fn usable(jwk: &Value) -> Result<(&str, Vec<Algorithm>, DecodingKey), &'static str> {
    if !jwk["use"].is_null() && jwk["use"] != "sig" {
        return Err("is not for signatures");
    }
    let is = |name: &str, value: &str| {
        jwk[name]
            .as_str()
            .is_some_and(|text| text.eq_ignore_ascii_case(value))
    };
    let (all, key) = if is("kty", "rsa") {
        (RSA, rsa_key(jwk))
    } else if is("kty", "ec") && is("crv", "p-256") {
        (&[Algorithm::ES256][..], curve_key(jwk, 32))
    } else if is("kty", "ec") && is("crv", "p-384") {
        (&[Algorithm::ES384][..], curve_key(jwk, 48))
    } else if is("kty", "okp") && is("crv", "ed25519") {
        let point = decoded(&jwk["x"]).filter(|point| point.len() == 32);
        let key = point.map(|point| DecodingKey::from_ed_der(&point));
        (&[Algorithm::EdDSA][..], key.ok_or("has no valid `x`"))
    } else {
        return Err("is none of RSA, P-256, P-384 and Ed25519");
    };
    let name = &jwk["alg"];
    let named = |algorithm: &Algorithm| {
        name.is_null() || json!(algorithm) == *name || (name == "Ed25519" && *algorithm == Algorithm::EdDSA)
    };
    let algorithms = Vec::from_iter(all.iter().copied().filter(named));
    if algorithms.is_empty() {
        return Err("has an `alg` that is not a signature algorithm of its type");
    }
    let id = jwk["kid"].as_str().filter(|id| !id.is_empty());
    Ok((id.ok_or("has no `kid`")?, algorithms, key?))
}

fn rsa_key(jwk: &Value) -> Result<DecodingKey, &'static str> {
    let (modulus, exponent) = integer(&jwk["n"])
        .zip(integer(&jwk["e"]))
        .ok_or("has no valid `n` and `e`")?;
    match MODULUS_BYTES.contains(&modulus.len()) {
        true => Ok(DecodingKey::from_rsa_raw_components(&modulus, &exponent)),
        false => Err("does not have between 2,048 and 8,192 bits"),
    }
}

/// Builds an uncompressed point from coordinates of `size` bytes.
fn curve_key(jwk: &Value, size: usize) -> Result<DecodingKey, &'static str> {
    let mut point = vec![4];
    for name in ["x", "y"] {
        let coordinate = integer(&jwk[name]).filter(|coordinate| coordinate.len() <= size);
        let coordinate = coordinate.ok_or("has no valid `x` and `y`")?;
        point.resize(point.len() + size - coordinate.len(), 0);
        point.extend(coordinate);
    }
    Ok(DecodingKey::from_ec_der(&point))
}

/// A positive big-endian integer without leading zeros. Java's `BigInteger` adds or drops some.
fn integer(value: &Value) -> Option<Vec<u8>> {
    let mut bytes = decoded(value)?;
    Some(bytes.split_off(bytes.iter().position(|byte| *byte != 0)?))
}

/// Some issuers pad base64, or use its standard alphabet.
fn decoded(value: &Value) -> Option<Vec<u8>> {
    let text = value.as_str()?.trim_end_matches('=');
    URL_SAFE_NO_PAD
        .decode(text.replace('+', "-").replace('/', "_"))
        .ok()
}
