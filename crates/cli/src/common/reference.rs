//! Finds spellings of a subject reference that look like another spelling. The cluster compares references
//! byte for byte, so erasing one spelling leaves the others.

use serde_json::json;
use unicode_normalization::{UnicodeNormalization as _, is_nfc};
use unicode_properties::{GeneralCategory, UnicodeGeneralCategory as _};

use super::output::{self, Output};

/// Warns on standard error about the references of one command, each given with the name of its argument.
pub(crate) fn warn<'a>(format: Output, references: impl IntoIterator<Item = (&'static str, &'a String)>) {
    let mut earlier: Vec<(String, &String)> = Vec::new();
    for (field, reference) in references {
        let shared = folded(reference);
        let is_respelt = earlier
            .iter()
            .any(|(other, exact)| *other == shared && *exact != reference);
        let respelt = is_respelt.then_some("differs from an earlier reference only in case or invisibly");
        for problem in problems(reference).chain(respelt) {
            output::note(&match format {
                Output::Text => format!("eunoe: warning: {field}: {problem}"),
                Output::Json => output::json_line(&json!({"warning": {"field": field, "message": problem}})),
            });
        }
        earlier.push((shared, reference));
    }
}

/// Returns what makes `reference` easy to confuse. The descriptions do not quote it.
pub(crate) fn problems(reference: &str) -> impl Iterator<Item = &'static str> {
    let checks = [
        (!is_nfc(reference), "is not in Unicode normalization form C"),
        (reference.trim() != reference, "starts or ends with white space"),
        (
            reference.chars().any(is_invisible),
            "contains an invisible character",
        ),
    ];
    checks
        .into_iter()
        .filter_map(|(found, problem)| found.then_some(problem))
}

/// Returns the form that references share if they differ only in case or in the ways that [`problems`] finds.
pub(crate) fn folded(reference: &str) -> String {
    let visible: String = reference.chars().filter(|c| !is_invisible(*c)).collect();
    visible.trim().to_lowercase().nfc().collect()
}

fn is_invisible(c: char) -> bool {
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
    fn confusable_spellings_are_found_and_fold_to_one() {
        for (reference, count) in [
            ("ren\u{e9}", 0),
            ("Ren\u{e9}", 0),
            ("rene\u{301}", 1),
            ("ren\u{e9}\u{a0}", 1),
            ("\u{200e}ren\u{e9}", 1),
            (" ren\u{e9}\0", 2),
        ] {
            assert_eq!(problems(reference).count(), count, "{reference:?}");
            assert_eq!(folded(reference), "ren\u{e9}");
        }
    }
}
