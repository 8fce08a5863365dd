//! Finds words in a text, ignoring case, accents and punctuation.

use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;

/// Maximum words of a query.
pub const WORDS_MAX: usize = 16;

/// The words of a query. It has no `Debug`, because they may be personal data.
pub struct Words {
    /// Each folded word, with the spaces that must surround it.
    patterns: Vec<String>,
}

/// Whether a character belongs to a script that is written without spaces between words.
fn is_unspaced(c: char) -> bool {
    matches!(c, '\u{e00}'..='\u{eff}' | '\u{3040}'..='\u{30ff}' | '\u{3400}'..='\u{9fff}')
}

/// Appends the words of a text in lower case and without accents, with one space before and after each.
fn fold(text: &str, out: &mut String) {
    let mut push = |c: char| match c {
        'ß' => out.push_str("ss"),
        'æ' => out.push_str("ae"),
        'œ' => out.push_str("oe"),
        'ø' => out.push('o'),
        'ł' => out.push('l'),
        'đ' | 'ð' => out.push('d'),
        'ħ' => out.push('h'),
        'ı' => out.push('i'),
        'ς' => out.push('σ'),
        // A soft hyphen is inside a word.
        '\u{ad}' => {}
        c if is_unspaced(c) => {
            out.extend((!out.ends_with(' ')).then_some(' '));
            out.extend([c, ' ']);
        }
        c if c.is_alphanumeric() => out.push(c),
        _ if out.ends_with(' ') => {}
        _ => out.push(' '),
    };
    push(' ');
    match text.is_ascii() {
        true => text
            .bytes()
            .for_each(|byte| push(byte.to_ascii_lowercase().into())),
        false => text
            .nfkd()
            .filter(|c| !is_combining_mark(*c))
            .flat_map(char::to_lowercase)
            .for_each(&mut push),
    }
    push(' ');
}

impl Words {
    /// Parses a query, which must have 1 to [`WORDS_MAX`] words. One that ends in `*` matches any ending, and
    /// one with punctuation, such as an e-mail address, matches its pieces in order.
    pub fn parse(query: &str) -> Option<Self> {
        let pattern = |word: &str| {
            let mut folded = String::new();
            fold(word, &mut folded);
            if word.ends_with('*') {
                folded.pop();
            }
            (!folded.trim().is_empty()).then_some(folded)
        };
        let patterns: Vec<String> = query.split_whitespace().filter_map(pattern).collect();
        (1..=WORDS_MAX)
            .contains(&patterns.len())
            .then_some(Self { patterns })
    }

    /// Whether the texts together contain every word. `buffer` is reused between calls, and ends up holding
    /// the folded text.
    pub fn match_all<'a>(&self, texts: impl IntoIterator<Item = &'a str>, buffer: &mut String) -> bool {
        buffer.clear();
        texts.into_iter().for_each(|text| fold(text, buffer));
        self.patterns
            .iter()
            .all(|pattern| buffer.contains(pattern.as_str()))
    }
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
}
