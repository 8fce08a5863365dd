//! Reads an issuer's public keys before they are copied to the nodes.

use std::path::Path;

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files;
use eunoe_cli_common::output::{self, Output};
use serde_json::Value;

/// The limits of a node.
const BYTES_MAX: usize = 256 << 10;
const KEYS_MAX: usize = 64;
/// The base64 digits of a modulus of 2,048 bits.
const MODULUS_DIGITS_MIN: usize = 342;

/// Returns why a node would skip a key. `eunoed check-config` also checks the key's numbers.
fn problem(key: &Value) -> Option<&'static str> {
    let text = |name: &str| key[name].as_str().unwrap_or_default().to_ascii_lowercase();
    if !matches!(text("use").as_str(), "" | "sig") {
        return Some("is not for signatures");
    }
    match (text("kty").as_str(), text("crv").as_str()) {
        ("rsa", _) if text("n").len() < MODULUS_DIGITS_MIN => Some("has fewer than 2,048 bits"),
        ("rsa", _) | ("ec", "p-256" | "p-384") | ("okp", "ed25519") => {
            text("kid").is_empty().then_some("has no `kid`")
        }
        _ => Some("is none of RSA, P-256, P-384 and Ed25519"),
    }
}

/// Returns the warnings about a set, or why it cannot be used.
fn check(set: &Value) -> Result<Vec<String>, String> {
    let keys = set["keys"].as_array();
    let keys = keys.ok_or("it is not a JSON Web Key Set: an object with the array `keys`")?;
    if keys.iter().any(|key| key.get("d").or(key.get("k")).is_some()) {
        return Err("it has a private key, and nodes need only the public ones".to_owned());
    }
    if keys.len() > KEYS_MAX || set.to_string().len() > BYTES_MAX {
        return Err(format!(
            "nodes read at most {KEYS_MAX} keys and {BYTES_MAX} bytes"
        ));
    }
    let problems = (1..)
        .zip(keys)
        .filter_map(|(number, key)| Some(format!("key {number} {}", problem(key)?)));
    match &Vec::from_iter(problems)[..] {
        _ if keys.is_empty() => Ok(vec![
            "it is empty, so all of the issuer's tokens are refused".to_owned(),
        ]),
        all @ [first, ..] if all.len() == keys.len() => Err(format!("it has no usable key: {first}")),
        some => Ok(some
            .iter()
            .map(|it| format!("{it}, so nodes ignore it"))
            .collect()),
    }
}

/// Returns the set as compact JSON.
pub(super) fn read(path: &Path, format: Output) -> Result<String, Failure> {
    let set: Value = serde_json::from_str(&files::read(path)?).unwrap_or_default();
    for warning in check(&set).map_err(|problem| Failure::file("use", path, &problem))? {
        output::warn(format, &format!("{}: {warning}", path.display()));
    }
    Ok(set.to_string())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_set_needs_one_key_that_a_node_can_use() {
        let usable = json!({"kty": "OKP", "crv": "Ed25519", "kid": "k", "x": "AA"});
        for (unusable, cause) in [
            (json!({"kty": "EC", "crv": "P-521", "kid": "k"}), "is none of"),
            (json!({"kty": "EC", "crv": "P-256"}), "has no `kid`"),
            (
                json!({"kty": "RSA", "kid": "k", "n": "A".repeat(171)}),
                "has fewer than",
            ),
            (
                json!({"kty": "RSA", "kid": "k", "use": "enc"}),
                "is not for signatures",
            ),
        ] {
            let refusal = check(&json!({"keys": [unusable]})).unwrap_err();
            assert!(
                refusal.starts_with(&format!("it has no usable key: key 1 {cause}")),
                "{refusal}"
            );
            let warnings = check(&json!({"keys": [usable, unusable]})).unwrap();
            assert!(
                warnings.concat().starts_with(&format!("key 2 {cause}")),
                "{warnings:?}"
            );
        }
        assert_eq!(check(&json!({"keys": [usable]})), Ok(Vec::new()));
        assert_eq!(check(&json!({"keys": []})).unwrap().len(), 1);
    }
}
