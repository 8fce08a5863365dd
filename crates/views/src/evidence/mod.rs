//! The evidence pack for an impact assessment or an audit.

mod sections;

use eunoe_client::accountability_types::{EvidencePack, ProvenDocument, Totals};
use serde_json::{Value, json};

use crate::document::document_json;
use crate::findings::finding_json;
use crate::page::destination::Report;
use crate::page::{html, terminal};
use crate::policy::notice_json;
use crate::ropa::flows::Graph;
use crate::ropa::json::record_json;

/// The name and version of the JSON format.
pub const FORMAT: &str = "eunoe/evidence-pack@v1";

impl Report for EvidencePack {
    fn json(&self) -> Value {
        let record = self.record.clone().unwrap_or_default();
        json!({
            "format": FORMAT,
            "record": record_json(&record),
            "map": Graph::of(&record).json(),
            "documents": Value::from_iter(self.documents.iter().map(proven_json)),
            "findings": Value::from_iter(self.findings.iter().map(finding_json)),
            "totals": totals_json(&self.totals.unwrap_or_default()),
            "notices": Value::from_iter(self.notices.iter().map(notice_json)),
            "residency_report": self.residency_report,
            "verification_policy": self.verification_policy,
        })
    }

    fn text(&self) -> String {
        terminal::render(&sections::outline(self, false))
    }

    fn html(&self) -> String {
        html::render(&sections::outline(self, true))
    }
}

fn proven_json(proven: &ProvenDocument) -> Value {
    let mut json = proven.document.as_ref().map(document_json).unwrap_or_default();
    json.insert("proof".to_owned(), proven.proof.clone().into());
    json.into()
}

fn totals_json(totals: &Totals) -> Value {
    json!({
        "open_cases": totals.open_cases,
        "overdue_cases": totals.overdue_cases,
        "erasures": totals.erasures,
        "holds": totals.holds,
        "holds_review_due": totals.holds_review_due,
        "breaches": totals.breaches,
        "unreported_breaches": totals.unreported_breaches,
    })
}

#[cfg(test)]
mod tests {
    use eunoe_client::accountability_types::Finding;
    use eunoe_client::types::Notice;

    use super::*;
    use crate::ropa::fixture::{HOSTILE, assert_inert_markup, assert_inert_text, document, record};

    fn pack() -> EvidencePack {
        let text = || HOSTILE.to_owned();
        EvidencePack {
            record: Some(record(HOSTILE, 3)),
            documents: vec![ProvenDocument {
                document: Some(document(HOSTILE)),
                proof: text(),
            }],
            findings: vec![Finding {
                check: text(),
                message: text(),
                fix: text(),
                ..Default::default()
            }],
            totals: None,
            notices: vec![Notice {
                name: text(),
                language: text(),
                purposes: vec![text()],
                text: text(),
                version: 1,
            }],
            residency_report: "report\n".to_owned(),
            verification_policy: "quorum none\n".to_owned(),
        }
    }

    #[test]
    fn proofs_are_unchanged_in_json() {
        let json = pack().json();
        assert_eq!(json["format"], FORMAT);
        assert_eq!(json["documents"][0]["proof"], HOSTILE);
        assert_eq!(json["residency_report"], "report\n");
        assert_eq!(json["verification_policy"], "quorum none\n");
    }

    #[test]
    fn the_page_shows_gaps_and_hostile_names_stay_text() {
        let page = pack().html();
        assert_inert_markup(&page);
        assert_inert_text(&pack().text());
        assert!(page.contains("(Art. 35)</h3>\n<p>None recorded.</p>"));
        assert!(page.contains("could not be verified") && page.contains("no readable proof"));
    }
}
