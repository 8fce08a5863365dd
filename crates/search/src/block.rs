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

/// The most filters that a block gets for later messages. Each adds false positives.
const ADDITIONS_MAX: u8 = 3;

/// Stands for a key in a block. If two keys have the same, the erasure of one only causes a needless rebuild.
pub(crate) fn short(kid: &Kid) -> u32 {
    let [.., a, b, c, d] = kid.0;
    u32::from_le_bytes([a, b, c, d])
}

fn hash(key: &SearchKey, term: &[u8]) -> u64 {
    let [a, b, c, d, e, f, g, h, ..] = key.hash(term);
    u64::from_le_bytes([a, b, c, d, e, f, g, h])
}

/// The first two words of a block.
#[derive(Clone, Copy, Default)]
struct Header {
    keys: u32,
    /// The bits of a fingerprint.
    precision: u8,
    /// The number of the block's messages that its filters cover.
    messages: u8,
    /// The number of filters after the first.
    additions: u8,
    /// Whether there are later messages, which need another filter.
    is_behind: bool,
}

impl Header {
    const WORDS: usize = 2;

    fn words(self) -> [u32; Self::WORDS] {
        let bytes = [
            self.precision,
            self.messages,
            self.additions,
            self.is_behind.into(),
        ];
        [self.keys, u32::from_le_bytes(bytes)]
    }

    fn from_words([keys, rest]: [u32; Self::WORDS]) -> Self {
        let [precision, messages, additions, is_behind] = rest.to_le_bytes();
        Self {
            keys,
            precision,
            messages,
            additions,
            is_behind: is_behind != 0,
        }
    }
}

/// A [`Header`], the keys, and the filters. Each filter but the first is followed by its length. A block without a filter
/// is a candidate for everything. The default is a block that is yet to be built.
#[derive(Default)]
pub struct Block(Box<[u32]>);

impl Drop for Block {
    fn drop(&mut self) {
        self.0.zeroize();
    }
}

impl Block {
    fn assemble(header: Header, keys: &[u32], filters: &[&[u32]]) -> Self {
        let header = Header {
            keys: keys.len() as u32,
            ..header
        };
        // `concat` allocates once, so it leaves no copy behind.
        let words = [&[&header.words()[..], keys][..], filters].concat().concat();
        Self(words.into_boxed_slice())
    }

    fn header(&self) -> Header {
        let words = self.0.first_chunk().copied();
        words.map(Header::from_words).unwrap_or_default()
    }

    /// Whether it is yet to be built, or lacks a filter for later messages.
    pub(crate) fn is_pending(&self) -> bool {
        self.0.is_empty() || self.header().is_behind
    }

    /// Whether one of its keys was fenced when it was built.
    pub(crate) fn is_unreadable(&self) -> bool {
        !self.0.is_empty() && self.parts().1.is_empty()
    }

    /// The number of its messages that it covers, if it lacks a filter for later ones.
    pub(crate) fn behind_after(&self) -> Option<u8> {
        let header = self.header();
        header.is_behind.then_some(header.messages)
    }

    /// Notes that it has this many messages now, and no other change. Returns false if it must be built again.
    pub(crate) fn grow_to(&mut self, messages: u64) -> bool {
        let mut header = self.header();
        header.is_behind = messages > header.messages.into();
        if self.parts().1.is_empty() || (header.is_behind && header.additions == ADDITIONS_MAX) {
            return false;
        }
        self.0[..Header::WORDS].copy_from_slice(&header.words());
        true
    }

