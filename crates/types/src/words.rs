//! Finds words in a text, ignoring case, accents, punctuation and the grouping of numbers.

use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;
use unicode_properties::{GeneralCategory, UnicodeGeneralCategory as _};

/// Maximum words of a query.
pub const WORDS_MAX: usize = 16;
/// A shorter number must be grouped as in the query, or `12` would find `1, 2`.
pub const REGROUPED_BYTES_MIN: usize = 4;
/// Follows each text of a message, so that no phrase or number continues in the next one.
const TEXT_END: char = '\n';

/// The words of a query. It has no `Debug`, because they may be personal data.
pub struct Words {
    /// Each folded word, with the spaces that must surround it.
    patterns: Vec<String>,
}

/// Returns the ASCII digit for a decimal digit of any script.
pub fn ascii_digit(c: char) -> Option<char> {
    if c.is_ascii() {
        return c.is_ascii_digit().then_some(c);
    }
    let is_digit = |c: char| c.is_numeric() && c.general_category() == GeneralCategory::DecimalNumber;
    // Unicode encodes the digits of each script in order, from zero.
    let position = ('\0'..=c).rev().take_while(|c| is_digit(*c)).count();
    Some(char::from(b'0' + (position.checked_sub(1)? % 10) as u8))
}

/// Whether a character is a word by itself: an emoji, another symbol, or a character of a script that is
/// written without spaces.
fn is_word(c: char) -> bool {
    use GeneralCategory::{CurrencySymbol, MathSymbol, OtherSymbol};
    match c {
        '\0'..='\u{7f}' => c == '$',
        '\u{e00}'..='\u{eff}' | '\u{3040}'..='\u{30ff}' | '\u{3400}'..='\u{9fff}' => true,
        // The minus sign and the slash that fractions decompose to.
        '\u{2212}' | '\u{2044}' => false,
        _ => {
            !c.is_alphanumeric() && matches!(c.general_category(), OtherSymbol | CurrencySymbol | MathSymbol)
        }
    }
}

/// Whether people often omit the mark `c` after the letter `base`. Other marks make another letter or syllable.
fn is_accent(base: char, c: char) -> bool {
    match (base, c) {
        ('и' | 'у', '\u{306}') | ('і', '\u{308}') => false,
        (
            _,
            '\u{300}'..='\u{36f}' | '\u{483}'..='\u{8ff}' | '\u{1ab0}'..='\u{1aff}' | '\u{1dc0}'..='\u{20ff}',
        )
        | (_, '\u{fe00}'..='\u{fe2f}' | '\u{e0100}'..) => is_combining_mark(c),
        _ => false,
    }
}

/// Whether a character is half of a flag.
fn is_regional_indicator(c: char) -> bool {
    matches!(c, '\u{1f1e6}'..='\u{1f1ff}')
}

/// Appends a character in lower case to folded text.
fn push(c: char, out: &mut String) {
    match c {
        'a'..='z' | '0'..='9' => out.push(c),
        'ß' => out.push_str("ss"),
        'æ' => out.push_str("ae"),
        'œ' => out.push_str("oe"),
        'ø' => out.push('o'),
        'ł' => out.push('l'),
        'đ' | 'ð' => out.push('d'),
        'ħ' => out.push('h'),
        'ı' => out.push('i'),
        'ς' => out.push('σ'),
        // A soft hyphen is inside a word, and a skin tone inside an emoji.
        '\u{ad}' | '\u{1f3fb}'..='\u{1f3ff}' => {}
        c if !c.is_ascii() && (is_combining_mark(c) || is_regional_indicator(c)) => extend_word(c, out),
        c if is_word(c) => {
            out.extend((!out.ends_with(' ')).then_some(' '));
            out.extend([c, ' ']);
        }
        c if c.is_alphanumeric() => out.push(ascii_digit(c).unwrap_or(c)),
        _ if out.ends_with(' ') => {}
        _ => out.push(' '),
    }
}

