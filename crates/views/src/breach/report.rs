//! The report of a breach, in the order of GDPR Art. 33(3).

use eunoe_cli_common::files::Access;
use eunoe_cli_common::json::{insert_time, object};
use eunoe_client::accountability_types::{Breach, BreachChanges, BreachReport, BreachRisk};
use serde_json::Value;

use super::{Revocation, breach_json};
use crate::accesses::gap_json;
use crate::page::destination::Report;
use crate::page::outline::Outline;
use crate::page::wording::{controller_facts, date, date_or, declared, listed, or_else};
use crate::page::{country, html, terminal};
use crate::policy::controller_fields;

const UNRECORDED: &str = "not recorded";

impl Report for BreachReport {
    // It describes a weakness that may still be open.
    const ACCESS: Access = Access::Private;

    fn json(&self) -> Value {
        let breach = self.breach.as_ref();
        let mut json = breach.map(|breach| breach_json(breach, None)).unwrap_or_default();
        json.extend(object([
            ("summary", self.summary.clone().into()),
            ("subjects", self.subjects.into()),
            ("records", self.records.into()),
            ("subject_categories", self.subject_categories.clone().into()),
            ("data_categories", self.data_categories.clone().into()),
            ("special_categories", self.special_categories.into()),
            ("purposes", self.purposes.clone().into()),
            ("countries", self.countries.clone().into()),
            ("gaps", self.gaps.iter().map(gap_json).collect()),
            ("limitations", self.limitations.clone().into()),
            ("authority_draft", self.authority_draft.clone().into()),
            ("people_draft", self.people_draft.clone().into()),
        ]));
        if let Some(found) = self.changes {
            let mut counts = object(changes(found).map(|(key, _, number)| (key, Value::from(number))));
            counts.insert("covers_period".to_owned(), found.covers_period.into());
            json.insert("changes".to_owned(), counts.into());
        }
        if let Some(controller) = &self.controller {
            json.insert(
                "controller".to_owned(),
                object(controller_fields(controller)).into(),
            );
        }
        insert_time(&mut json, "generated_at_ms", self.time.as_ref());
        insert_time(&mut json, "first_read_at_ms", self.first_time.as_ref());
        insert_time(&mut json, "last_read_at_ms", self.last_time.as_ref());
        json.into()
    }

    fn text(&self) -> String {
        terminal::render(&outline(self))
    }

    fn html(&self) -> String {
        html::render(&outline(self))
    }
}

/// Returns each count of changes with its JSON key and its label.
fn changes(found: BreachChanges) -> [(&'static str, &'static str, u64); 10] {
    [
        ("subjects", "People with changed data", found.subjects),
        ("edited", "With edited messages", found.edited),
        ("redacted", "With redacted messages", found.redacted),
        (
            "conversation_erased",
            "With erased conversations",
            found.conversation_erased,
        ),
        (
            "conversation_changed",
            "With changed conversations",
            found.conversation_changed,
        ),
        (
            "attributes_changed",
            "With changed attributes",
            found.attributes_changed,
        ),
        ("status_changed", "With a changed status", found.status_changed),
        ("purpose_ended", "With an ended purpose", found.purpose_ended),
        (
            "subject_erasures",
            "Requests to erase a person",
            found.subject_erasures,
        ),
        (
            "tenant_erasures",
            "Requests to erase the tenant",
            found.tenant_erasures,
        ),
    ]
}

fn outline(report: &BreachReport) -> Outline {
    let breach = report.breach.clone().unwrap_or_default();
    let name = report.controller.as_ref().map_or("", |one| &one.name);
    let mut outline = Outline::new(
        "Personal data breach report",
        or_else(name, "Controller not declared"),
    );
    outline.facts([
        ("Breach reference", breach.id.clone()),
        ("Generated", date_or(report.time, UNRECORDED)),
        ("Controller aware since", date_or(breach.aware_time, UNRECORDED)),
        ("Deadline of 72 hours", date_or(breach.due_time, UNRECORDED)),
    ]);
    outline.heading("Nature of the breach: Art. 33(3)(a)");
    nature(&mut outline, report, &breach);
    if let Some(found) = report.changes {
        outline.subheading("Alteration and destruction: Art. 4(12)");
        outline.facts(
            changes(found).map(|(_, label, number)| match (found.covers_period, number) {
                (true, _) => (label, number.to_string()),
                (false, 0) => (label, "unknown, none recorded".to_owned()),
                (false, _) => (label, format!("{number} recorded")),
            }),
        );
    }
    outline.heading("Data protection officer and contact point: Art. 33(3)(b)");
    outline.facts(controller_facts(report.controller.as_ref()));
    outline.heading("Likely consequences: Art. 33(3)(c)");
    outline.verbatim(&or_else(&breach.consequences, "Not recorded."));
    outline.heading("Measures taken or proposed: Art. 33(3)(d)");
    outline.verbatim(&or_else(&breach.measures, "Not recorded."));
    if let Some(revocation) = Revocation::of(&breach, None) {
        outline.subheading("Revocation of the credential");
        outline.verbatim(&revocation.text());
    }
    outline.heading("Risk and notifications: Art. 33(1) and 34");
    notifications(&mut outline, &breach);
    if !report.limitations.is_empty() {
        outline.heading("What the figures do not show");
        outline.list(report.limitations.iter().map(String::as_str));
    }
    for (title, draft) in [
        (
            "Draft notification to the supervisory authority: Art. 33",
            &report.authority_draft,
        ),
        (
            "Draft communication to the data subjects: Art. 34",
            &report.people_draft,
        ),
    ] {
        outline.chapter(title);
        outline.paragraph("Review this draft, and complete any parts in square brackets, before sending it.");
        outline.verbatim(&or_else(draft, "No draft."));
    }
    outline
}

