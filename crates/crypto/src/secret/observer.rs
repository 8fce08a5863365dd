//! Shows every key to a function of a test program. Built only with the feature `key-observer`, which no release
//! enables.

use std::sync::OnceLock;

use super::SecretKey;

static OBSERVER: OnceLock<fn(&[u8; SecretKey::BYTES])> = OnceLock::new();

/// From now on, calls `observer` with every key that is locked or dropped. Only the first call has an effect.
pub fn observe_keys(observer: fn(&[u8; SecretKey::BYTES])) {
    OBSERVER.get_or_init(|| observer);
}

pub(super) fn show(key: &[u8; SecretKey::BYTES]) {
    if let Some(observer) = OBSERVER.get() {
        observer(key);
    }
}
