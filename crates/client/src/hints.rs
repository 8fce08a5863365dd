//! Leader hints: the last reported leader for each shard. Calling the leader first avoids forwarding. A stale
//! hint costs only one extra hop.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::atomic::{AtomicUsize, Ordering};

/// The first two hex digits of a conversation's id are its shard.
const SHARDS: usize = 256;
/// Extra slots for strings that are not valid conversation ids.
const FALLBACK_SLOTS: usize = 64;

/// An optional leader for each shard, stored as an index into the endpoint list.
pub(crate) struct Hints([AtomicUsize; SHARDS + FALLBACK_SLOTS]);

/// The slot that holds a conversation's leader hint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct HintKey(usize);

impl HintKey {
    /// Returns the key for a conversation id.
    pub(crate) fn of(conversation_id: &str) -> Self {
        let shard = conversation_id
            .get(..2)
            .filter(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()));
        Self(match shard.map(|digits| usize::from_str_radix(digits, 16)) {
            Some(Ok(shard)) => shard,
            Some(Err(_)) | None => {
                let mut hasher = DefaultHasher::new();
                conversation_id.hash(&mut hasher);
                SHARDS + (hasher.finish() % FALLBACK_SLOTS as u64) as usize
            }
        })
    }
}

impl Default for Hints {
    fn default() -> Self {
        Self(std::array::from_fn(|_| AtomicUsize::new(0)))
    }
}

impl Hints {
    /// Returns the node to try first.
    pub(crate) fn get(&self, hint_key: HintKey) -> Option<usize> {
        self.0[hint_key.0].load(Ordering::Relaxed).checked_sub(1)
    }

    /// Returns a key that has a hint. It stays the same for a process, and differs between processes.
    pub(crate) fn home(&self) -> Option<HintKey> {
        let first = std::process::id() as usize;
        let mut keys = (0..SHARDS).map(|step| HintKey((first + step) % SHARDS));
        keys.find(|key| self.get(*key).is_some())
    }

    /// Sets or clears a hint.
    pub(crate) fn set(&self, hint_key: HintKey, node: Option<usize>) {
        self.0[hint_key.0].store(node.map_or(0, |node| node + 1), Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conversations_of_a_shard_share_a_hint() {
        let hints = Hints::default();
        let hint_key = HintKey::of("fe000000000000000000000000000000");
        assert_eq!(hint_key, HintKey(254));
        assert_eq!(hints.get(hint_key), None);
        hints.set(hint_key, Some(0));
        assert_eq!(
            hints.get(HintKey::of("FEffffffffffffffffffffffffffffff")),
            Some(0)
        );
        hints.set(hint_key, None);
        assert_eq!(hints.get(hint_key), None);
        for other in ["", "f", "é", "+1", "xyz"] {
            assert!(
                (SHARDS..SHARDS + FALLBACK_SLOTS).contains(&HintKey::of(other).0),
                "{other}"
            );
        }
    }
}
