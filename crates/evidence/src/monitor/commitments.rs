//! A set of commitments, for detecting a key that reappears under another name.

use std::collections::BTreeSet;

/// The prefixes of commitments, which are effectively random. A log that forced a prefix collision would only
/// raise an alarm against itself.
#[derive(Default)]
pub(super) struct Commitments(BTreeSet<[u8; 8]>);

fn short(commitment: &[u8; 32]) -> [u8; 8] {
    let [a, b, c, d, e, f, g, h, ..] = *commitment;
    [a, b, c, d, e, f, g, h]
}

impl Commitments {
    /// Adds a commitment and returns whether it is new.
    pub(super) fn add(&mut self, commitment: &[u8; 32]) -> bool {
        self.0.insert(short(commitment))
    }

    pub(super) fn has(&self, commitment: &[u8; 32]) -> bool {
        self.0.contains(&short(commitment))
    }

    pub(super) fn count(&self) -> usize {
        self.0.len()
    }
}
