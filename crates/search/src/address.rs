//! Compares what a DPO searches for with stored text. Only a whole address matches, so that one person's never
//! finds another's.

use std::ops::RangeInclusive;

use eunoe_types::reference;
use eunoe_types::words::ascii_digit;
use zeroize::Zeroizing;

/// The digits of a phone number without its leading zeros (ITU-T E.164).
const PHONE_DIGITS: RangeInclusive<usize> = 7..=15;
/// Maximum digits of a country's calling code.
const COUNTRY_DIGITS_MAX: usize = 3;

/// A value in the form in which it is compared.
pub enum Address {
    /// An e-mail address.
    Email(Zeroizing<String>),
    /// A phone number.
    Phone(Phone),
    /// Anything else, such as a customer number.
    Other(Zeroizing<String>),
}

/// A phone number without its grouping.
pub struct Phone {
    digits: Zeroizing<String>,
    has_country: bool,
}

fn is_in_phone(c: char) -> bool {
    ascii_digit(c).is_some() || "+-()./ \u{a0}\u{202f}\u{2011}\u{2013}".contains(c)
}

fn is_in_email(c: char) -> bool {
    c.is_alphanumeric() || "@.+-_%'".contains(c)
}

impl Phone {
    fn parse(text: &str) -> Option<Self> {
        // "+49 (0)30" shows a prefix that is dialled only within the country.
        let text = Zeroizing::new(text.replace("(0)", ""));
        let all = Zeroizing::new(String::from_iter(text.chars().filter_map(ascii_digit)));
        let digits = Zeroizing::new(all.trim_start_matches('0').to_owned());
        let has_country = text.contains('+') || all.starts_with("00");
        (text.chars().all(is_in_phone) && PHONE_DIGITS.contains(&digits.len()))
            .then_some(Self { digits, has_country })
    }

    fn is_same(&self, other: &Self) -> bool {
        let adds_country = |long: &Self, short: &Self| {
            let code = long.digits.strip_suffix(short.digits.as_str());
            long.has_country
                && !short.has_country
                && code.is_some_and(|code| code.len() <= COUNTRY_DIGITS_MAX)
        };
        self.digits == other.digits || adds_country(self, other) || adds_country(other, self)
    }

    /// The last digits, which every spelling of the number has.
    fn term(&self) -> &[u8] {
        &self.digits.as_bytes()[self.digits.len() - PHONE_DIGITS.start()..]
    }
}

/// Calls `found` with each phone number that a text may contain, until it returns true.
fn any_phone(text: &str, mut found: impl FnMut(Phone) -> bool) -> bool {
    let runs = text.split(|c| !is_in_phone(c));
    runs.filter(|run| run.len() >= *PHONE_DIGITS.start()).any(|run| {
        // Other numbers may precede or follow it, so every sequence of the words is tried.
        let words = Vec::from_iter(run.split_whitespace());
        // A number that starts with a country's code is that country's, whatever follows.
        let starts = (0..words.len()).filter(|at| *at == 0 || !words[at - 1].starts_with('+'));
        starts
            .flat_map(|at| (1..=*PHONE_DIGITS.end()).map(move |count| at..at + count))
            .filter_map(|range| Phone::parse(&Zeroizing::new(words.get(range)?.concat())))
            .any(&mut found)
    })
}

/// Returns the words of a text that may be e-mail addresses.
fn emails(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|c| !is_in_email(c)).filter(|word| word.contains('@'));
    words.map(|word| word.trim_matches(['.', '\'', '-']))
}

/// Passes on the term of each address that [`Address::is_in`] finds in a text.
pub(crate) fn terms_in(text: &str, mut add: impl FnMut(&[u8])) {
    if text.contains('@') {
        emails(text).for_each(|word| add(Zeroizing::new(reference::folded(word)).as_bytes()));
    }
    any_phone(text, |phone| {
        add(phone.term());
        false
    });
}

/// Passes on the term of each address for which [`Address::is`] accepts a value.
pub(crate) fn terms_of(value: &str, mut add: impl FnMut(&[u8])) {
    add(Zeroizing::new(reference::folded(value)).as_bytes());
    Phone::parse(value.trim())
        .iter()
        .for_each(|phone| add(phone.term()));
}

impl Address {
    /// Recognises the kind of a value.
    pub fn parse(text: &str) -> Self {
        let folded = Zeroizing::new(reference::folded(text));
        let parts = folded.split_once('@');
        let is_email =
            parts.is_some_and(|(name, host)| !name.is_empty() && host.contains('.') && !host.contains('@'));
        match Phone::parse(&folded) {
            Some(phone) => Self::Phone(phone),
            None if is_email && folded.chars().all(is_in_email) => Self::Email(folded),
            None => Self::Other(folded),
        }
    }

    /// Whether a stored value is this one.
    pub fn is(&self, value: &str) -> bool {
        match self {
            Self::Email(own) | Self::Other(own) => *own == Zeroizing::new(reference::folded(value)),
            Self::Phone(own) => Phone::parse(value.trim()).is_some_and(|other| own.is_same(&other)),
        }
    }

    /// Whether a text contains this e-mail address or phone number.
    pub fn is_in(&self, text: &str) -> bool {
        match self {
            Self::Email(_) => emails(text).any(|word| self.is(word)),
            Self::Phone(own) => any_phone(text, |phone| phone.is_same(own)),
            Self::Other(_) => false,
        }
    }

    /// What the index has of it.
    pub(crate) fn term(&self) -> &[u8] {
        match self {
            Self::Email(own) | Self::Other(own) => own.as_bytes(),
            Self::Phone(own) => own.term(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_whole_address_is_found_in_a_text() {
        for (query, text, expected) in [
            (" Anna@Example.com ", "write to <ANNA@example.com>.", true),
            ("anna@example.com", "it is anna@example.com.", true),
            ("anna@example.com", "mailto:anna@example.com?subject=x", true),
            ("anna@example.com", "hanna@example.com", false),
            ("anna@example.com", "jo.anna@example.com", false),
            ("anna@example.com", "anna@example.com.au", false),
            ("+49 171 2345678", "call 0171/234 56 78, please", true),
            ("0171 2345678", "order 12 (+49 (0)171 234-5678) 3 times", true),
            ("0171 2345678", "00491712345678", true),
            ("0171 2345678", "0171 23456789", false),
            ("0171 2345678", "991712345678", false),
            ("+49 171 2345678", "+43 171 2345678", false),
            ("cancer", "cancer", false),
            ("@example.com", "anna@example.com", false),
        ] {
            assert_eq!(Address::parse(query).is_in(text), expected, "{query} in {text}");
        }
    }

    #[test]
    fn a_value_matches_as_a_whole() {
        for (query, value, expected) in [
            ("k-17", "K-17 ", true),
            ("k-17", "k-171", false),
            ("Mu\u{308}ller@example.com", "m\u{fc}ller@example.com", true),
            ("030 1234567", "+49 30 1234567", true),
            ("1234567", "91234567", false),
        ] {
            assert_eq!(Address::parse(query).is(value), expected, "{query} and {value}");
        }
    }
}
