//! Words the facts of GDPR Art. 15(1) for the person.

use eunoe_client::types::{LegalBasis, ProcessingFacts, PurposeState, SubjectStatus};
use eunoe_views::page::wording::counted;
use eunoe_views::retention::shortening;
use maud::{Markup, html};

use super::html::{block, card, details, inline, list, time, words};

/// Who is responsible for the data.
pub(super) fn controller(facts: &ProcessingFacts) -> Markup {
    let Some(controller) = &facts.controller else {
        return html! { p { "This system has no details of the company. Ask the sender of this copy." } };
    };
    details(&[
        ("Company", inline(&controller.name)),
        ("Address", block(&controller.address)),
        ("Contact", inline(&controller.contact)),
        ("Data protection officer", inline(&controller.dpo)),
    ])
}

/// The purposes, with their legal bases and categories of data.
pub(super) fn purposes(facts: &ProcessingFacts) -> Markup {
    let cards = facts.purposes.iter().map(|purpose| {
        let special = match purpose.special_category_ground.as_str() {
            "" => Markup::default(),
            ground => html! { "Allowed by GDPR Art. 9(2)(" (inline(ground)) ")" },
        };
        let automated = html! { @if purpose.automated_decisions { "May be made" } };
        let rows = [
            ("Description", block(&purpose.description)),
            ("Legal basis", html! { (basis(purpose.basis())) }),
            ("Kinds of data", list(&purpose.categories)),
            ("Details about you", list(&purpose.attributes)),
            ("Sensitive data", special),
            ("Automated decisions", automated),
            ("Shared with", list(&purpose.recipients)),
            ("Retention rule", inline(&purpose.retention_class)),
        ];
        card(inline(&purpose.name), &rows)
    });
    let cards = or_undeclared(cards.collect(), "purposes");
    html! {
        (cards)
        p {
            "The data comes from you, from the other people in your conversations and from the company's "
            "systems."
        }
    }
}

fn basis(basis: LegalBasis) -> &'static str {
    match basis {
        LegalBasis::Consent => "Your consent (GDPR Art. 6(1)(a))",
        LegalBasis::Contract => "A contract with you (GDPR Art. 6(1)(b))",
        LegalBasis::LegalObligation => "A legal obligation (GDPR Art. 6(1)(c))",
        LegalBasis::VitalInterests => "A person's vital interests (GDPR Art. 6(1)(d))",
        LegalBasis::PublicTask => "A task in the public interest (GDPR Art. 6(1)(e))",
        LegalBasis::LegitimateInterests => "Legitimate interests (GDPR Art. 6(1)(f))",
        LegalBasis::Unspecified => "",
    }
}

/// The recipients, and the countries in which the data is stored.
pub(super) fn recipients(facts: &ProcessingFacts) -> Markup {
    let cards = facts.recipients.iter().map(|recipient| {
        let rows = [
            ("Description", block(&recipient.description)),
            ("Country code", inline(&recipient.country)),
        ];
        card(inline(&recipient.name), &rows)
    });
    let cards = or_undeclared(cards.collect(), "recipients");
    html! {
        (cards)
        @if !facts.countries.is_empty() {
            p { "Your data is stored in the countries with these codes: " (list(&facts.countries)) "." }
        }
    }
}

/// The retention rules.
pub(super) fn retention(facts: &ProcessingFacts) -> Markup {
    let days = |count: u32| counted(count.into(), "day", "days");
    let cards = facts.retentions.iter().map(|rule| {
        let closed = match rule.closed_days {
            Some(0) => html! { "Erased when it is closed" },
            Some(count) => html! { "Erased " (days(count)) " after it is closed" },
            None => html! { "Kept, without its expired messages" },
        };
        let rows = [
            ("A message", html! { "Kept for " (days(rule.message_days)) }),
            ("A closed conversation", closed),
            ("Change", inline(&shortening(rule).unwrap_or_default())),
        ];
        card(html! { "Rule " (inline(&rule.retention_class)) }, &rows)
    });
    let cards = or_undeclared(cards.collect(), "retention rules");
    html! { (cards) p { "A legal hold can extend these periods." } }
}

/// The person's rights, and where to complain.
pub(super) fn rights(facts: &ProcessingFacts) -> Markup {
    let controller = facts.controller.as_ref();
    let authority = controller.map_or("", |controller| controller.authority.as_str());
    let right = |name: &str, text: &str| html! { li { strong { (name) "." } " " (text) } };
    html! {
        ul {
            (right(
                "Access and portability",
                "You can get a copy of your data, and take what you provided to another company (GDPR \
                 Art. 15 and 20).",
            ))
            (right("Rectification", "You can have wrong data corrected (Art. 16)."))
            (right("Erasure", "You can ask for your data to be erased (Art. 17)."))
            (right("Restriction", "You can ask for your data to be kept but not used (Art. 18)."))
            (right("Objection", "You can object to the use of your data, and always to marketing (Art. 21)."))
            (right("Withdrawal", "You can withdraw a consent at any time (Art. 7)."))
            (right("Human review", "You can ask for a person to review an automated decision (Art. 22)."))
            (right(
                "Complaint",
                "You can complain to a data protection authority, for example where you live or work \
                 (Art. 77).",
            ))
        }
        p { "To use these rights, contact the company that is responsible for your data." }
        @if !authority.is_empty() {
            p { "The company's supervisory authority is " (inline(authority)) "." }
        }
    }
}

/// What currently applies to the person. Empty if nothing does.
pub(super) fn status(status: &SubjectStatus) -> Markup {
    let SubjectStatus {
        decisions,
        restriction,
        erasure_deferred,
        erasure_pending,
        review_case_id,
        linked,
        linked_visitors,
        // Describes the cluster's backups.
        backed_up: _,
    } = status;
    let items = html! {
        @if let Some(restriction) = restriction {
            li { "The use of your data has been restricted since " (time(restriction.time)) "." }
        }
        @if *erasure_deferred || *erasure_pending {
            li { "Your data will be erased when a legal hold ends." }
        }
        @if !review_case_id.is_empty() {
            li { "A human review of automated decisions about you is open." }
        }
        @if *linked {
            li { "This reference is linked to a known person, whose other data is not in this copy." }
        }
        @if *linked_visitors > 0 {
            li { "Anonymous visitors that are linked to you, and included here: " (linked_visitors) "." }
        }
        @for decision in decisions {
            li {
                "Purpose " (inline(&decision.purpose)) ": "
                (words(decision.state, PurposeState::as_str_name, "PURPOSE_STATE_"))
                " (" (time(decision.time)) ")."
            }
        }
    };
    html! { @if !items.0.is_empty() { ul { (items) } } }
}

fn or_undeclared(cards: Vec<Markup>, what: &str) -> Markup {
    html! {
        @if cards.is_empty() { p { "The company has declared no " (what) " in this system." } }
        @for each in cards { (each) }
    }
}
