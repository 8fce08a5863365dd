//! Masks whole, valid card numbers and IBANs in text (docs/dpo/policy.md#masking). It is pure.

use std::ops::{Range, RangeInclusive};

use iban::Iban;
use zeroize::Zeroizing;

/// How many characters stay readable at the end of a number.
pub(super) const KEPT: usize = 4;
const CARD_DIGITS: RangeInclusive<usize> = 13..=19;
const IBAN_CHARACTERS: RangeInclusive<usize> = 15..=34;

/// Replaces the characters of each number with `*`, in place. Separators stay, so the length does too. Returns
/// how many numbers it masked.
pub(super) fn mask(text: &mut String) -> u32 {
    let numbers = Words::of(text).numbers();
    for number in &numbers {
        let characters = number
            .clone()
            .filter(|at| text.as_bytes()[*at].is_ascii_alphanumeric());
        for at in Vec::from_iter(characters.rev().skip(KEPT)) {
            text.replace_range(at..=at, "*");
        }
    }
    u32::try_from(numbers.len()).unwrap_or(u32::MAX)
}

/// Like [`mask`], for a text that may continue. It also removes an end that may still become a number, because half
/// a number cannot be recognised.
pub(super) fn mask_unfinished(text: &mut String) {
    let undecided = Words::of(text).undecided();
    // Before the cut, which may fall inside a whole number.
    mask(text);
    text.truncate(undecided);
}

const SEPARATORS: [(&str, Separator); 11] = [
    (" ", Separator::Space),
    ("  ", Separator::Space),
    ("\u{a0}", Separator::Space),
    ("\u{2009}", Separator::Space),
    ("\u{202f}", Separator::Space),
    ("-", Separator::Dash),
    (" - ", Separator::Dash),
    ("\u{2010}", Separator::Dash),
    ("\u{2011}", Separator::Dash),
    ("\u{2013}", Separator::Dash),
    (".", Separator::Dot),
];

/// What joins two groups of a number.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Separator {
    Space,
    Dash,
    Dot,
}

/// A text's runs of ASCII letters and digits.
struct Words<'a> {
    text: &'a str,
    spans: Vec<Range<usize>>,
}

fn is_digits(word: &str) -> bool {
    !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_digit())
}

impl<'a> Words<'a> {
    fn of(text: &'a str) -> Self {
        let mut spans = Vec::new();
        let mut at = 0;
        for run in text
            .as_bytes()
            .chunk_by(|a, b| a.is_ascii_alphanumeric() == b.is_ascii_alphanumeric())
        {
            spans.extend(run[0].is_ascii_alphanumeric().then_some(at..at + run.len()));
            at += run.len();
        }
        Self { text, spans }
    }

