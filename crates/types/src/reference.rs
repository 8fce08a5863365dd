//! Spellings of a subject reference that look alike.

use unicode_normalization::UnicodeNormalization as _;
use unicode_properties::{GeneralCategory, UnicodeGeneralCategory as _};

/// Returns a reference in Unicode normalization form C, without invisible characters and without white space
/// at either end. Keys are stored under the result, so it must never change for assigned characters.
pub fn canonical(reference: &str) -> String {
    let visible: String = reference.chars().filter(|c| !is_invisible(*c)).collect();
    visible.trim().nfc().collect()
}

/// Like [`canonical`], and also in lower case.
pub fn folded(reference: &str) -> String {
    canonical(reference).to_lowercase().nfc().collect()
}

/// Whether a character is a control or formatting character, or is drawn as nothing.
pub fn is_invisible(c: char) -> bool {
    // The grapheme joiner, Hangul fillers and variation selectors are not in the Format category.
    let is_blank = matches!(
        c,
        '\u{34f}' | '\u{115f}' | '\u{1160}' | '\u{3164}' | '\u{ffa0}' | '\u{fe00}'..='\u{fe0f}'
    );
    is_blank || c.is_control() || (!c.is_ascii() && c.general_category() == GeneralCategory::Format)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_folding_merges_upper_and_lower_case() {
        for spelling in [
            "Ren\u{e9}",
            "Rene\u{301}",
            "\u{200e}Ren\u{e9}\u{a0}",
            " Ren\u{e9}\0",
        ] {
            assert_eq!(canonical(spelling), "Ren\u{e9}");
            assert_eq!(folded(spelling), "ren\u{e9}");
        }
    }
}
