//! Transfers a secret by sealing it to a single-use key, inside whatever transport carries it.
//!
//! A connection keeps its payload confidential, but leaves copies in unwiped buffers on both sides. With this
//! extra layer, those copies are useless once the two ephemeral keys are dropped. These keys only ever exist
//! in memory that is wiped.

use aws_lc_rs::agreement::{EphemeralPrivateKey, UnparsedPublicKey, X25519, agree_ephemeral};
use aws_lc_rs::rand::SystemRandom;

use crate::{EntropyError, OpenError, OsEntropy, SealError, SealingKey, SecretBytes};

const CONTEXT: &str = "eunoe v1 hand-over";
const AAD: &[u8] = b"eunoe/hand-over/v1";
const PUBLIC_BYTES: usize = 32;

/// The recipient's ephemeral key. Opening one secret consumes it.
pub struct HandOver {
    private: EphemeralPrivateKey,
    public: [u8; PUBLIC_BYTES],
}

impl HandOver {
    /// Generates a key for receiving one secret.
    pub fn generate() -> Result<Self, EntropyError> {
        let private =
            EphemeralPrivateKey::generate(&X25519, &SystemRandom::new()).map_err(|_| EntropyError)?;
        let public = private.compute_public_key().map_err(|_| EntropyError)?;
        let public = public.as_ref().try_into().map_err(|_| EntropyError)?;
        Ok(Self { private, public })
    }

    /// The public key that the sender seals the secret to.
    pub fn public(&self) -> [u8; PUBLIC_BYTES] {
        self.public
    }

    /// Opens a secret that was sealed to this key.
    pub fn open(self, sealed: &[u8]) -> Result<SecretBytes, OpenError> {
        let (other, sealed) = sealed
            .split_first_chunk::<PUBLIC_BYTES>()
            .ok_or(OpenError::Truncated)?;
        shared_key(self.private, *other, other, &self.public)
            .ok_or(OpenError::WrongKey)?
            .open(AAD, sealed)
    }

    /// Seals a secret to the recipient's public key.
    pub fn seal_to(public: &[u8; PUBLIC_BYTES], secret: &SecretBytes) -> Result<Vec<u8>, SealError> {
        let own = Self::generate()?;
        let key = shared_key(own.private, *public, &own.public, public).ok_or(SealError::Cipher)?;
        let sealed = key.seal(AAD, secret.expose(), &mut OsEntropy)?;
        Ok([&own.public[..], &sealed].concat())
    }
}

impl std::fmt::Debug for HandOver {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("HandOver(…)")
    }
}

/// Derives the shared key. Only the two parties can compute it, and it is bound to both public keys.
fn shared_key(
    private: EphemeralPrivateKey,
    other: [u8; PUBLIC_BYTES],
    from: &[u8; PUBLIC_BYTES],
    to: &[u8; PUBLIC_BYTES],
) -> Option<SealingKey> {
    let other = UnparsedPublicKey::new(&X25519, other);
    agree_ephemeral(private, other, (), |shared| {
        let key = crate::hash::derive(CONTEXT, &[shared, from, to]);
        Ok(SealingKey::new(key))
    })
    .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_recipient_can_open_the_secret() {
        let secret = SecretBytes::new(vec![7; 69]);
        let one = HandOver::generate().expect("a key");
        let other = HandOver::generate().expect("a key");
        let sealed = HandOver::seal_to(&one.public(), &secret).expect("seals");
        assert!(!sealed.windows(32).any(|part| part == [7; 32]));
        assert_eq!(other.open(&sealed).err(), Some(OpenError::Forged));
        assert!(one.open(&sealed).expect("opens").matches(&secret));
        let again = HandOver::generate().expect("a key");
        let sealed = HandOver::seal_to(&again.public(), &secret).expect("seals");
        assert_eq!(again.open(&sealed[..31]).err(), Some(OpenError::Truncated));
    }

    #[test]
    fn bit_flips_and_a_low_order_key_are_rejected() {
        let secret = SecretBytes::new(vec![7; 40]);
        let length = 32 + 24 + 40 + 16;
        for at in 0..length {
            let one = HandOver::generate().expect("a key");
            let mut sealed = HandOver::seal_to(&one.public(), &secret).expect("seals");
            assert_eq!(sealed.len(), length);
            // X25519 ignores the top bit of a public key, but the key derivation includes it.
            sealed[at] ^= 0x80;
            assert!(one.open(&sealed).is_err(), "byte {at}");
        }
        assert_eq!(
            HandOver::seal_to(&[0; 32], &secret).err(),
            Some(SealError::Cipher)
        );
    }
}