    /// Empty beyond either end.
    fn word(&self, at: usize) -> &'a str {
        self.spans.get(at).map_or("", |span| &self.text[span.clone()])
    }

    /// The text between a word and the one before it. Empty beyond the last word.
    fn gap(&self, at: usize) -> &'a str {
        let start = self.spans.get(at.wrapping_sub(1)).map_or(0, |span| span.end);
        self.spans
            .get(at)
            .map_or("", |span| &self.text[start..span.start])
    }

    fn separator(&self, at: usize) -> Option<Separator> {
        let gap = self.gap(at);
        let found = SEPARATORS.iter().find(|(text, _)| *text == gap);
        found.map(|(_, separator)| *separator)
    }

    /// Returns the position of the first word from which more text could complete a number, or else the text's end.
    fn undecided(&self) -> usize {
        let mut start = self.text.len();
        let after_words = &self.text[self.spans.last().map_or(0, |span| span.end)..];
        if !SEPARATORS.iter().any(|(text, _)| text.starts_with(after_words)) {
            return start;
        }
        let mut characters = 0;
        let mut are_digits = true;
        for at in (0..self.spans.len()).rev() {
            characters += self.word(at).len();
            if characters > *IBAN_CHARACTERS.end() {
                break;
            }
            are_digits &= is_digits(self.word(at));
            if (are_digits && characters <= *CARD_DIGITS.end()) || self.starts_like_iban(at) {
                start = self.spans[at].start;
            }
            if self.separator(at).is_none() {
                break;
            }
        }
        start
    }

    /// Whether this word starts with two letters, and a digit follows them.
    fn starts_like_iban(&self, first: usize) -> bool {
        let [a, b, rest @ ..] = self.word(first).as_bytes() else {
            return false;
        };
        let after_country = rest.first().or(self.word(first + 1).as_bytes().first());
        a.is_ascii_alphabetic() && b.is_ascii_alphabetic() && after_country.is_some_and(u8::is_ascii_digit)
    }

    /// Returns the positions of all numbers in the text. Overlapping ones count as one.
    fn numbers(&self) -> Vec<Range<usize>> {
        let mut numbers = Vec::<Range<usize>>::new();
        let mut at = 0;
        while at < self.spans.len() {
            let iban = self.iban_from(at);
            if let Some(last) = iban.or_else(|| self.card_from(at)) {
                let found = self.spans[at].start..self.spans[last].end;
                match numbers.last_mut().filter(|earlier| earlier.end > found.start) {
                    // Digits next to a card number can form another valid one with it. Either may be the real one.
                    Some(earlier) => earlier.end = earlier.end.max(found.end),
                    None => numbers.push(found),
                }
            }
            at = iban.unwrap_or(at) + 1;
        }
        numbers
    }

    /// Returns the last word of the IBAN that starts with this word. Its country fixes its length.
    fn iban_from(&self, first: usize) -> Option<usize> {
        if !self.starts_like_iban(first) {
            return None;
        }
        let mut compact = Zeroizing::new(String::with_capacity(*IBAN_CHARACTERS.end()));
        for at in (first..).take_while(|at| *at == first || self.separator(*at).is_some()) {
            if compact.len() + self.word(at).len() > *IBAN_CHARACTERS.end() {
                break;
            }
            compact.extend(self.word(at).chars().map(|c| c.to_ascii_uppercase()));
            if IBAN_CHARACTERS.contains(&compact.len()) && compact.parse::<Iban>().is_ok() {
                return Some(at);
            }
        }
        None
    }

    /// Returns the last word of the longest card number that starts with this word. It may end with any group.
    fn card_from(&self, first: usize) -> Option<usize> {
        // A telephone number in international form can pass the same checks.
        if !is_digits(self.word(first)) || self.gap(first).ends_with('+') {
            return None;
        }
        if CARD_DIGITS.contains(&self.word(first).len()) {
            let is_fraction = self.gap(first) == "." && self.word(first.wrapping_sub(1)) == "0";
            return (!is_fraction && self.is_card(first..=first)).then_some(first);
        }
        let separator = self
            .separator(first + 1)
            .filter(|_| (3..=6).contains(&self.word(first).len()))?;
        // Only the last group may be short. Otherwise a list of small numbers could match.
        let belongs = |at: &usize| {
            self.separator(*at) == Some(separator)
                && is_digits(self.word(*at))
                && self.word(at - 1).len() >= 3
        };
        // Such a group is the start of an expiry, and the digits before it are the ones to keep.
        let starts_date = |at: usize| self.word(at).len() <= 2 && self.gap(at + 1) == "/";
        let ends_uuid = |at: usize| separator == Separator::Dash && self.word(at).len() == 12;
        (first + 1..)
            .take(CARD_DIGITS.end() / 3)
            .take_while(belongs)
            .filter(|last| !starts_date(*last) && !ends_uuid(*last) && self.is_card(first..=*last))
            .last()
    }

    fn is_card(&self, words: RangeInclusive<usize>) -> bool {
        let digits = words
            .flat_map(|at| self.word(at).bytes())
            .take(CARD_DIGITS.end() + 1);
        let mut values = Zeroizing::new(Vec::with_capacity(CARD_DIGITS.end() + 1));
        values.extend(digits.map(|digit| digit - b'0'));
        has_issuer(&values) && passes_luhn(&values)
    }
}

/// Whether a card network issues numbers with this start and length.
fn has_issuer(digits: &[u8]) -> bool {
    let start = digits
        .iter()
        .take(4)
        .fold(0, |start, digit| 10 * start + u32::from(*digit));
    let lengths = match start {
        // American Express.
        3400..=3499 | 3700..=3799 => 15..=15,
        // Diners Club.
        3000..=3059 | 3095 | 3600..=3699 | 3800..=3999 => 14..=19,
        // Mastercard and Troy.
        2221..=2720 | 5100..=5599 | 9792 => 16..=16,
        // Mir, JCB, UnionPay and RuPay.
        2200..=2205 | 3528..=3589 | 8100..=8299 => 16..=19,
        // Visa, Maestro, Discover, UnionPay and national schemes.
        4000..=5099 | 5600..=6999 => CARD_DIGITS,
        _ => return false,
    };
    lengths.contains(&digits.len())
}

fn passes_luhn(digits: &[u8]) -> bool {
    let weighted = digits
        .iter()
        .rev()
        .zip([1, 2].into_iter().cycle())
        .map(|(digit, weight)| u32::from(digit * weight));
    weighted.map(|product| product / 10 + product % 10).sum::<u32>() % 10 == 0
}

#[cfg(test)]
mod tests {
    use super::*;

    fn masked(text: &str) -> (String, u32) {
        let mut text = text.to_owned();
        let count = mask(&mut text);
        (text, count)
    }

