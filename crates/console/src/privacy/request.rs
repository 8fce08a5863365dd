//! The requests that the company must answer: a rectification, a restriction or a full copy.

use eunoe_client::types::{CaseKind, OpenCaseRequest};
use eunoe_views::export::html::details;
use maud::{Html, html};

use super::person::Person;
use crate::forms::{area, button, select};
use crate::problem::{Problem, ask};
use crate::widgets::card;
use eunoe_views::page::html::inline;

pub(super) fn form(person: &Person<'_>) -> Html {
    let l = person.l;
    let kinds = [
        (CaseKind::Rectification, l.text("ask_rectification")),
        (CaseKind::Restriction, l.text("ask_restriction")),
        (CaseKind::Access, l.text("ask_access")),
    ];
    let fields = html! {
        (select(l.text("ask_for"), "kind", &kinds, 0)) (area(l.text("ask_note"), "note", "")) (button(l.text("ask_send")))
    };
    card(
        l.text("ask"),
        html! { p { (l.text("ask_about")) } (person.form("request", fields)) },
    )
}

/// Sending the form twice opens one case.
pub(super) async fn send(person: &Person<'_>) -> Result<Html, Problem> {
    let l = person.l;
    let query = &person.visit.query;
    let request = OpenCaseRequest {
        kind: query.number("kind")?,
        note: query.get("note").to_owned(),
        ..Default::default()
    };
    let case = ask(person.visit.client().await?.open_case(request))
        .await?
        .case
        .unwrap_or_default();
    Ok(card(
        l.text(case.kind().as_str_name()),
        html! {
            p { (l.text("ask_received")) }
            (details([(l.text("request_number"), inline(&case.id)), (l.text("deadline"), l.day(case.due_time))]))
            p.actions { (person.back()) }
        },
    ))
}
