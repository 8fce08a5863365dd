//! Finds spellings of a subject reference that look like another spelling. The cluster compares references
//! byte for byte, so erasing one spelling leaves the others.

pub use eunoe_types::reference::folded;
use eunoe_types::reference::is_invisible;
use serde_json::json;
use unicode_normalization::is_nfc;

use crate::output::{self, Output};

/// Warns on standard error about the references of one command, each given with the name of its argument.
pub fn warn<'a>(format: Output, references: impl IntoIterator<Item = (&'static str, &'a String)>) {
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
pub fn problems(reference: &str) -> impl Iterator<Item = &'static str> {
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