    #[test]
    fn whole_valid_numbers_keep_only_their_end() {
        for (text, expected, count) in [
            ("4111111111111111", "************1111", 1),
            ("Karte:4111-1111-1111-1111.", "Karte:****-****-****-1111.", 1),
            (
                "卡3782\u{a0}822463\u{a0}10005ü",
                "卡****\u{a0}******\u{a0}*0005ü",
                1,
            ),
            (
                "5555 5555 5555 4444 12/28 123",
                "**** **** **** 4444 12/28 123",
                1,
            ),
            ("12/2028 5555 5555 5555 4444", "12/2028 **** **** **** 4444", 1),
            (
                "Order 12345 5555 5555 5555 4444",
                "Order 12345 **** **** **** 4444",
                1,
            ),
            ("no. 2 5555 5555 5555 4444 ok", "no. 2 **** **** **** 4444 ok", 1),
            (
                "4111111111111111 123,5555555555554444",
                "************1111 123,************4444",
                2,
            ),
            (
                "IBAN DE89 3704 0044 0532 0130 00 bitte",
                "IBAN **** **** **** **** **30 00 bitte",
                1,
            ),
            ("at611904300234573201 500", "****************3201 500", 1),
            ("GB82 WEST 1234 5698 7654 32", "**** **** **** **** **54 32", 1),
        ] {
            assert_eq!(masked(text), (expected.to_owned(), count));
            assert_eq!(masked(expected), (expected.to_owned(), 0));
        }
    }

    #[test]
    fn a_number_is_masked_whatever_digits_are_next_to_it() {
        for card in [
            "4111 1111 1111 1111",
            "5555-5555-5555-4444",
            "3782 822463 10005",
            "4111111111111111",
        ] {
            let hidden = masked(card).0.rfind('*').unwrap() + 1;
            for (separator, other) in [" ", "-", ".", ", "].into_iter().flat_map(|separator| {
                let numbers = (1..10_000).step_by(7).map(|number| number.to_string());
                let others = ["12 28", "12/28 123", "4000 0000", "DE00"].map(str::to_owned);
                numbers.chain(others).map(move |it| (separator, it))
            }) {
                let before = format!("{other}{separator}");
                let after = format!("{separator}{other}");
                for (before, after) in [(&*before, ""), ("", &*after), (&*before, &*after)] {
                    let (text, count) = masked(&format!("{before}{card}{after}"));
                    let has_digit = text[before.len()..][..hidden].contains(|c: char| c.is_ascii_digit());
                    assert!(!has_digit && count == 1, "{text}");
                }
            }
        }
        assert_eq!(masked("4111 1111 1111 1111 123").0, "**** **** **** 1111 123");
    }

    fn unfinished(text: &str) -> String {
        let mut text = text.to_owned();
        mask_unfinished(&mut text);
        text
    }

    #[test]
    fn no_prefix_of_a_text_shows_a_digit_that_the_whole_text_masks() {
        let numbers = [
            "4111 1111 1111 1111",
            "4111111111111111",
            "3782 822463 10005",
            "6200 0000 0000 0000 000",
            "DE89 3704 0044 0532 0130 00",
            "GB82 WEST 1234 5698 7654 32",
            "MT84 MALT 0110 0001 2345 MTLC AST0 01S",
            "de 89 3704 0044 0532 0130 00",
        ];
        let surroundings = ["", "ü ", " 12 ", " 12/28 ", " 1234 5678 ", " is 20 ", ". "];
        for (number, (separator, _)) in numbers.iter().flat_map(|it| SEPARATORS.map(|each| (it, each))) {
            for around in surroundings {
                let text = format!("{around}{}{around}", number.replace(' ', separator));
                let (whole, count) = masked(&text);
                assert_eq!(count, 1, "{text}");
                for (end, _) in text.char_indices().chain([(text.len(), ' ')]) {
                    let shown = unfinished(&text[..end]);
                    let mut pairs = shown.bytes().zip(whole.bytes());
                    let leaks = pairs.any(|(shown, stored)| stored == b'*' && shown.is_ascii_digit());
                    assert!(!leaks, "{text} shows {shown}");
                }
            }
        }
    }

    #[test]
    fn an_unfinished_text_loses_only_an_end_that_may_become_a_number() {
        for (text, expected) in [
            ("Let me look it up", "Let me look it up"),
            ("Room 12", "Room "),
            ("Room 12, floor", "Room 12, floor"),
            ("Room 12 above", "Room 12 above"),
            ("Card 4111 1111 1111 1111 -", "Card "),
            ("Card 4111 1111 1111 1111, then", "Card **** **** **** 1111, then"),
            ("Use GB82 WE", "Use "),
            ("", ""),
        ] {
            assert_eq!(unfinished(text), expected);
        }
    }

    #[test]
    fn other_numbers_stay() {
        for text in [
            "4111 1111 1111 1112",
            "41111111111111110000",
            "0.4111111111111111",
            "ORDER4111111111111111",
            "1111 1111 1111 1117",
            "+4222222222222",
            "1f0a4123-4567-6123-8171-999927660000",
            "411 1 1 1 1 1 1 1 1 1 1 1 1 1",
            "DE88 3704 0044 0532 0130 00",
            "DE893704004405320130001",
            "",
        ] {
            assert_eq!(masked(text), (text.to_owned(), 0));
        }
    }
}
