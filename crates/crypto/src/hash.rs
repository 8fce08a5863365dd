//! The three uses of BLAKE3 in this crate: key derivation, authentication and expansion.

use zeroize::Zeroize;

use crate::SecretKey;

impl SecretKey {
    /// Derives a key from secret `material` (BLAKE3 `derive_key`). `context` must be a hard-coded constant.
    pub fn derive(context: &'static str, material: &[u8]) -> Self {
        derive(context, &[material])
    }
}

/// BLAKE3 `derive_key` over the concatenated parts.
pub(crate) fn derive(context: &'static str, parts: &[&[u8]]) -> SecretKey {
    let mut key = SecretKey::from_bytes(&[0; 32]);
    derive_into(context, parts, &mut [key.expose_mut()]);
    key
}

/// Derives two independent keys from one secret.
pub(crate) fn derive_pair(context: &'static str, secret: &SecretKey) -> (SecretKey, SecretKey) {
    let mut first = SecretKey::from_bytes(&[0; 32]);
    let mut second = SecretKey::from_bytes(&[0; 32]);
    derive_into(
        context,
        &[secret.expose()],
        &mut [first.expose_mut(), second.expose_mut()],
    );
    (first, second)
}

fn derive_into(context: &'static str, parts: &[&[u8]], outputs: &mut [&mut [u8; 32]]) {
    let mut hasher = blake3::Hasher::new_derive_key(context);
    for part in parts {
        hasher.update(part);
    }
    let mut reader = hasher.finalize_xof();
    for output in outputs {
        reader.fill(*output);
    }
    reader.zeroize();
    hasher.zeroize();
}

/// Keyed BLAKE3 over the concatenated parts, with `N` bytes of output.
pub(crate) fn keyed<const N: usize>(key: &SecretKey, parts: &[&[u8]]) -> [u8; N] {
    let mut hasher = blake3::Hasher::new_keyed(key.expose());
    for part in parts {
        hasher.update(part);
    }
    let mut output = [0; N];
    hasher.finalize_xof().fill(&mut output);
    output
}
