//! The sealed format of messages and conversation rows (docs/design/erasure.md#message-envelope).
//!
//! `version ‖ suite ‖ nonce ‖ commitment ‖ ciphertext ‖ tag`. The nonce is hedged: it is derived from
//! randomness *and* the content, so a source of randomness that repeats itself reveals at most that two
//! contents are equal. The commitment binds the key: no ciphertext opens under two keys.

use aws_lc_rs::aead::{Aad as CipherAad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::constant_time::verify_slices_are_equal;
use zeroize::Zeroize;

use crate::aad::Aad;
use crate::hash::keyed;
use crate::padding::{content_len, pad_into, padded_len};
use crate::{ContentKey, Context, Entropy, OpenError, SealError, SecretBytes};

const VERSION: u8 = 1;
/// BLAKE3 key derivation with ChaCha20-Poly1305 (RFC 8439).
const SUITE: u8 = 1;
const NONCE_BYTES: usize = 24;
const COMMITMENT_BYTES: usize = 32;
const TAG_BYTES: usize = 16;
const HEADER_BYTES: usize = 2 + NONCE_BYTES + COMMITMENT_BYTES;

/// Bytes that an envelope adds to the padded content.
pub const ENVELOPE_OVERHEAD: usize = HEADER_BYTES + TAG_BYTES;

/// Seals `content`, bound to `context`.
pub fn seal(
    key: &ContentKey,
    context: &impl Context,
    content: &[u8],
    entropy: &mut dyn Entropy,
) -> Result<Vec<u8>, SealError> {
    let mut out = Vec::with_capacity(ENVELOPE_OVERHEAD + padded_len(content.len()));
    seal_into(key, context, content, entropy, &mut out)?;
    Ok(out)
}

/// Seals `content`, bound to `context`, and appends the envelope to `out`. On error `out` is unchanged.
///
/// `out` briefly holds the plaintext. Reserve capacity first (`ENVELOPE_OVERHEAD` and the content's length
/// plus an eighth), because a vector that reallocates leaves its old bytes behind.
pub fn seal_into<P: Context>(
    key: &ContentKey,
    context: &P,
    content: &[u8],
    entropy: &mut dyn Entropy,
    out: &mut Vec<u8>,
) -> Result<(), SealError> {
    let mut hedge = [0; 32];
    entropy.fill(&mut hedge)?;
    out.reserve(ENVELOPE_OVERHEAD + padded_len(content.len()));
    let start = out.len();
    out.extend_from_slice(&[0; HEADER_BYTES]);
    pad_into(content, out);

    let aad = context.aad(key, SUITE);
    let aad_hash = *blake3::hash(aad.as_slice()).as_bytes();
    let (header, padded) = out[start..].split_at_mut(HEADER_BYTES);
    let nonce: [u8; NONCE_BYTES] = keyed(key.nonce_key(), &[&hedge, &aad_hash, padded]);
    let message_key = MessageKey::derive(key, P::LABEL, &nonce, &aad_hash);
    write_header(header, &nonce, &message_key.commitment);
    let sealed = message_key.cipher().and_then(|cipher| {
        cipher.seal_in_place_separate_tag(zero_nonce(), CipherAad::from(aad.as_slice()), padded)
    });
    match sealed {
        Ok(tag) => out.extend_from_slice(tag.as_ref()),
        Err(_) => {
            out[start..].zeroize();
            out.truncate(start);
            return Err(SealError::Cipher);
        }
    }
    Ok(())
}

/// Opens an envelope that is bound to `context`.
pub fn open<P: Context>(key: &ContentKey, context: &P, envelope: &[u8]) -> Result<SecretBytes, OpenError> {
    let mut opener = Opener::default();
    let len = opener.open(key, context, envelope)?.len();
    let mut content = opener.0;
    content.truncate(len);
    Ok(content)
}

/// Opens envelopes one after another into the same buffer, which is wiped when it is outgrown or dropped.
#[derive(Default)]
pub struct Opener(SecretBytes);

impl Opener {
    /// Returns the content of an envelope that is bound to `context`.
    pub fn open<P: Context>(
        &mut self,
        key: &ContentKey,
        context: &P,
        envelope: &[u8],
    ) -> Result<&[u8], OpenError> {
        let parts = Parts::parse(envelope)?;
        let aad = context.aad(key, SUITE);
        let aad_hash = *blake3::hash(aad.as_slice()).as_bytes();
        let message_key = MessageKey::derive(key, P::LABEL, parts.nonce, &aad_hash);
        verify_slices_are_equal(&message_key.commitment, parts.commitment)
            .map_err(|_| OpenError::WrongKey)?;
        self.decrypt(&message_key, &aad, &parts)
    }

    fn decrypt(
        &mut self,
        message_key: &MessageKey,
        aad: &Aad,
        parts: &Parts<'_>,
    ) -> Result<&[u8], OpenError> {
        let padded_len = parts.ciphertext.len();
        if self.0.len() < padded_len {
            self.0 = SecretBytes::new(vec![0; padded_len]);
        }
        let padded = &mut self.0.expose_mut()[..padded_len];
        message_key
            .cipher()
            .and_then(|cipher| {
                let aad = CipherAad::from(aad.as_slice());
                cipher.open_separate_gather(zero_nonce(), aad, parts.ciphertext, parts.tag, padded)
            })
            .map_err(|_| OpenError::Forged)?;
        Ok(&padded[..content_len(padded)?])
    }
}

/// The key of one message and the public commitment to it.
struct MessageKey {
    key: [u8; 32],
    commitment: [u8; COMMITMENT_BYTES],
}

impl MessageKey {
    fn derive(key: &ContentKey, label: &[u8; 3], nonce: &[u8; NONCE_BYTES], aad_hash: &[u8; 32]) -> Self {
        let mut expanded: [u8; 64] = keyed(key.key(), &[label, nonce, aad_hash]);
        let mut key = [0; 32];
        let mut commitment = [0; COMMITMENT_BYTES];
        key.copy_from_slice(&expanded[..32]);
        commitment.copy_from_slice(&expanded[32..]);
        expanded.zeroize();
        Self { key, commitment }
    }

    fn cipher(&self) -> Result<LessSafeKey, aws_lc_rs::error::Unspecified> {
        Ok(LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, &self.key)?))
    }
}

