//! Names, ids and public keys of signers (signed-note, *Verifier keys* and *Signature types*).

use std::fmt;
use std::str::FromStr;

use ed25519_dalek::{PUBLIC_KEY_LENGTH, SIGNATURE_LENGTH, Signature, VerifyingKey};
use sha2::{Digest as _, Sha256};

use crate::encoding::{SIZE_MAX, decode_base64, encode_base64};

/// Maximum length of a key name in bytes, as limited by tlog-cosignature's structures.
pub const KEY_NAME_BYTES_MAX: usize = 255;

const KEY_ID_BYTES: usize = 4;
const TIMESTAMP_BYTES: usize = 8;
/// The longest vkey of a known type: name, `+`, 8 digits, `+`, 44 characters.
const VKEY_BYTES_MAX: usize = KEY_NAME_BYTES_MAX + 54;

/// Why a key name or a verifier key was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    /// The name is empty or too long, or contains a Unicode space, a control character or a plus.
    #[error("the key name is empty, too long, or contains a space, a control character or a plus")]
    Name,
    /// Not `<name>+<8 lower-case hexadecimal digits>+<base64>`.
    #[error("not a verifier key of the form <name>+<id>+<key>")]
    Form,
    /// The key's base64 is not canonical.
    #[error("the verifier key's base64 is not canonical")]
    Base64,
    /// The signature type is neither 0x01 nor 0x04, or the key has the wrong length.
    #[error("the verifier key has an unknown signature type or the wrong length")]
    Type,
    /// The id does not match the name, type and key.
    #[error("the verifier key's id does not match the key")]
    Id,
    /// The key may not be used in this role.
    #[error("the key cannot be used in this role")]
    Role,
    /// The key is not a curve point, or is one of the few for which a signature proves nothing.
    #[error("the public key is not a curve point or has small order")]
    Point,
}

/// Why a known key's signature was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SignatureError {
    /// The length is wrong for the key's type.
    #[error("the signature has the wrong length")]
    Length,
    /// The cosignature's timestamp exceeds 2^63 − 1 s.
    #[error("the cosignature's timestamp is out of range")]
    Timestamp,
    /// The signature was not made by this key over this text.
    #[error("the signature is invalid")]
    Wrong,
}

/// The name of a key: 1 to [`KEY_NAME_BYTES_MAX`] bytes without Unicode spaces, control characters and `+`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KeyName(String);

impl KeyName {
    /// Validates a name.
    pub fn new(name: &str) -> Result<Self, KeyError> {
        let forbidden = |c: char| c.is_whitespace() || c < ' ' || c == '+';
        if name.is_empty() || name.len() > KEY_NAME_BYTES_MAX || name.contains(forbidden) {
            Err(KeyError::Name)
        } else {
            Ok(Self(name.to_owned()))
        }
    }

    /// The name.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for KeyName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The signature type, which determines the signed message. The bytes are from the signed-note registry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SignatureType {
    /// 0x01: Ed25519 over the note's text.
    Ed25519,
    /// 0x04: a time, and Ed25519 over the time and the note's text (`cosignature/v1`).
    Cosignature,
}

impl SignatureType {
    fn byte(self) -> u8 {
        match self {
            Self::Ed25519 => 0x01,
            Self::Cosignature => 0x04,
        }
    }

    fn from_byte(byte: u8) -> Option<Self> {
        match byte {
            0x01 => Some(Self::Ed25519),
            0x04 => Some(Self::Cosignature),
            _ => None,
        }
    }
}

/// Identifies the key of a signature, together with its name. It is not collision resistant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyId(pub [u8; KEY_ID_BYTES]);

impl KeyId {
    /// `SHA-256(name ‖ 0x0A ‖ type ‖ public key)[:4]`.
    fn new(name: &KeyName, kind: SignatureType, public_key: &[u8; PUBLIC_KEY_LENGTH]) -> Self {
        let hash: [u8; 32] = Sha256::new()
            .chain_update(name.as_str())
            .chain_update([b'\n', kind.byte()])
            .chain_update(public_key)
            .finalize()
            .into();
        Self([hash[0], hash[1], hash[2], hash[3]])
    }
}

impl fmt::Display for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:08x}", u32::from_be_bytes(self.0))
    }
}