/// Appends a mark or half of a flag, which belongs to the preceding character even if that is a word by itself.
fn extend_word(c: char, out: &mut String) {
    let mut last = out.chars().rev();
    let is_open = match (last.next(), last.next(), last.next()) {
        (Some(' '), Some(half), Some(' ')) if is_regional_indicator(c) => is_regional_indicator(half),
        (Some(' '), Some(base), _) => !is_regional_indicator(c) && is_word(base),
        _ => false,
    };
    if is_open {
        out.pop();
        out.extend([c, ' ']);
    } else if is_regional_indicator(c) {
        push(' ', out);
        out.extend([c, ' ']);
    } else {
        out.push(c);
    }
}

/// Appends the words of a text in lower case and without accents, with one space before and after each.
pub fn fold(text: &str, out: &mut String) {
    push(' ', out);
    if text.is_ascii() {
        text.bytes()
            .for_each(|byte| push(byte.to_ascii_lowercase().into(), out));
    } else {
        let mut base = ' ';
        let letters = text.nfkd().flat_map(char::to_lowercase);
        let kept = letters.filter(|c| !is_accent(std::mem::replace(&mut base, *c), *c));
        kept.nfc().for_each(|c| push(c, out));
    }
    push(' ', out);
}

impl Words {
    /// Parses a query, which must have 1 to [`WORDS_MAX`] words. One that ends in `*` matches any ending, and
    /// one with punctuation, such as an e-mail address, matches its pieces in order.
    pub fn parse(query: &str) -> Option<Self> {
        let pattern = |word: &str| {
            let mut folded = String::new();
            fold(word, &mut folded);
            // In Korean, a particle follows a word without a space.
            let is_korean = folded.trim_end().ends_with(|c| ('가'..='힣').contains(&c));
            if word.ends_with('*') || is_korean {
                folded.pop();
            }
            (!folded.trim().is_empty()).then_some(folded)
        };
        let patterns: Vec<String> = query.split_whitespace().filter_map(pattern).collect();
        (1..=WORDS_MAX)
            .contains(&patterns.len())
            .then_some(Self { patterns })
    }

    /// Each folded word, with a space before it, and one after it unless it matches any ending.
    pub fn patterns(&self) -> &[String] {
        &self.patterns
    }

    /// Whether the texts together contain every word. `buffer` is reused between calls, and ends up holding
    /// the folded text.
    pub fn match_all<'a>(&self, texts: impl IntoIterator<Item = &'a str>, buffer: &mut String) -> bool {
        buffer.clear();
        for text in texts {
            fold(text, buffer);
            buffer.push(TEXT_END);
        }
        let mut regrouped = None;
        self.patterns.iter().enumerate().all(|(index, pattern)| {
            buffer.contains(pattern.as_str())
                || regrouped.get_or_insert_with(|| self.regrouped(buffer))[index]
        })
    }

    /// Returns which words of the query belong to a number that the folded text has in any grouping.
    fn regrouped(&self, text: &str) -> [bool; WORDS_MAX] {
        let mut found = [false; WORDS_MAX];
        let last = self.patterns.iter().rposition(|pattern| has_digit(pattern));
        let Some(last) = last.filter(|_| has_digit(text)) else {
            return found;
        };
        for (start, _) in text.match_indices(' ') {
            for first in 0..=last {
                let count = spelt(&self.patterns[first..], &text.as_bytes()[start..]);
                found[first..first + count].fill(true);
            }
        }
        found
    }
}

fn has_digit(text: &str) -> bool {
    text.bytes().any(|byte| byte.is_ascii_digit())
}

