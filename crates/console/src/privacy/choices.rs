//! Withdraws a consent or objects to a purpose, after a page that states what follows.

use eunoe_client::types::{
    DescribeSubjectResponse, LegalBasis, ObjectToPurposeRequest, Purpose, PurposeDecision, PurposeState,
    SubjectStatus, WithdrawConsentRequest,
};
use eunoe_views::export::html::{block, details, list as joined};
use eunoe_views::language::Language;
use maud::{Html, html};
use url::form_urlencoded::byte_serialize;

use super::person::Person;
use crate::forms::{area, hidden, irreversible};
use crate::problem::{Problem, ask};
use crate::reply::Reply;
use crate::widgets::card;
use eunoe_views::page::html::inline;

/// What a person can do about a purpose.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Choice {
    Withdraw,
    Object,
}

fn decision<'a>(purpose: &Purpose, status: &'a SubjectStatus) -> Option<&'a PurposeDecision> {
    status.decisions.iter().find(|it| it.purpose == purpose.name)
}

/// Words what applies to a purpose now.
fn state(l: Language, purpose: &Purpose, status: &SubjectStatus) -> &'static str {
    match decision(purpose, status) {
        Some(decision) => l.decision(decision),
        None if purpose.basis() == LegalBasis::Consent => l.text("not_consented"),
        None => l.text(PurposeState::Unspecified.as_str_name()),
    }
}

fn choice(purpose: &Purpose, status: &SubjectStatus) -> Option<Choice> {
    let state = decision(purpose, status).map_or(PurposeState::Unspecified, PurposeDecision::state);
    match (purpose.basis(), state) {
        (LegalBasis::Consent, PurposeState::Consented) => Some(Choice::Withdraw),
        (LegalBasis::Consent, _) => None,
        (_, PurposeState::Unspecified | PurposeState::Active) if purpose.admits_objection() => {
            Some(Choice::Object)
        }
        _ => None,
    }
}

/// Shows each purpose with its state and the person's choice.
pub(super) fn list(person: &Person<'_>, purposes: &[Purpose], status: &SubjectStatus) -> Html {
    let l = person.l;
    html! {
        @for purpose in purposes {
            div.card {
                h3 { (inline(&purpose.description)) }
                (details([
                    (l.text("basis"), html! { (l.text(purpose.basis().as_str_name())) }),
                    (l.text("categories"), joined(&purpose.categories)),
                    (l.text("shared_with"), joined(&purpose.recipients)),
                    (l.text("status"), html! { (state(l, purpose, status)) }),
                ]))
                @if let Some(choice) = choice(purpose, status) {
                    @let name = String::from_iter(byte_serialize(purpose.name.as_bytes()));
                    a.button href={ (person.href("choice")) "&purpose=" (name) } {
                        @if choice == Choice::Withdraw { (l.text("withdraw")) } @else { (l.text("object")) } "…"
                    }
                }
            }
        }
    }
}

/// Returns the purpose that a request names, unless the person has no choice about it now.
fn named<'a>(person: &Person<'_>, described: &'a DescribeSubjectResponse) -> Option<(&'a Purpose, Choice)> {
    let name = person.visit.query.get("purpose");
    let purpose = described
        .facts
        .as_ref()?
        .purposes
        .iter()
        .find(|purpose| purpose.name == name)?;
    Some((purpose, choice(purpose, described.status.as_ref()?)?))
}

pub(super) async fn preview(person: &Person<'_>) -> Result<Reply, Problem> {
    let l = person.l;
    let (_, described) = person.describe().await?;
    let Some((purpose, choice)) = named(person, &described) else {
        return Ok(person.to_first_page());
    };
    let (title, covers) = match choice {
        Choice::Withdraw => (l.text("withdraw"), l.text("withdraw_covers")),
        Choice::Object => (l.text("object"), l.text("object_covers")),
    };
    Ok(Reply::Page(card(
        title,
        html! {
            (details([(l.text("purpose"), block(&purpose.description))]))
            p { (covers) }
            (person.form("choice", html! {
                (hidden("purpose", &purpose.name))
                @if choice == Choice::Object { (area(l.text("your_reasons"), "note", "")) }
                (irreversible(title)) (person.back())
            }))
        },
    )))
}

pub(super) async fn decide(person: &Person<'_>) -> Result<Reply, Problem> {
    let (client, described) = person.describe().await?;
    if let Some((purpose, choice)) = named(person, &described) {
        let subject = described.subject.clone();
        let purpose = purpose.name.clone();
        let note = person.visit.query.get("note").to_owned();
        match choice {
            Choice::Withdraw => drop(
                ask(client.withdraw_consent(WithdrawConsentRequest {
                    subject,
                    purpose,
                    ..Default::default()
                }))
                .await?,
            ),
            Choice::Object => drop(
                ask(client.object_to_purpose(ObjectToPurposeRequest {
                    subject,
                    purpose,
                    note,
                    ..Default::default()
                }))
                .await?,
            ),
        }
    }
    Ok(person.to_first_page())
}
