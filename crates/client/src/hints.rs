//! Leader hints: the last reported leader for each shard. Calling the leader first avoids forwarding. A stale
//! hint costs only one extra hop.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::atomic::{AtomicUsize, Ordering};

/// The first two hex digits of a conversation's id are its shard.
const SHARDS: usize = 256;
/// Extra slots for strings that are not valid conversation ids.
const OTHERS: usize = 64;

/// An optional leader for each shard, stored as an index into the endpoint list.
pub(crate) struct Hints([AtomicUsize; SHARDS + OTHERS]);

/// The slot that holds a conversation's leader hint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Place(usize);

impl Place {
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
                SHARDS + (hasher.finish() % OTHERS as u64) as usize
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
    pub(crate) fn get(&self, place: Place) -> Option<usize> {
        self.0[place.0].load(Ordering::Relaxed).checked_sub(1)
    }

    /// Sets or clears a hint.
    pub(crate) fn set(&self, place: Place, node: Option<usize>) {
        self.0[place.0].store(node.map_or(0, |node| node + 1), Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conversations_of_a_shard_share_a_hint() {
        let hints = Hints::default();
        let place = Place::of("fe000000000000000000000000000000");
        assert_eq!(place, Place(254));
        assert_eq!(hints.get(place), None);
        hints.set(place, Some(0));
        assert_eq!(hints.get(Place::of("FEffffffffffffffffffffffffffffff")), Some(0));
        hints.set(place, None);
        assert_eq!(hints.get(place), None);
        for other in ["", "f", "é", "+1", "xyz"] {
            assert!((SHARDS..SHARDS + OTHERS).contains(&Place::of(other).0), "{other}");
        }
    }
}
