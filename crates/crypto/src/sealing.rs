//! XChaCha20-Poly1305 with random nonces, for the few values that are sealed under a dedicated key.

use aws_lc_rs::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::error::Unspecified;
use chacha20::{R20, hchacha};
use zeroize::{Zeroize as _, Zeroizing};

use crate::secret::wiped_after;
use crate::{Entropy, OpenError, SealError, SecretBytes, SecretKey};

/// The suite byte of everything sealed here: XChaCha20-Poly1305 with a random 24-byte nonce.
pub(crate) const SUITE: u8 = 2;
const NONCE_BYTES: usize = 24;
const TAG_BYTES: usize = 16;

/// A key that seals whole values: tree pages, rows or a vault's secret.
#[derive(Debug)]
pub struct SealingKey(SecretKey);

impl SealingKey {
    /// Wraps `key`, which should not be used for any other purpose.
    pub fn new(key: SecretKey) -> Self {
        Self(key)
    }

    /// Returns `nonce ‖ ciphertext ‖ tag`. Opening requires the same `aad`.
    pub fn seal(&self, aad: &[u8], content: &[u8], entropy: &mut dyn Entropy) -> Result<Vec<u8>, SealError> {
        let mut nonce = [0; NONCE_BYTES];
        entropy.fill(&mut nonce)?;
        // Reserve the full size, because a vector that reallocates would leave the plaintext behind.
        let mut sealed = Vec::with_capacity(NONCE_BYTES + content.len() + TAG_BYTES);
        sealed.extend_from_slice(&nonce);
        sealed.extend_from_slice(content);
        let tag = wiped_after(|| {
            let (cipher, rest) = self.cipher(&nonce)?;
            cipher.seal_in_place_separate_tag(rest, Aad::from(aad), &mut sealed[NONCE_BYTES..])
        });
        match tag {
            Ok(tag) => sealed.extend_from_slice(tag.as_ref()),
            Err(Unspecified) => {
                sealed.zeroize();
                return Err(SealError::Cipher);
            }
        }
        Ok(sealed)
    }

    /// Opens the output of [`seal`](Self::seal).
    pub fn open(&self, aad: &[u8], sealed: &[u8]) -> Result<SecretBytes, OpenError> {
        let (nonce, ciphertext) = sealed
            .split_first_chunk::<NONCE_BYTES>()
            .ok_or(OpenError::Truncated)?;
        let length = ciphertext
            .len()
            .checked_sub(TAG_BYTES)
            .ok_or(OpenError::Truncated)?;
        let (ciphertext, tag) = ciphertext.split_at(length);
        let mut content = Zeroizing::new(vec![0; length]);
        // The cipher copies the key and plaintext blocks onto the stack.
        wiped_after(|| {
            let (cipher, rest) = self.cipher(nonce)?;
            cipher.open_separate_gather(rest, Aad::from(aad), ciphertext, tag, &mut content)
        })
        .map_err(|Unspecified| OpenError::Forged)?;
        Ok(SecretBytes::new(std::mem::take(&mut *content)))
    }

    /// The cipher for one nonce. The nonce's first 16 bytes derive a sub-key, and its last 8 are the nonce
    /// under that key (draft-irtf-cfrg-xchacha, section 2).
    fn cipher(&self, nonce: &[u8; NONCE_BYTES]) -> Result<(LessSafeKey, Nonce), Unspecified> {
        let (first, last) = nonce.split_at(16);
        let first = first.try_into().map_err(|_| Unspecified)?;
        let key = hchacha::<R20>(self.0.expose().into(), first);
        let mut rest = [0; 12];
        rest[4..].copy_from_slice(last);
        let cipher = LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, &key)?);
        Ok((cipher, Nonce::assume_unique_for_key(rest)))
    }
}
