//! One person: what is stored, their consents, restriction, holds, recipients, cases and readers.

use eunoe_cli_common::json::short;
use eunoe_client::Client;
use eunoe_client::types::{
    DescribeSubjectRequest, DescribeSubjectResponse, LiftRestrictionRequest, PurposeDecision,
};
use eunoe_views::page::country;
use eunoe_views::page::wording::{counted, listed};
use maud::{Html, html};

use super::case::record::{further_forms, open_form};
use super::{cases, holds, readers};
use crate::forms::{self, button, folded, form};
use crate::problem::{Problem, ask};
use crate::visit::Visit;
use crate::widgets::{Tone, aside, badge, card, facts, table, text, time, words};

pub(super) async fn describe(client: &Client, subject: &str) -> Result<DescribeSubjectResponse, Problem> {
    ask(client.describe_subject(DescribeSubjectRequest {
        subject: subject.to_owned(),
        ..Default::default()
    }))
    .await
}

pub(crate) async fn page(visit: &Visit) -> Result<Html, Problem> {
    let client = visit.client().await?;
    let person = describe(&client, &visit.query.subject()?).await?;
    let readers = readers::section(visit, &client, &person.subject).await;
    let status = person.status.clone().unwrap_or_default();
    let known = person.facts.clone().unwrap_or_default();
    let recipients = known.recipients.iter().map(|recipient| {
        let purposes = known
            .purposes
            .iter()
            .filter(|purpose| purpose.recipients.contains(&recipient.name));
        let purposes = Vec::from_iter(purposes.map(|purpose| purpose.name.clone()));
        [
            html! { (text(&recipient.name)) (aside(&recipient.description)) },
            text(&country::name(&recipient.country)),
            text(&listed(&purposes)),
        ]
    });
    let lift = html! {
        (forms::person(&person.subject))
        label.choice { input type="checkbox" name="informed" required; "I have informed the person (Art. 18(3))" }
        (button("Lift the restriction"))
    };
    Ok(html! {
        (card("What is stored", html! {
            (stored(&person))
            @if status.restriction.is_some() || status.erasure_deferred { (form(visit, "lift", lift)) }
        }))
        (card("Requests", html! {
            (table(&cases::COLUMNS, person.cases.iter().map(cases::row), "No request of this person is recorded."))
            h3 { "Record a new request" }
            (open_form(visit, &person.subject))
            @if person.has_data { (further_forms(visit, &person)) }
        }))
        (card("Consents and objections", table(&["Purpose", "State", "Since"], status.decisions.iter().map(decision), "The person has made no choice.")))
        (card("Legal holds", html! {
            (table(&holds::COLUMNS, person.holds.iter().map(|hold| holds::row(visit, hold)), "No hold keeps this person's data."))
            (folded("Place a hold on this person", holds::place_form(visit, forms::person(&person.subject))))
        }))
        (card("Recipients that may have their data", table(&["Recipient", "Country", "Purposes"], recipients, "The processing policy names no recipient.")))
        (card("Who read or exported their data", readers))
    })
}

/// Shows a person's reference, and what is stored about them.
pub(super) fn stored(person: &DescribeSubjectResponse) -> Html {
    let stored = person.stored.clone().unwrap_or_default();
    let status = person.status.clone().unwrap_or_default();
    let conversations = html! {
        (stored.conversations)
        @if stored.last_time.is_some() { small { "From " (time(stored.first_time)) " to " (time(stored.last_time)) } }
    };
    let processing = html! {
        @if let Some(restriction) = status.restriction { (badge(Tone::Warn, "Restricted")) small { "Since " (time(restriction.time)) } }
        @else if status.erasure_deferred { (badge(Tone::Warn, "Restricted")) small { "Until the erasure starts" } }
        @else { "Not restricted" }
        @if status.erasure_deferred || status.erasure_pending { " " (badge(Tone::Warn, "Erasure deferred")) }
        @if person.held { " " (badge(Tone::Warn, "Legal hold")) }
    };
    let mut rows = vec![
        ("Reference", html! { strong { (text(&person.subject)) } }),
        ("Conversations", conversations),
        ("Attributes", text(&listed(&stored.attributes))),
        ("Processing", processing),
    ];
    if status.linked_visitors > 0 {
        rows.push((
            "Includes",
            text(&counted(
                status.linked_visitors.into(),
                "linked visitor",
                "linked visitors",
            )),
        ));
    }
    if status.linked {
        rows.push((
            "Linked",
            text("This visitor is linked to a known person, whose other data is not included."),
        ));
    }
    html! {
        @if !person.has_data { p.notice.warn { "Nothing is stored under this reference. The person may be stored under another one." } }
        (facts(rows))
    }
}

fn decision(decision: &PurposeDecision) -> [Html; 3] {
    let state = words(short(decision.state().as_str_name(), "PURPOSE_STATE_"));
    [
        text(&decision.purpose),
        html! { (state) @if decision.paused { (aside("Paused: the purpose has changed since")) } },
        time(decision.time),
    ]
}

pub(crate) async fn lift(visit: &Visit) -> Result<Html, Problem> {
    let request = LiftRestrictionRequest {
        subject: visit.query.subject()?,
        informed: !visit.query.get("informed").is_empty(),
        ..Default::default()
    };
    ask(visit.client().await?.lift_restriction(request)).await?;
    page(visit).await
}
