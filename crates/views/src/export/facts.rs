//! Words the facts of GDPR Art. 15(1) for the person.

use eunoe_client::types::{ProcessingFacts, SubjectStatus};
use maud::{Html, html};

use super::html::{block, card, details, list};
use crate::language::Language;
use crate::page::html::{inline, non_empty};
use crate::retention::shortening;

/// Who is responsible for the data.
pub fn controller(l: Language, facts: &ProcessingFacts) -> Html {
    let Some(controller) = &facts.controller else {
        return html! { p { (l.text("no_company")) } };
    };
    details([
        (l.text("company"), inline(&controller.name)),
        (l.text("address"), block(&controller.address)),
        (l.text("contact"), inline(&controller.contact)),
        (l.text("dpo"), inline(&controller.dpo)),
    ])
}

/// The purposes, with their legal bases and categories of data.
pub(super) fn purposes(l: Language, facts: &ProcessingFacts) -> Html {
    let cards = facts.purposes.iter().map(|purpose| {
        let special = match purpose.special_category_ground.as_str() {
            "" => Html::default(),
            ground => l.with("allowed_by", &[inline(ground)]),
        };
        let automated = html! { @if purpose.automated_decisions { (l.text("may_be_made")) } };
        let rows = [
            (l.text("description"), block(&purpose.description)),
            (l.text("basis"), html! { (l.text(purpose.basis().as_str_name())) }),
            (l.text("categories"), list(&purpose.categories)),
            (l.text("attributes"), list(&purpose.attributes)),
            (l.text("sensitive"), special),
            (l.text("automated"), automated),
            (l.text("shared_with"), list(&purpose.recipients)),
            (
                l.text("retention_rule"),
                l.retention_class(&purpose.retention_class),
            ),
        ];
        card(inline(&purpose.name), rows)
    });
    html! { (or_else(cards.collect(), l.text("no_purposes"))) p { (l.text("source")) } }
}

/// The recipients, and the countries in which the data is stored.
pub fn recipients(l: Language, facts: &ProcessingFacts) -> Html {
    let cards = facts.recipients.iter().map(|recipient| {
        let rows = [
            (l.text("description"), block(&recipient.description)),
            (l.text("country"), inline(&recipient.country)),
        ];
        card(inline(&recipient.name), rows)
    });
    html! {
        (or_else(cards.collect(), l.text("no_recipients")))
        @if !facts.countries.is_empty() { p { (l.with("countries", &[list(&facts.countries)])) } }
    }
}

/// The retention rules.
pub fn retention(l: Language, facts: &ProcessingFacts) -> Html {
    let days = |count: u32| match count {
        1 => l.with("day", &[html! { (count) }]),
        _ => l.with("days", &[html! { (count) }]),
    };
    let cards = facts.retentions.iter().map(|rule| {
        let closed = match rule.closed_days {
            Some(0) => l.with("erased_on_close", &[]),
            Some(count) => l.with("erased_after", &[days(count)]),
            None => l.with("kept_closed", &[]),
        };
        let change = shortening(rule).map(|_| l.with("shorter", &[l.time(rule.in_force_time)]));
        let rows = [
            (
                l.text("a_message"),
                l.with("kept_for", &[days(rule.message_days)]),
            ),
            (l.text("a_closed"), closed),
            (l.text("change"), change.unwrap_or_default()),
        ];
        card(l.with("rule", &[l.retention_class(&rule.retention_class)]), rows)
    });
    html! { (or_else(cards.collect(), l.text("no_rules"))) p { (l.text("hold_extends")) } }
}

/// The person's rights, and where to complain.
pub fn rights(l: Language, facts: &ProcessingFacts) -> Html {
    let rights = [
        l.text("right_access"),
        l.text("right_rectify"),
        l.text("right_erase"),
        l.text("right_restrict"),
        l.text("right_object"),
        l.text("right_withdraw"),
        l.text("right_review"),
        l.text("right_complain"),
    ];
    html! {
        ul {
            @for (name, text) in rights.iter().filter_map(|right| right.split_once(". ")) {
                li { strong { (name) "." } " " (text) }
            }
        }
        p { (l.text("use_rights")) }
        (authority(l, facts))
    }
}

/// Names the company's supervisory authority. Empty if it has declared none.
pub(crate) fn authority(l: Language, facts: &ProcessingFacts) -> Html {
    let name = facts
        .controller
        .as_ref()
        .map_or("", |controller| controller.authority.as_str());
    html! { @if !name.is_empty() { p { (l.with("authority", &[inline(name)])) } } }
}

/// What currently applies to the person. Empty if nothing does.
pub(super) fn status(l: Language, status: &SubjectStatus) -> Html {
    let SubjectStatus {
        decisions,
        restriction,
        // These are worded together.
        erasure_deferred: _,
        erasure_pending: _,
        review_case_id,
        linked,
        linked_visitors,
        // Describes the cluster's backups.
        backed_up: _,
    } = status;
    let items = html! {
        @if let Some(restriction) = restriction { li { (l.with("restricted_since", &[l.time(restriction.time)])) } }
        @if let Some(deferral) = l.deferral(status) { li { (deferral) } }
        @if !review_case_id.is_empty() { li { (l.text("review_open")) } }
        @if *linked { li { (l.text("is_linked")) } }
        @if *linked_visitors > 0 { li { (l.with("linked_visitors", &[html! { (linked_visitors) }])) } }
        @for decision in decisions {
            @let state = html! { (l.decision(decision)) };
            li { (l.with("purpose_state", &[inline(&decision.purpose), state])) " (" (l.time(decision.time)) ")." }
        }
    };
    html! { @if let Some(items) = non_empty(items) { ul { (items) } } }
}

fn or_else(cards: Vec<Html>, if_none: &str) -> Html {
    html! {
        @if cards.is_empty() { p { (if_none) } }
        @for each in cards { (each) }
    }
}

#[cfg(test)]
mod tests {
    use eunoe_client::types::{PurposeDecision, PurposeState};

    use super::*;

    #[test]
    fn a_paused_consent_and_a_deferred_erasures_restriction_are_named() {
        for is_blocked in [false, true] {
            let consent = PurposeDecision {
                state: PurposeState::Consented.into(),
                paused: is_blocked,
                ..Default::default()
            };
            let person = SubjectStatus {
                decisions: vec![consent],
                erasure_deferred: is_blocked,
                erasure_pending: !is_blocked,
                ..Default::default()
            };
            let text = status(Language::En, &person).into_string();
            let found = ["deferred", "paused", "restricted"].map(|word| text.contains(word));
            assert_eq!(found, [true, is_blocked, is_blocked], "{text}");
        }
    }
}