    /// Joins a block that [is behind](Self::behind_after) with one of its later messages.
    pub(crate) fn with_addition(&self, later: &Self) -> Self {
        let mut keys = [self.keys(), later.keys()].concat();
        keys.sort_unstable();
        keys.dedup();
        let filter = later.parts().1;
        if filter.is_empty() {
            return Self::assemble(later.header(), &keys, &[]);
        }
        let header = Header {
            additions: self.header().additions + 1,
            ..later.header()
        };
        Self::assemble(header, &keys, &[self.parts().1, filter, &[filter.len() as u32]])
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

    /// Returns the keys and the filters.
    fn parts(&self) -> (&[u32], &[u32]) {
        let rest = self.0.get(Header::WORDS..).unwrap_or_default();
        rest.split_at(self.header().keys as usize)
    }

    /// Whether one of its filters has the terms. `None` if it has no filter.
    pub(crate) fn has(&self, owner: &Kid, probe: &Probe) -> Option<bool> {
        let header = self.header();
        let is_in = |filter: &[u32]| {
            let shape = Shape {
                precision: header.precision.into(),
                words: filter.len(),
            };
            let has = |hash: &u64| shape.contains(filter, *hash, short(owner).into());
            let mut clauses = probe.0.iter();
            clauses.all(|clause| clause.iter().any(|hashes| hashes.iter().all(has)))
        };
        let mut filters = Some(self.parts().1).filter(|it| !it.is_empty())?;
        for _ in 0..header.additions {
            let (length, rest) = filters.split_last()?;
            let (earlier, last) = rest.split_at(rest.len() - *length as usize);
            if is_in(last) {
                return Some(true);
            }
            filters = earlier;
        }
        Some(is_in(filters))
    }

    pub(crate) fn may_match(&self, owner: &Kid, probe: &Probe) -> bool {
        self.is_pending() || self.has(owner, probe).unwrap_or(true)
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
    messages: u8,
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
            messages: 0,
            keys: BTreeSet::new(),
            folded: Zeroizing::default(),
        }
    }

    /// Adds the keys of a row, whether or not it could be decrypted.
    pub fn add_keys(&mut self, keys: impl IntoIterator<Item = Kid>) {
        self.keys.extend(keys);
    }

    /// Notes how many of the block's messages it covers, together with the filters that it is added to.
    pub fn set_messages(&mut self, messages: u8) {
        self.messages = messages;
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
        let mut filter = Zeroizing::new(Vec::new());
        if !self.keys.iter().any(is_fenced) {
            filter.resize(shape.words, 0);
            shape.fill(&mut filter, hashes, short(&owner).into());
        }
        // The table knows these two.
        self.keys.retain(|kid| ![tenant, owner].contains(kid));
        let header = Header {
            precision: self.precision as u8,
            messages: self.messages,
            ..Header::default()
        };
        Block::assemble(header, &Vec::from_iter(self.keys.iter().map(short)), &[&filter])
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
        assert_eq!(*block.0, [1, 11, short(&author)]);
        assert!(block.is_unreadable() && block.may_match(&owner, &probe(&key, "parcel")));
    }

    const OWNER: Kid = Kid([2; 16]);

    /// The block of one message, whose word and author have its number.
    fn block_of_message(key: &SearchKey, number: u8, is_fenced: bool) -> Block {
        let mut contents = Contents::new(key);
        contents.add_keys([Kid([100 + number; 16])]);
        contents.add_words(&word(number.into()));
        contents.set_messages(number);
        contents.into_block(Kid([1; 16]), OWNER, |_| is_fenced)
    }

    #[test]
    fn a_block_keeps_the_terms_and_keys_of_a_few_additions() {
        let key = key();
        let may_have =
            |block: &Block, number: u8| block.may_match(&OWNER, &probe(&key, &word(number.into())));
        let mut block = block_of_message(&key, 1, false);
        for number in 2..=1 + ADDITIONS_MAX {
            assert!(block.grow_to(number.into()));
            assert_eq!(block.behind_after(), Some(number - 1));
            assert!(may_have(&block, number), "a message is missed until it is added");

            block = block.with_addition(&block_of_message(&key, number, false));
            assert!(!block.is_pending());
            assert!((1..=number).all(|earlier| may_have(&block, earlier)));
            assert_eq!(block.keys().len(), usize::from(number));
        }
        assert!((50..100).filter(|other| may_have(&block, *other)).count() < 5);
        assert!(!block.grow_to(u64::from(ADDITIONS_MAX) + 2));
    }

    #[test]
    fn an_addition_with_a_fenced_key_leaves_all_keys_and_no_hash() {
        let key = key();
        let mut block = block_of_message(&key, 1, false);
        assert!(block.grow_to(2));
        let mut block = block.with_addition(&block_of_message(&key, 2, true));
        assert!(block.is_unreadable());
        assert_eq!(block.keys(), [101, 102].map(|byte| short(&Kid([byte; 16]))));
        assert!(!block.grow_to(3));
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
