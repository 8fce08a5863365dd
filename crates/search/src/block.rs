//! A filter of the terms in some encrypted rows, with the keys of those rows.

use std::collections::BTreeSet;

use eunoe_crypto::SearchKey;
use eunoe_types::Kid;
use zeroize::{Zeroize, Zeroizing};

use crate::filter::Shape;
use crate::{Condition, address, terms};

/// The bits of a fingerprint in a conversation. One filter in 2,048 seems to have a term that it lacks.
const WORD_PRECISION: usize = 11;
/// The same for the values of attributes, which are few.
const VALUE_PRECISION: usize = 30;
/// The most that folding lengthens a text: 18 letters for the three bytes of U+FDFA.
const FOLDING_GROWTH_MAX: usize = 12;

/// Stands for a key in a block. If two keys have the same, the erasure of one only causes a needless rebuild.
pub(crate) fn short(kid: &Kid) -> u32 {
    let [.., a, b, c, d] = kid.0;
    u32::from_le_bytes([a, b, c, d])
}

fn hash(key: &SearchKey, term: &[u8]) -> u64 {
    let [a, b, c, d, e, f, g, h, ..] = key.hash(term);
    u64::from_le_bytes([a, b, c, d, e, f, g, h])
}

/// A word with the number of keys and, in its lowest byte, the filter's precision; the keys; and then the filter. A block
/// without a filter is a candidate for everything. The default is a block that is yet to be built.
#[derive(Default)]
pub struct Block(Box<[u32]>);

impl Drop for Block {
    fn drop(&mut self) {
        self.0.zeroize();
    }
}

impl Block {
    pub(crate) fn is_pending(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether one of its keys was fenced when it was built.
    pub(crate) fn is_unreadable(&self) -> bool {
        !self.is_pending() && self.parts().1.is_empty()
    }

    pub(crate) fn keys(&self) -> &[u32] {
        self.parts().0
    }

    /// The memory that it takes, with the allocator's rounding.
    pub(crate) fn bytes(&self) -> usize {
        size_of_val(&*self.0).next_multiple_of(16)
    }

    /// Reads a word from each of its first cache lines.
    pub(crate) fn touch(&self) -> u32 {
        let words = self.0.iter().step_by(16).take(4).chain(self.0.last());
        words.fold(0, |all, word| all ^ word)
    }

    fn parts(&self) -> (&[u32], &[u32]) {
        let split = self.0.split_first();
        split.map_or((&[], &[]), |(first, rest)| rest.split_at(*first as usize >> 8))
    }

    /// Whether its filter has the terms. `None` if it has no filter.
    pub(crate) fn has(&self, owner: &Kid, probe: &Probe) -> Option<bool> {
        let filter = Some(self.parts().1).filter(|it| !it.is_empty())?;
        let shape = Shape {
            precision: usize::from(self.0[0] as u8),
            words: filter.len(),
        };
        let has = |hash: &u64| shape.contains(filter, *hash, short(owner).into());
        let mut clauses = probe.0.iter();
        Some(clauses.all(|clause| clause.iter().any(|hashes| hashes.iter().all(has))))
    }

    pub(crate) fn may_match(&self, owner: &Kid, probe: &Probe) -> bool {
        self.has(owner, probe).unwrap_or(true)
    }
}

/// A [`Condition`] with hashes in place of its terms.
pub struct Probe(Vec<Vec<Vec<u64>>>);

impl Probe {
    pub(crate) fn new(key: &SearchKey, condition: &Condition) -> Self {
        let hashes = |terms: &BTreeSet<Vec<u8>>| terms.iter().map(|term| hash(key, term)).collect();
        Self(Vec::from_iter(
            condition.0.iter().map(|it| it.iter().map(hashes).collect()),
        ))
    }
}

/// Hashes that leave no copy behind when their buffer grows.
struct Hashes<'a> {
    key: &'a SearchKey,
    all: Zeroizing<Vec<u64>>,
}

impl Hashes<'_> {
    fn add(&mut self, term: &[u8]) {
        if self.all.len() == self.all.capacity() {
            let mut larger = Zeroizing::new(Vec::with_capacity((2 * self.all.len()).max(128)));
            larger.extend_from_slice(&self.all);
            self.all = larger;
        }
        self.all.push(hash(self.key, term));
    }
}

/// Collects what a block is built from.
pub struct Contents<'a> {
    hashes: Hashes<'a>,
    precision: usize,
    keys: BTreeSet<Kid>,
    folded: Zeroizing<String>,
}

impl<'a> Contents<'a> {
    pub(crate) fn new(key: &'a SearchKey) -> Self {
        Self {
            hashes: Hashes {
                key,
                all: Zeroizing::default(),
            },
            precision: WORD_PRECISION,
            keys: BTreeSet::new(),
            folded: Zeroizing::default(),
        }
    }

    /// Adds the keys of a row, whether or not it could be decrypted.
    pub fn add_keys(&mut self, keys: impl IntoIterator<Item = Kid>) {
        self.keys.extend(keys);
    }