impl Drop for MessageKey {
    fn drop(&mut self) {
        self.key.zeroize();
    }
}

/// The cipher's nonce. It is constant, because each message has its own key.
fn zero_nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; 12])
}

fn write_header(header: &mut [u8], nonce: &[u8; NONCE_BYTES], commitment: &[u8; COMMITMENT_BYTES]) {
    header[0] = VERSION;
    header[1] = SUITE;
    header[2..2 + NONCE_BYTES].copy_from_slice(nonce);
    header[2 + NONCE_BYTES..].copy_from_slice(commitment);
}

/// The fields of a parsed envelope.
struct Parts<'a> {
    nonce: &'a [u8; NONCE_BYTES],
    commitment: &'a [u8; COMMITMENT_BYTES],
    ciphertext: &'a [u8],
    tag: &'a [u8; TAG_BYTES],
}

impl<'a> Parts<'a> {
    fn parse(envelope: &'a [u8]) -> Result<Self, OpenError> {
        let (&[version, suite], rest) = envelope.split_first_chunk().ok_or(OpenError::Truncated)?;
        if version != VERSION {
            return Err(OpenError::UnknownVersion(version));
        }
        if suite != SUITE {
            return Err(OpenError::UnknownSuite(suite));
        }
        let (nonce, rest) = rest.split_first_chunk().ok_or(OpenError::Truncated)?;
        let (commitment, rest) = rest.split_first_chunk().ok_or(OpenError::Truncated)?;
        let (ciphertext, tag) = rest.split_last_chunk().ok_or(OpenError::Truncated)?;
        Ok(Self {
            nonce,
            commitment,
            ciphertext,
            tag,
        })
    }
}
