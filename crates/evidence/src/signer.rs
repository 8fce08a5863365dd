//! Signing keys for logs and cosigners. The caller supplies seeds and timestamps.

use std::fmt;

use ed25519_dalek::{SECRET_KEY_LENGTH, Signer as _, SigningKey};

use crate::checkpoint::Checkpoint;
use crate::encoding::SIZE_MAX;
use crate::key::{KeyError, KeyName, SignatureType, VerifierKey, cosigned_message};
use crate::note::SignatureLine;

/// Why signing failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SignError {
    /// The checkpoint's origin differs from the key's name.
    #[error("the checkpoint and the key belong to different logs")]
    Origin,
    /// The timestamp exceeds 2^63 − 1 s.
    #[error("the timestamp is out of range")]
    Time,
}

/// A log's signing key (type 0x01), named after the log's origin. The secret is zeroised on drop and never
/// printed.
pub struct LogKey {
    secret: SigningKey,
    public: VerifierKey,
}

impl LogKey {
    /// Derives the key from a 32-byte seed (RFC 8032 §5.1.5), which must come from a secure random generator.
    pub fn from_seed(origin: KeyName, seed: &[u8; SECRET_KEY_LENGTH]) -> Result<Self, KeyError> {
        let secret = SigningKey::from_bytes(seed);
        let public = VerifierKey::new(origin, SignatureType::Ed25519, secret.verifying_key().as_bytes())?;
        Ok(Self { secret, public })
    }

    /// The key that verifies its signatures.
    pub fn verifier(&self) -> &VerifierKey {
        &self.public
    }

    /// Signs a checkpoint of the log that the key is named after. The caller must ensure that it is
    /// consistent with every checkpoint signed before.
    pub fn sign(&self, checkpoint: &Checkpoint) -> Result<SignatureLine, SignError> {
        if checkpoint.origin() != self.public.name().as_str() {
            return Err(SignError::Origin);
        }
        Ok(self.sign_text(&checkpoint.to_string()))
    }

    fn sign_text(&self, text: &str) -> SignatureLine {
        let signature = self.secret.sign(text.as_bytes());
        line_of(&self.public, signature.to_bytes().to_vec())
    }
}

impl fmt::Debug for LogKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "LogKey({})", self.public)
    }
}

/// A node's or witness's cosignature key (type 0x04). The secret is zeroised on drop and never printed.
pub struct Cosigner {
    secret: SigningKey,
    public: VerifierKey,
}

impl Cosigner {
    /// Derives the key from a 32-byte seed (RFC 8032 §5.1.5). The seed must come from a secure random
    /// generator and must not be shared with another cosigner, because the signed message does not name the
    /// cosigner.
    pub fn from_seed(name: KeyName, seed: &[u8; SECRET_KEY_LENGTH]) -> Result<Self, KeyError> {
        let secret = SigningKey::from_bytes(seed);
        let public = VerifierKey::new(
            name,
            SignatureType::Cosignature,
            secret.verifying_key().as_bytes(),
        )?;
        Ok(Self { secret, public })
    }

    /// The key that verifies its cosignatures.
    pub fn verifier(&self) -> &VerifierKey {
        &self.public
    }

    /// Signs the statement that at `time_s` (seconds since the Unix epoch) this was the largest consistent
    /// tree of its log that this cosigner had seen. The caller must ensure that this is true.
    pub fn cosign(&self, checkpoint: &Checkpoint, time_s: u64) -> Result<SignatureLine, SignError> {
        if time_s > SIZE_MAX {
            return Err(SignError::Time);
        }
        let message = cosigned_message(&checkpoint.to_string(), time_s);
        let mut signature = time_s.to_be_bytes().to_vec();
        signature.extend(self.secret.sign(message.as_bytes()).to_bytes());
        Ok(line_of(&self.public, signature))
    }
}

impl fmt::Debug for Cosigner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Cosigner({})", self.public)
    }
}

fn line_of(key: &VerifierKey, signature: Vec<u8>) -> SignatureLine {
    SignatureLine::new(key.name().clone(), key.id(), signature)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::encoding::decode_base64;
    use crate::note::Note;

    /// Uses the key pair and the note from Go's golang.org/x/mod/sumdb/note.
    #[test]
    fn signature_matches_the_go_implementation() {
        let secret = decode_base64("AYEKFALVFGyNhPJEMzD1QIDr+Y7hfZx09iUvxdXHKDFz").unwrap();
        let seed = secret[1..].try_into().unwrap();
        let key = LogKey::from_seed(KeyName::new("PeterNeumann").unwrap(), seed).unwrap();
        assert_eq!(
            key.verifier().to_string(),
            "PeterNeumann+c74f20a3+ARpc2QcUPDhMQegwxbzhKqiBfsVkmqq/LDE4izWy10TW"
        );
        let text = "If you think cryptography is the answer to your problem,\n\
                    then you don't know what your problem is.\n";
        let note = Note::new(text.to_owned(), vec![key.sign_text(text)]).unwrap();
        let signature =
            "x08go/ZJkuBS9UG/SffcvIAQxVBtiFupLLr8pAcElZInNIuGUgYN1FFYC2pZSNXgKvqfqdngotpRZb6KE6RyyBwJnAM=";
        assert_eq!(
            note.to_string(),
            format!("{text}\n\u{2014} PeterNeumann {signature}\n")
        );
        assert_eq!(note.verify(&[key.verifier().clone()]).unwrap().len(), 1);
    }

    #[test]
    fn secrets_are_not_printed() {
        let name = || KeyName::new("n").unwrap();
        let printed = [
            format!("{:?}", LogKey::from_seed(name(), &[7; 32]).unwrap()),
            format!("{:?}", Cosigner::from_seed(name(), &[7; 32]).unwrap()),
        ];
        for text in printed {
            assert!(text.contains("(n+") && !text.contains("7, 7"), "{text}");
        }
    }
}
