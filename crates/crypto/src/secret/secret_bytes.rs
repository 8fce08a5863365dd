//! Secret content of any length.

use std::fmt;

use subtle::ConstantTimeEq;
use zeroize::optimization_barrier;

/// Bytes that are wiped when dropped.
///
/// The buffer cannot grow, because a vector that reallocates leaves its old bytes behind.
#[derive(Default)]
pub struct SecretBytes(Vec<u8>);

impl SecretBytes {
    /// Takes ownership of `bytes`. The buffer, including spare capacity, is wiped on drop.
    pub fn new(bytes: Vec<u8>) -> Self {
        Self(bytes)
    }

    /// The bytes.
    pub fn expose(&self) -> &[u8] {
        &self.0
    }

    pub(crate) fn expose_mut(&mut self) -> &mut [u8] {
        &mut self.0
    }

    /// The length in bytes.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether the length is zero.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Compares for equality, in constant time for a given length.
    pub fn matches(&self, other: &Self) -> bool {
        self.0.ct_eq(&other.0).into()
    }

    /// Keeps only the first `len` bytes. The rest is wiped on drop.
    pub(crate) fn truncate(&mut self, len: usize) {
        self.0.truncate(len);
    }
}

impl From<&[u8]> for SecretBytes {
    fn from(bytes: &[u8]) -> Self {
        Self(bytes.to_vec())
    }
}

impl fmt::Debug for SecretBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SecretBytes(…)")
    }
}

impl Drop for SecretBytes {
    fn drop(&mut self) {
        wipe(&mut self.0);
    }
}

/// Zeroes the whole buffer in bulk, instead of byte by byte as `zeroize` does.
fn wipe(bytes: &mut Vec<u8>) {
    bytes.fill(0);
    // Also zero the spare capacity. This does not reallocate.
    bytes.resize(bytes.capacity(), 0);
    // The zeros are never read, so the compiler would remove the writes without this barrier.
    optimization_barrier(bytes.as_slice());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_buffer_is_wiped_in_place() {
        let mut secret = SecretBytes::new(vec![0xd7; 100]);
        secret.truncate(9);
        let address = secret.0.as_ptr();
        let capacity = secret.0.capacity();
        wipe(&mut secret.0);
        assert_eq!((secret.0.as_ptr(), secret.0.len()), (address, capacity));
        assert!(capacity >= 100 && secret.0.iter().all(|byte| *byte == 0));
    }
}
