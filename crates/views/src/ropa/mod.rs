//! The record of processing activities (GDPR Art. 30(1)) and its data-flow map.

mod card;
#[cfg(test)]
pub(super) mod fixture;
pub(super) mod flows;
pub(super) mod json;
mod picture;
pub(super) mod sections;
pub mod terms;

use eunoe_client::accountability_types::RecordOfProcessing;
use serde_json::Value;

use crate::page::destination::Report;
use crate::page::outline::Outline;
use crate::page::{html, terminal};

/// Returns the record followed by its data-flow map.
pub fn illustrated(record: &RecordOfProcessing) -> Outline {
    let mut outline = Record(record).outline();
    outline.chapter(picture::TITLE);
    sections::map(&mut outline, record);
    outline
}

/// The whole record as a report.
pub struct Record<'a>(pub &'a RecordOfProcessing);

impl Record<'_> {
    fn outline(&self) -> Outline {
        let mut outline = Outline::new(sections::TITLE, terms::controller_name(self.0));
        sections::record(&mut outline, self.0);
        outline
    }
}

impl Report for Record<'_> {
    fn json(&self) -> Value {
        json::record_json(self.0)
    }

    fn text(&self) -> String {
        terminal::render(&self.outline())
    }

    fn html(&self) -> String {
        html::render(&illustrated(self.0))
    }
}

/// The data-flow map as a report.
pub struct FlowMap<'a>(pub &'a RecordOfProcessing);

impl Report for FlowMap<'_> {
    fn json(&self) -> Value {
        flows::Graph::of(self.0).json()
    }

    fn text(&self) -> String {
        flows::Graph::of(self.0).text()
    }

    fn html(&self) -> String {
        let mut outline = Outline::new(picture::TITLE, terms::controller_and_date(self.0));
        sections::map(&mut outline, self.0);
        html::render(&outline)
    }

    fn svg(&self) -> Option<String> {
        Some(picture::standalone(self.0))
    }
}

#[cfg(test)]
mod tests {
    use super::fixture::{HOSTILE, assert_inert_markup, assert_inert_text, record};
    use super::*;

    #[test]
    fn hostile_names_stay_text_in_every_form() {
        let record = record(HOSTILE, 3);
        let whole = Record(&record);
        let map = FlowMap(&record);
        for markup in [whole.html(), map.html(), map.svg().unwrap()] {
            assert_inert_markup(&markup);
        }
        assert_inert_text(&whole.text());
        assert_inert_text(&map.text());
    }

    #[test]
    fn the_page_has_every_point_of_article_30_in_plain_words() {
        let page = Record(&record("acme", 3)).html();
        for expected in [
            "30(1)(a)",
            "30(1)(b) and (c)",
            "30(1)(d)",
            "30(1)(e)",
            "30(1)(f)",
            "30(1)(g)",
            "Legitimate interests (Art. 6(1)(f))",
            "United States (US)",
            "Standard contractual clauses",
            "no transfer instrument",
            "<svg",
        ] {
            assert!(page.contains(expected), "{expected}");
        }
        assert!(!page.contains("<td></td>") && !page.contains("LEGITIMATE"));
    }
}