/// A public key with its name and signature type: a *vkey*. [`fmt::Display`] gives its encoding.
#[derive(Clone, PartialEq, Eq)]
pub struct VerifierKey {
    name: KeyName,
    kind: SignatureType,
    id: KeyId,
    key: VerifyingKey,
}

impl VerifierKey {
    /// Creates a key from its parts.
    pub fn new(
        name: KeyName,
        kind: SignatureType,
        public_key: &[u8; PUBLIC_KEY_LENGTH],
    ) -> Result<Self, KeyError> {
        let key = VerifyingKey::from_bytes(public_key).map_err(|_| KeyError::Point)?;
        if key.is_weak() {
            return Err(KeyError::Point);
        }
        let id = KeyId::new(&name, kind, public_key);
        Ok(Self { name, kind, id, key })
    }

    /// Parses `<name>+<id>+<base64(type ‖ key)>`.
    pub fn parse(vkey: &str) -> Result<Self, KeyError> {
        if vkey.len() > VKEY_BYTES_MAX {
            return Err(KeyError::Form);
        }
        let (name, rest) = vkey.split_once('+').ok_or(KeyError::Form)?;
        let (id, key) = rest.split_once('+').ok_or(KeyError::Form)?;
        let name = KeyName::new(name)?;
        let typed = decode_base64(key).ok_or(KeyError::Base64)?;
        let (kind, key) = typed.split_first().ok_or(KeyError::Type)?;
        let kind = SignatureType::from_byte(*kind).ok_or(KeyError::Type)?;
        let key = Self::new(name, kind, key.try_into().map_err(|_| KeyError::Type)?)?;
        // Compared as text, so that only the canonical encoding of the id is accepted.
        if key.id.to_string() == id {
            Ok(key)
        } else {
            Err(KeyError::Id)
        }
    }

    /// The key's name.
    pub fn name(&self) -> &KeyName {
        &self.name
    }

    /// The id that, with the name, identifies the key in a signature line.
    pub fn id(&self) -> KeyId {
        self.id
    }

    /// The key's signature type.
    pub fn signature_type(&self) -> SignatureType {
        self.kind
    }

    /// The 32-byte public key of RFC 8032.
    pub fn public_key(&self) -> &[u8; PUBLIC_KEY_LENGTH] {
        self.key.as_bytes()
    }

    /// Verifies a signature (the bytes after the key id in a signature line) over a note's text. Returns the
    /// cosignature's timestamp in seconds since the Unix epoch; a signature of type 0x01 has none.
    ///
    /// Ed25519 is verified strictly: scalars must be reduced and small-order points are rejected, so that
    /// signatures are not malleable.
    pub fn verify(&self, text: &str, signature: &[u8]) -> Result<Option<u64>, SignatureError> {
        match self.kind {
            SignatureType::Ed25519 => self.check(text.as_bytes(), signature).map(|()| None),
            SignatureType::Cosignature => {
                let (time, signature) = signature
                    .split_first_chunk::<TIMESTAMP_BYTES>()
                    .ok_or(SignatureError::Length)?;
                let time_s = u64::from_be_bytes(*time);
                if time_s > SIZE_MAX {
                    return Err(SignatureError::Timestamp);
                }
                self.check(cosigned_message(text, time_s).as_bytes(), signature)?;
                Ok(Some(time_s))
            }
        }
    }

    fn check(&self, message: &[u8], signature: &[u8]) -> Result<(), SignatureError> {
        let signature: &[u8; SIGNATURE_LENGTH] = signature.try_into().map_err(|_| SignatureError::Length)?;
        self.key
            .verify_strict(message, &Signature::from_bytes(signature))
            .map_err(|_| SignatureError::Wrong)
    }
}

impl fmt::Display for VerifierKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut typed = vec![self.kind.byte()];
        typed.extend(self.public_key());
        write!(f, "{}+{}+{}", self.name, self.id, encode_base64(&typed))
    }
}

impl fmt::Debug for VerifierKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "VerifierKey({self})")
    }
}

impl FromStr for VerifierKey {
    type Err = KeyError;

    fn from_str(vkey: &str) -> Result<Self, KeyError> {
        Self::parse(vkey)
    }
}

/// Returns the message that a cosigner signs (tlog-cosignature, *Ed25519 signed message*).
pub(crate) fn cosigned_message(text: &str, time_s: u64) -> String {
    format!("cosignature/v1\ntime {time_s}\n{text}")
}
