//! Names the cluster in a position. A move keeps a tenant's ids and numbers, so nothing else tells the source's positions
//! from the target's.

use eunoe_types::{DecodeError, Decoder, Encoder, Realm};

/// Starts a position that has a tag. No other format of a position has this number.
const FORMAT: u8 = 4;
/// The largest prime below 2^32. Realms that people chose by hand differ modulo a prime too.
const MODULUS: u128 = 4_294_967_291;

/// A short form of a realm, because every delivered message has a position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClusterTag(u64);

impl ClusterTag {
    /// In a position from before cluster version 19.
    pub const UNKNOWN: Self = Self(0);

    /// Returns the tag of a realm.
    pub fn of(realm: Realm) -> Self {
        Self((u128::from_be_bytes(realm.0) % MODULUS) as u64 + 1)
    }

    /// Whether both may name one cluster.
    pub fn may_be(self, other: Self) -> bool {
        self == other || self == Self::UNKNOWN || other == Self::UNKNOWN
    }

    /// Writes it in front of a position's own format.
    pub fn write(self, e: &mut Encoder) {
        if self != Self::UNKNOWN {
            e.u8(FORMAT).varint(self.0);
        }
    }

    /// Returns the tag and the format of a position that starts with this byte.
    pub fn read(first_byte: u8, d: &mut Decoder<'_>) -> Result<(Self, u8), DecodeError> {
        match first_byte {
            FORMAT => Ok((Self(d.varint()?), d.u8()?)),
            format => Ok((Self::UNKNOWN, format)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unknown_tag_may_be_any_cluster() {
        let [one, other] = [0x0f, 0x1e].map(|byte| ClusterTag::of(Realm([byte; 16])));
        assert!(one.may_be(one) && one.may_be(ClusterTag::UNKNOWN));
        assert!(!one.may_be(other));
    }
}
