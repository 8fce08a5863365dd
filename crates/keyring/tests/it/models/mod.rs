//! Models of the erasure protocol that use none of its code: every interleaving of an epoch switch, histories
//! with unresponsive holders, shares of absent holders, vault copies and the key-wrapping graph. Each finds no violation
//! with all rules enabled, and finds one as soon as any rule is disabled.

mod absent;
mod epoch;
mod graph;
mod prefix;
mod vault_copies;

/// A seeded random number generator (xorshift64*).
pub(crate) struct Choices(u64);

impl Choices {
    pub(crate) fn new(seed: u64) -> Self {
        Self(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1)
    }

    /// A number below `bound`, which must not be 0.
    pub(crate) fn below(&mut self, bound: usize) -> usize {
        self.0 ^= self.0 >> 12;
        self.0 ^= self.0 << 25;
        self.0 ^= self.0 >> 27;
        let number = self.0.wrapping_mul(0x2545_f491_4f6c_dd1d) >> 33;
        number as usize % bound
    }

    /// Returns true with the given probability, in per cent.
    pub(crate) fn percent(&mut self, probability: usize) -> bool {
        self.below(100) < probability
    }
}