    /// Adds the words and numbers of a text.
    pub fn add_words(&mut self, text: &str) {
        let needed = 2 + text.len() * if text.is_ascii() { 3 } else { FOLDING_GROWTH_MAX };
        if self.folded.capacity() < needed {
            // Growing would leave a copy of the text behind.
            self.folded = Zeroizing::new(String::with_capacity(needed.next_power_of_two()));
        }
        terms::of_words(text, &mut self.folded, |term| self.hashes.add(term));
    }

    /// Adds the e-mail addresses and phone numbers in a text.
    pub fn add_addresses(&mut self, text: &str) {
        address::terms_in(text, |term| self.hashes.add(term));
    }

    /// Adds the value of an attribute.
    pub fn add_value(&mut self, value: &str) {
        self.precision = VALUE_PRECISION;
        address::terms_of(value, |term| self.hashes.add(term));
    }

    /// The number of terms that were added.
    pub fn terms(&self) -> usize {
        self.hashes.all.len()
    }

    /// Builds a block of a conversation or a person. If one of the keys is fenced, it gets no filter, because a
    /// cancellation would make more terms readable.
    pub fn into_block(mut self, tenant: Kid, owner: Kid, is_fenced: impl Fn(&Kid) -> bool) -> Block {
        let hashes = &mut *self.hashes.all;
        hashes.sort_unstable();
        hashes.dedup();
        let shape = Shape::of(hashes.len(), self.precision);
        let words = if self.keys.iter().any(is_fenced) {
            0
        } else {
            shape.words
        };
        // The table knows these two.
        self.keys.retain(|kid| ![tenant, owner].contains(kid));
        let mut block = vec![0; 1 + self.keys.len() + words].into_boxed_slice();
        let (keys, filter) = block.split_at_mut(1 + self.keys.len());
        let header = [(self.keys.len() << 8 | self.precision) as u32]
            .into_iter()
            .chain(self.keys.iter().map(short));
        keys.iter_mut()
            .zip(header)
            .for_each(|(word, value)| *word = value);
        if words > 0 {
            shape.fill(filter, hashes, short(&owner).into());
        }
        Block(block)
    }
}

#[cfg(test)]
mod tests {
    use eunoe_crypto::{KeyArena, Locking, OsEntropy};
    use eunoe_types::words::Words;

    use super::*;

    fn key() -> SearchKey {
        SearchKey::generate(&KeyArena::new(Locking::BestEffort, 1).unwrap(), &mut OsEntropy).unwrap()
    }

    fn probe(key: &SearchKey, query: &str) -> Probe {
        Probe::new(key, &Condition::of_words(&Words::parse(query).unwrap()).unwrap())
    }

    fn word(number: u32) -> String {
        String::from_iter(number.to_string().bytes().map(|digit| char::from(digit + 49))) + "word"
    }

    #[test]
    fn filters_with_the_same_words_have_them_all_and_rarely_seem_to_have_another() {
        let key = key();
        let text = Vec::from_iter((0..60).map(word)).join(" ");
        let blocks = Vec::from_iter((0..2_000u128).map(|number| {
            let owner = Kid(number.to_be_bytes());
            let mut contents = Contents::new(&key);
            contents.add_words(&text);
            (owner, contents.into_block(Kid([9; 16]), owner, |_| false))
        }));
        let matches = |number| {
            let probe = probe(&key, &word(number));
            blocks
                .iter()
                .filter(|(owner, block)| block.may_match(owner, &probe))
                .count()
        };
        assert!((0..60).all(|number| matches(number) == blocks.len()));
        let wrong = Vec::from_iter((100..300).map(matches));
        // About 190 in all, and at most about 5 for one word.
        assert!(
            wrong.iter().sum::<usize>() < 300 && wrong.iter().all(|count| *count < 20),
            "{wrong:?}"
        );
        assert_eq!(blocks[0].1.bytes(), 112);
    }

    #[test]
    fn a_block_with_a_fenced_key_has_no_hash_and_is_a_candidate_for_everything() {
        let key = key();
        let [tenant, owner, author] = [1, 2, 3].map(|byte| Kid([byte; 16]));
        let mut contents = Contents::new(&key);
        contents.add_keys([tenant, owner, author]);
        contents.add_words("refund");
        let block = contents.into_block(tenant, owner, |kid| *kid == author);
        assert_eq!(*block.0, [1 << 8 | 11, short(&author)]);
        assert!(block.is_unreadable() && block.may_match(&owner, &probe(&key, "parcel")));
    }

    #[test]
    fn no_text_outgrows_the_buffer_for_its_folded_form() {
        let mut text = String::new();
        let mut folded = String::new();
        for c in '\0'..=char::MAX {
            text.clear();
            folded.clear();
            text.extend([c, 'a', c]);
            eunoe_types::words::fold(&text, &mut folded);
            let growth = if c.is_ascii() { 3 } else { FOLDING_GROWTH_MAX };
            assert!(folded.len() <= 2 + text.len() * growth, "{c:?}");
        }
    }
}
