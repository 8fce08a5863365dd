//! A set of hashes that is built once, in Elias-Fano coding: two bits more than a fingerprint for each. A Bloom filter
//! with as few errors would be a fifth larger.
//!
//! A hash selects a bucket and a fingerprint. The first bits have a 1 for each fingerprint of a bucket and then a 0, for
//! all buckets in order. The fingerprints follow.

/// An odd multiplier that mixes the bits of a hash.
const MIX: u64 = 0x9e37_79b9_7f4a_7c15;

/// The size of a filter.
#[derive(Clone, Copy)]
pub(crate) struct Shape {
    /// The bits of a fingerprint, at most 32. One in two to this power of the other hashes seems to be in the set.
    pub(crate) precision: usize,
    /// Words of 32 bits.
    pub(crate) words: usize,
}

fn is_set(filter: &[u32], bit: usize) -> bool {
    filter[bit / 32] & (1 << (bit % 32)) != 0
}

impl Shape {
    /// Returns the smallest one for this many hashes.
    pub(crate) fn of(hashes: usize, precision: usize) -> Self {
        let words = (hashes.max(1) * (precision + 2)).div_ceil(32);
        Self { precision, words }
    }

    /// There are as many as hashes fit in.
    fn buckets(self) -> usize {
        32 * self.words / (self.precision + 2)
    }

    /// Returns the bucket in the upper half and the fingerprint in the lower. They depend on `salt`, or else a hash that a
    /// frequent word hides in one filter would be hidden in all filters of that size.
    fn place(self, hash: u64, salt: u64) -> u64 {
        let mixed = (hash ^ salt.wrapping_mul(MIX)).wrapping_mul(MIX);
        let mixed = (mixed ^ (mixed >> 32)).wrapping_mul(MIX);
        let bucket = ((mixed >> 32) * self.buckets() as u64) >> 32;
        bucket << 32 | (mixed & u64::from(u32::MAX)) >> (32 - self.precision)
    }

    /// Returns the word and the bit at which a fingerprint starts.
    fn start(self, number: usize) -> (usize, usize) {
        let bit = 2 * self.buckets() + number * self.precision;
        (bit / 32, bit % 32)
    }

    /// Fills a filter of zeros. It overwrites the hashes.
    pub(crate) fn fill(self, filter: &mut [u32], hashes: &mut [u64], salt: u64) {
        hashes.iter_mut().for_each(|hash| *hash = self.place(*hash, salt));
        hashes.sort_unstable();
        for (number, place) in hashes.iter().enumerate() {
            let one = (place >> 32) as usize + number;
            filter[one / 32] |= 1 << (one % 32);
            let (word, bit) = self.start(number);
            let shifted = (place & u64::from(u32::MAX)) << bit;
            let halves = [shifted as u32, (shifted >> 32) as u32];
            filter[word..]
                .iter_mut()
                .zip(halves)
                .for_each(|(word, half)| *word |= half);
        }
    }

    /// Whether a filter seems to have a hash.
    pub(crate) fn contains(self, filter: &[u32], hash: u64, salt: u64) -> bool {
        let place = self.place(hash, salt);
        let bucket = (place >> 32) as usize;
        let wanted = place & u64::from(u32::MAX);
        // The bucket starts after as many zeros as there are buckets before it.
        let mut word = 0;
        let mut left = bucket;
        while left > filter[word].count_zeros() as usize {
            (word, left) = (word + 1, left - filter[word].count_zeros() as usize);
        }
        let last_zero = (1..left).fold(!filter[word], |zeros, _| zeros & (zeros - 1));
        let first = 32 * word
            + if left == 0 {
                0
            } else {
                last_zero.trailing_zeros() as usize + 1
            };
        (first..).take_while(|bit| is_set(filter, *bit)).any(|one| {
            let (word, bit) = self.start(one - bucket);
            let both =
                u64::from(filter[word]) | u64::from(filter.get(word + 1).copied().unwrap_or_default()) << 32;
            (both >> bit) & ((1 << self.precision) - 1) == wanted
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_filter_has_exactly_the_hashes_with_the_place_of_one_of_its_own(
            own in prop::collection::vec(prop_oneof![any::<u64>(), 0..3u64], 0..300),
            others in prop::collection::vec(any::<u64>(), 200),
            (precision, salt) in (1..=32usize, any::<u64>()),
        ) {
            let shape = Shape::of(own.len(), precision);
            let mut filter = vec![0; shape.words];
            let mut places = own.clone();
            shape.fill(&mut filter, &mut places, salt);
            for hash in own.into_iter().chain(others) {
                prop_assert_eq!(shape.contains(&filter, hash, salt), places.contains(&shape.place(hash, salt)));
            }
        }
    }
}
