//! The pseudonyms of a data subject in audit events. An event never changes, so only the erasure of the person's key
//! can end its link to them.

use crate::SecretKey;
use crate::hash::{derive, keyed};

/// The bytes of a tag's salt.
pub const EVENT_SALT_BYTES: usize = 8;
const MAC_BYTES: usize = 16;

/// Makes and recognises the pseudonyms of one person. It is erased with their key.
#[derive(Debug)]
pub struct EventKey(SecretKey);

impl EventKey {
    /// Derives it from the *first* generation of the person's record key.
    pub fn derive(first_key: &SecretKey) -> Self {
        Self(derive("eunoe v1 audit event key", &[first_key.expose()]))
    }

    /// The person's pseudonym as a caller. It is the same in all events, so that a SIEM can count their refused calls.
    pub fn caller(&self) -> [u8; 32] {
        keyed(&self.0, &[&[1]])
    }

    /// A tag for one event about the person. Each has its own salt: the event of their erasure names that erasure, so a
    /// fixed pseudonym would lead from the erasure's ticket to all their other events.
    pub fn tag(&self, salt: [u8; EVENT_SALT_BYTES]) -> Vec<u8> {
        let mac: [u8; MAC_BYTES] = keyed(&self.0, &[&[2], &salt]);
        [&salt[..], &mac].concat()
    }

    /// Whether this key made a tag.
    pub fn has_made(&self, tag: &[u8]) -> bool {
        tag.first_chunk().is_some_and(|salt| self.tag(*salt) == tag)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_its_own_key_recognises_a_tag_and_no_two_tags_share_bytes() {
        let [own, other] = [1, 2].map(|byte| EventKey::derive(&SecretKey::from_bytes(&[byte; 32])));
        let [first, second] = [3, 4].map(|byte| own.tag([byte; EVENT_SALT_BYTES]));
        assert!(own.has_made(&first) && own.has_made(&second));
        assert!(!other.has_made(&first) && !own.has_made(&first[1..]) && !own.has_made(&[]));
        assert_ne!(first[EVENT_SALT_BYTES..], second[EVENT_SALT_BYTES..]);
        assert_ne!(own.caller(), other.caller());
    }
}
