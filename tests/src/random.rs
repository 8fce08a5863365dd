//! Reproducible random choices, all determined by one seed.

/// A small generator (xorshift64*), good enough to choose nodes to kill and to generate test text.
#[derive(Clone, Debug)]
pub struct Random(u64);

impl Random {
    /// Uses the seed in the environment variable `EUNOE_SEED`, or a random one. Prints the seed, so that a
    /// failure can be reproduced.
    ///
    /// # Panics
    ///
    /// If the variable is not a number or the system's random source fails.
    pub fn new() -> Self {
        let seed = match std::env::var("EUNOE_SEED") {
            Ok(seed) => seed.parse().expect("EUNOE_SEED is a number"),
            Err(_) => getrandom::u64().expect("get a random seed from the system"),
        };
        eprintln!("EUNOE_SEED={seed}");
        Self::from_seed(seed)
    }

    /// Uses the given seed.
    pub fn from_seed(seed: u64) -> Self {
        Self(seed | 1)
    }

    /// The next number.
    pub fn number(&mut self) -> u64 {
        self.0 ^= self.0 >> 12;
        self.0 ^= self.0 << 25;
        self.0 ^= self.0 >> 27;
        self.0.wrapping_mul(0x2545_F491_4F6C_DD1D)
    }

    /// A number below `bound`, which must not be 0.
    pub fn below(&mut self, bound: u64) -> u64 {
        (self.number() >> 11) % bound
    }

    /// One of `items`, which must not be empty.
    pub fn pick<'a, T>(&mut self, items: &'a [T]) -> &'a T {
        let bound = u64::try_from(items.len()).expect("the length fits in u64");
        let index = usize::try_from(self.below(bound)).expect("the index fits in usize");
        &items[index]
    }

    /// `length` lower-case letters.
    pub fn letters(&mut self, length: usize) -> String {
        let alphabet: Vec<char> = ('a'..='z').collect();
        (0..length).map(|_| *self.pick(&alphabet)).collect()
    }
}

impl Default for Random {
    fn default() -> Self {
        Self::new()
    }
}