/// Returns how many of the patterns together spell the first words of `text`, without regard to spaces. It is
/// zero unless they contain a digit.
fn spelt(patterns: &[String], mut text: &[u8]) -> usize {
    let mut count = 0;
    let mut length = 0;
    let mut is_number = false;
    for (index, pattern) in patterns.iter().enumerate() {
        for byte in pattern.bytes().filter(|byte| *byte != b' ') {
            match text.trim_prefix(b" ").strip_prefix(&[byte]) {
                Some(rest) => text = rest,
                None => return count,
            }
            length += 1;
            is_number |= byte.is_ascii_digit();
        }
        let ends_a_word = text.starts_with(b" ") || !pattern.ends_with(' ');
        if ends_a_word && is_number && length >= REGROUPED_BYTES_MIN {
            count = index + 1;
        }
    }
    count
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_words_match_whatever_their_case_and_accents() {
        for (query, text, expected) in [
            ("cafe STRASSE", "Das Café, in der Straße!", true),
            ("CAFÉ", "cafe", true),
            ("lodz", "Łódź", true),
            ("ΟΔΟΣ", "οδός", true),
            ("fund", "a refund", false),
            ("ref", "a refund", false),
            ("ref*", "a refund", true),
            ("late refund", "a refund", false),
            ("anna@nord.example", "<Anna@Nord.example>", true),
            ("anna@nord.example", "anna from example nord", false),
            ("退款", "我要退款。", true),
            ("退款", "退出付款", false),
        ] {
            assert_eq!(
                Words::parse(query).unwrap().match_all([text], &mut String::new()),
                expected,
                "{query}"
            );
        }
        for query in ["", " * ?! ", &"a ".repeat(17)] {
            assert!(Words::parse(query).is_none(), "{query}");
        }
    }

    fn finds(query: &str, text: &str) -> bool {
        Words::parse(query).unwrap().match_all([text], &mut String::new())
    }

    #[test]
    fn emoji_and_symbols_are_words() {
        for (query, text, expected) in [
            ("🍋", "one🍋left", true),
            ("box 🍇", "box 🍋", false),
            ("£", "£9", true),
            ("9", "$9", true),
            ("👍", "👍🏽", true),
            ("❤", "❤\u{fe0f}", true),
            ("🇪🇸", "🇩🇪🇪🇸", true),
            ("🇪🇸", "🇩🇪🇸🇪", false),
            ("b-12", "B\u{2212}12", true),
        ] {
            assert_eq!(finds(query, text), expected, "{query} in {text}");
        }
    }

    #[test]
    fn numbers_match_whatever_their_grouping() {
        for (query, text, expected) in [
            ("+33199001234", "tel. +33 1 99 00 12 34.", true),
            ("01 99 00 12 34", "tel. 0199001234", true),
            ("late 0199 001234", "01.99.00.12.34 is late", true),
            ("late 0199 001234", "01.99.00.12.34", false),
            ("GB82 WEST 1234", "gb82west1234", true),
            ("GB82WEST12*", "GB82 WEST 1234", true),
            ("K2291", "#K-2291", true),
            ("K-2291", "K2291", true),
            ("2291", "٢٢٩١", true),
            ("001234", "0199001234", false),
            ("01990", "0199 001234", false),
            ("1234", "12 or 34", false),
            ("12", "1, 2", false),
            ("notebook", "note book 2", false),
        ] {
            assert_eq!(finds(query, text), expected, "{query} in {text}");
        }
    }

    #[test]
    fn no_phrase_or_number_continues_in_the_next_text() {
        for (query, expected) in [("12 34 box", true), ("1234", false), ("12-34", false)] {
            let found = Words::parse(query)
                .unwrap()
                .match_all(["box 12", "34"], &mut String::new());
            assert_eq!(found, expected, "{query}");
        }
    }

    #[test]
    fn only_accents_are_ignored_among_the_marks() {
        for (query, text, expected) in [
            ("カキ", "カギを", false),
            ("カギ", "ｶｷﾞを", true),
            ("दिन", "दान करें", false),
            ("दिन", "एक दिन", true),
            ("ป่า", "ป้า", false),
            ("ป่า", "ในป่านี้", true),
            ("мои", "МОЙ заказ", false),
            ("еще", "ещё", true),
            ("שלום", "שָׁלוֹם", true),
            ("كتب", "كَتَبَ", true),
            ("istanbul", "İstanbul", true),
            ("배송", "배송이 늦어요", true),
            ("배소", "배송이 늦어요", false),
        ] {
            assert_eq!(finds(query, text), expected, "{query} in {text}");
        }
    }
}
