//! Identifies a client's or node's key by its SHA-256, from a certificate file or from hex digits.

use eunoe_types::pem;
use rustls::pki_types::PrivateKeyDer;
use sha2::{Digest as _, Sha256};
use x509_parser::prelude::{ASN1Time, FromDer as _, GeneralName, X509Certificate};

const NO_CERTIFICATE: &str = "it is not a certificate in PEM or DER";
const PRIVATE_KEY: &str = "it is a private key; give the certificate of that key";
const AUTHORITY: &str = "it is an authority's certificate, and only the key of a client or a node can be \
                         revoked; to distrust an authority, remove it from `tls.ca`";
const SEVERAL: &str = "it has the certificates of several clients or nodes; revoke them one at a time";

/// The certificate of a client or a node.
#[derive(Debug, PartialEq, Eq)]
pub struct Leaf {
    /// The SHA-256 of its public key.
    pub key: [u8; 32],
    /// Its SPIFFE id.
    pub identity: Option<String>,
    /// Whether its validity has ended.
    pub has_expired: bool,
}

/// A key's hash as a user typed it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TypedHash {
    /// The hash.
    pub key: [u8; 32],
    /// Whether it has colons, as OpenSSL prints a certificate's fingerprint.
    pub has_colons: bool,
}

/// Returns a DER certificate, or the one certificate of a PEM text that is not an authority's. The certificate
/// need not be valid.
pub fn of_certificate(file: &[u8]) -> Result<Leaf, &'static str> {
    if let Some(found) = leaf(file) {
        return found.ok_or(AUTHORITY);
    }
    let found = pem::certificates(file).map_err(|_| {
        let is_key = String::from_utf8_lossy(file).contains("PRIVATE KEY");
        match is_key || PrivateKeyDer::try_from(file).is_ok() {
            true => PRIVATE_KEY,
            false => NO_CERTIFICATE,
        }
    })?;
    let mut keys = Vec::new();
    for der in found {
        keys.extend(leaf(&der).ok_or(NO_CERTIFICATE)?);
    }
    keys.dedup_by_key(|leaf| leaf.key);
    match keys.pop() {
        Some(leaf) if keys.is_empty() => Ok(leaf),
        Some(_) => Err(SEVERAL),
        None => Err(AUTHORITY),
    }
}

/// Returns `None` if `der` is not a certificate, and `Some(None)` if it is an authority's.
fn leaf(der: &[u8]) -> Option<Option<Leaf>> {
    let (_, certificate) = X509Certificate::from_der(der).ok()?;
    let names = certificate.subject_alternative_name().ok().flatten();
    let identity = names
        .iter()
        .flat_map(|names| &names.value.general_names)
        .find_map(|name| {
            let GeneralName::URI(uri) = name else { return None };
            uri.starts_with("spiffe://").then(|| (*uri).to_owned())
        });
    Some((!certificate.is_ca()).then(|| Leaf {
        key: Sha256::digest(certificate.public_key().raw).into(),
        identity,
        has_expired: certificate.validity().not_after < ASN1Time::now(),
    }))
}

/// Parses 64 hex digits. The colons that OpenSSL prints and the final hyphen of `sha256sum` are ignored.
pub fn of_hex(text: &str) -> Result<TypedHash, String> {
    let text = text.trim();
    let digits = text
        .strip_suffix(" -")
        .map_or(text, str::trim_end)
        .chars()
        .filter(|c| *c != ':');
    let digits: Option<Vec<u32>> = digits.map(|c| c.to_digit(16)).collect();
    let digits = digits.filter(|digits| digits.len() == 64);
    let digits = digits.ok_or_else(|| "expected the SHA-256 of a public key, as 64 hex digits".to_owned())?;
    let key = std::array::from_fn(|at| (digits[2 * at] * 16 + digits[2 * at + 1]) as u8);
    if key == <[u8; 32]>::from(Sha256::digest([])) {
        return Err(
            "this is the hash of no input, so the command that computed it failed; use --certificate"
                .to_owned(),
        );
    }
    let has_colons = text.contains(':');
    Ok(TypedHash { key, has_colons })
}

#[cfg(test)]
mod tests {
    use eunoe_types::Role;
    use rcgen::KeyPair;
    use rustls::pki_types::CertificateDer;
    use rustls::pki_types::pem::PemObject as _;

    use super::*;
    use crate::certificates::{AUTHORITY_VALIDITY, NODE_VALIDITY, Signer, generate_key, pin};

    /// Returns an authority's certificate, and a new key with its certificate.
    fn issue() -> (String, KeyPair, String) {
        let (authority, authority_key) = Signer::generate("test", AUTHORITY_VALIDITY).unwrap();
        let signer = Signer::from_pem("realm", &authority, &authority_key).unwrap();
        let key = generate_key().unwrap();
        let leaf = signer.sign_client(&key, Role::Dpo, "tenant/acme/role/dpo", NODE_VALIDITY);
        (authority, key, leaf.unwrap())
    }

    fn der(pem: &str) -> Vec<u8> {
        CertificateDer::from_pem_slice(pem.as_bytes()).unwrap().to_vec()
    }

    #[test]
    fn the_leaf_is_found_however_the_file_was_saved() {
        let (authority, key, leaf) = issue();
        let files: [Vec<u8>; 8] = [
            leaf.clone().into(),
            format!("\u{feff}{}", leaf.replace('\n', "\r\n")).into(),
            format!("\u{feff}{leaf}")
                .encode_utf16()
                .flat_map(u16::to_le_bytes)
                .collect(),
            format!("Bag Attributes\nsubject=CN = dpo\n{leaf}").into(),
            format!("{leaf}{authority}").into(),
            format!("{authority}{leaf}").into(),
            format!("{}{leaf}", key.serialize_pem()).into(),
            der(&leaf),
        ];
        for (number, file) in files.iter().enumerate() {
            let found = of_certificate(file).unwrap();
            assert_eq!(found.key, of_hex(&pin(&key)).unwrap().key, "{number}");
            assert_eq!(
                found.identity.as_deref(),
                Some("spiffe://realm/tenant/acme/role/dpo")
            );
            assert!(!found.has_expired);
        }
    }

    #[test]
    fn other_files_are_refused_with_their_cause() {
        let (authority, key, leaf) = issue();
        let files: [(Vec<u8>, &str); 7] = [
            (der(&authority), AUTHORITY),
            (authority.into(), AUTHORITY),
            (key.serialize_pem().into(), PRIVATE_KEY),
            (key.serialize_der(), PRIVATE_KEY),
            (format!("{leaf}{}", issue().2).into(), SEVERAL),
            (leaf.as_bytes()[..leaf.len() / 2].to_vec(), NO_CERTIFICATE),
            (Vec::new(), NO_CERTIFICATE),
        ];
        for (file, problem) in files {
            assert_eq!(of_certificate(&file), Err(problem));
        }
    }

    #[test]
    fn a_hash_has_exactly_64_digits() {
        let hash = of_hex(&["aB"; 32].join(":")).unwrap();
        assert_eq!((hash.key, hash.has_colons), ([0xab; 32], true));
        for bad in [String::new(), "a".repeat(63), "a".repeat(65), "g".repeat(64)] {
            assert!(of_hex(&bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn the_output_of_sha256sum_is_a_hash() {
        assert_eq!(
            of_hex(&format!("{}  -\n", "0a".repeat(32))).unwrap().key,
            [10; 32]
        );
        let of_nothing = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855  -";
        assert!(of_hex(of_nothing).unwrap_err().contains("no input"));
    }
}
