//! The requests of data subjects, earliest deadline first.

use eunoe_cli_common::context::tenant_client_as;
use eunoe_cli_common::json::short;
use eunoe_cli_common::options::Global;
use eunoe_client::types::{Case, CaseKind, CaseOutcome, ListCasesRequest};
use eunoe_types::Role;
use maud::{Html, html};

use crate::layout::CASES;
use crate::problem::{Problem, ask};
use crate::query::{Query, ROWS};
use crate::widgets::{Tone, aside, badge, card, code, table, text, time, words};

pub(super) const COLUMNS: [&str; 5] = ["Deadline", "Status", "Right", "Person", "Case"];

pub(crate) async fn page(global: &Global, query: &Query) -> Result<Html, Problem> {
    let client = ask(tenant_client_as(global, Role::Dpo)).await?;
    let request = ListCasesRequest {
        closed: query.closed,
        page_size: ROWS.into(),
        page_token: query.after.clone(),
        ..Default::default()
    };
    let listed = ask(client.list_cases(request)).await?;
    let (title, if_empty) = match query.closed {
        true => ("Closed cases", "No case has been closed."),
        false => (
            "Open cases, earliest deadline first",
            "No case is open. To record a request, find its person under People.",
        ),
    };
    Ok(html! {
        nav.tabs aria-label="Cases" {
            a href="cases" aria-current=[(!query.closed).then_some("true")] { "Open" }
            a href="cases?closed" aria-current=[query.closed.then_some("true")] { "Closed" }
        }
        (card(title, html! {
            (table(&COLUMNS, listed.cases.iter().map(row), if_empty))
            (query.pager(CASES.path, &listed.next_page_token))
        }))
    })
}

pub(super) fn status(case: &Case) -> Html {
    let outcome = words(short(case.outcome().as_str_name(), "CASE_OUTCOME_"));
    match (case.outcome() == CaseOutcome::Unspecified, case.overdue) {
        (true, true) => badge(Tone::Bad, "Overdue"),
        (true, false) => badge(Tone::Plain, "Open"),
        (false, true) => badge(Tone::Warn, &format!("{outcome} late")),
        (false, false) if case.outcome() == CaseOutcome::Fulfilled => badge(Tone::Good, &outcome),
        (false, false) => badge(Tone::Plain, &outcome),
    }
}

pub(super) fn row(case: &Case) -> [Html; 5] {
    let (right, article) = right(case.kind());
    [
        html! {
            strong { (time(case.due_time)) }
            small { "Received " (time(case.receive_time)) }
            @if case.extend_time.is_some() { small { "Extended. " (text(&case.extension_reason)) } }
        },
        html! { (status(case)) (aside(&case.ground)) },
        html! { (right) (aside(article)) (aside(&case.purpose)) },
        html! {
            @if case.subject.is_empty() { span.soft { "Erased" } } @else { (text(&case.subject)) }
            (aside(&case.note))
        },
        html! { a.id href={ "case?id=" (case.id) } { (code(&case.id)) } (aside(&case.file_number)) },
    ]
}

/// Returns the right's name and its article.
pub(super) fn right(kind: CaseKind) -> (&'static str, &'static str) {
    match kind {
        CaseKind::Access => ("Access", "Art. 15"),
        CaseKind::Rectification => ("Rectification", "Art. 16"),
        CaseKind::Erasure => ("Erasure", "Art. 17"),
        CaseKind::Restriction => ("Restriction", "Art. 18"),
        CaseKind::Portability => ("Portability", "Art. 20"),
        CaseKind::Objection => ("Objection", "Art. 21"),
        CaseKind::Review => ("Human review", "Art. 22"),
        CaseKind::Unspecified => ("Unknown", ""),
    }
}