fn nature(outline: &mut Outline, report: &BreachReport, breach: &Breach) {
    let countries: Vec<String> = report.countries.iter().map(|code| country::name(code)).collect();
    let special = if report.special_categories {
        "Yes (Art. 9)"
    } else {
        "none declared"
    };
    // With no affected people, empty categories are not an omission by the controller.
    let categories = |names: &[String]| match report.subjects {
        0 => listed(names),
        _ => declared(&names.join(", ")),
    };
    let figure = |count: u64| format!("{}{count}", if report.gaps.is_empty() { "" } else { "at least " });
    outline.facts([
        ("What was compromised", or_else(&report.summary, UNRECORDED)),
        ("Description", or_else(&breach.description, UNRECORDED)),
        ("Start", date_or(breach.since_time, UNRECORDED)),
        ("End", date_or(breach.until_time, "not recorded as ended")),
        ("Number of data subjects", figure(report.subjects)),
        (
            "Categories of data subjects",
            categories(&report.subject_categories),
        ),
        ("Number of records", figure(report.records)),
        ("Categories of personal data", categories(&report.data_categories)),
        ("Special categories of data", special.to_owned()),
        ("Purposes", listed(&report.purposes)),
        ("First recorded access", date_or(report.first_time, "none")),
        ("Last recorded access", date_or(report.last_time, "none")),
        (
            "Countries of access",
            or_else(&countries.join(", "), "none declared"),
        ),
    ]);
    outline.paragraph(
        "A record is one person's conversation, attributes for one purpose, status, or data export.",
    );
}

fn notifications(outline: &mut Outline, breach: &Breach) {
    let risk = match breach.risk() {
        BreachRisk::Unspecified => "not assessed",
        BreachRisk::Unlikely => "A risk to the rights and freedoms of people is unlikely",
        BreachRisk::Likely => "A risk is likely: the authority must be notified",
        BreachRisk::High => "A high risk is likely: the authority and the data subjects must be notified",
    };
    let authority = match breach.authority_time {
        Some(time) => date(time),
        None if breach.overdue => "not yet, and the deadline has passed".to_owned(),
        None if breach.awaits_notification => "not yet".to_owned(),
        None => "no, not required under this assessment".to_owned(),
    };
    outline.facts([
        ("Assessed risk", risk.to_owned()),
        (
            "Reasons for the assessment",
            or_else(&breach.assessment, UNRECORDED),
        ),
        ("Authority notified", authority),
        ("Reasons for a delay", breach.delay_reason.clone()),
        ("Data subjects notified", date_or(breach.people_time, "no")),
    ]);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ropa::fixture::{HOSTILE, assert_inert_markup, assert_inert_text, controller};

    #[test]
    fn no_change_is_reported_as_0_only_if_the_ledger_covers_the_period() {
        for covers_period in [true, false] {
            let report = BreachReport {
                changes: Some(BreachChanges {
                    covers_period,
                    redacted: 2,
                    ..Default::default()
                }),
                ..Default::default()
            };
            let text = report.text();
            let json = report.json();
            assert_eq!(text.contains("unknown, none recorded"), !covers_period);
            assert_eq!(json["changes"]["covers_period"], covers_period);
            assert_eq!(json["changes"]["redacted"], 2);
        }
    }

    #[test]
    fn a_report_has_the_points_of_article_33_and_hostile_texts_stay_text() {
        let text = || HOSTILE.to_owned();
        let report = BreachReport {
            breach: Some(Breach {
                id: "0d".to_owned(),
                description: text(),
                consequences: text(),
                measures: text(),
                assessment: text(),
                delay_reason: text(),
                ..Default::default()
            }),
            controller: Some(controller(HOSTILE)),
            subjects: 3,
            subject_categories: vec![text()],
            data_categories: vec![text()],
            purposes: vec![text()],
            limitations: vec![text()],
            authority_draft: text(),
            people_draft: text(),
            summary: text(),
            ..Default::default()
        };
        let page = report.html();
        let json = report.json();
        assert_inert_markup(&page);
        assert_inert_text(&report.text());
        assert!(
            ["a", "b", "c", "d"]
                .iter()
                .all(|point| page.contains(&format!("33(3)({point})")))
        );
        assert_eq!(page.matches("class=\"break\"").count(), 2);
        assert_eq!(
            (json["breach"].as_str(), json["subjects"].as_u64()),
            (Some("0d"), Some(3))
        );
    }
}
