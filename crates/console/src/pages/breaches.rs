//! Personal data breaches with their deadlines, and the unusual readers that may indicate one.

use eunoe_client::accountability_types::{Breach, BreachRisk, ListUnusualReadersRequest, UnusualReader};
use eunoe_views::accesses::accessor_text;
use eunoe_views::breach::{Revocation, scope_text};
use eunoe_views::page::wording::capitalized;
use eunoe_views::queries::list_breaches;
use maud::{Html, html};

use super::breach::open_form;
use crate::forms::folded;
use crate::layout::BREACHES;
use crate::problem::{Problem, ask};
use crate::query::ROWS;
use crate::visit::Visit;
use crate::widgets::{Tone, aside, badge, card, code, sentence, table, text, time};

pub(super) const COLUMNS: [&str; 5] = ["Deadline", "Authority", "Risk", "Compromised", "Breach"];

pub(crate) async fn page(visit: &Visit) -> Result<Html, Problem> {
    let client = visit.client().await?;
    let query = &visit.query;
    let (all, unusual) = tokio::join!(
        ask(list_breaches(&client)),
        ask(client.list_unusual_readers(ListUnusualReadersRequest::default())),
    );
    let mut all = all?;
    all.sort_by_key(|breach| !breach.awaits_notification);
    let (breaches, next) = query.rows(&all)?;
    Ok(html! {
        (card("Breaches, open notifications first", html! {
            (table(
                &COLUMNS,
                breaches.iter().map(row),
                "No breach is recorded.",
            ))
            (query.pager(BREACHES.path, &next))
            (folded("Record a breach", open_form(visit)))
        }))
        (card("Unusual readers in the last seven days", match unusual {
            Err(problem) => problem.notice(),
            Ok(unusual) => readers(&unusual.readers),
        }))
    })
}

pub(super) fn row(breach: &Breach) -> [Html; 5] {
    let authority = match breach.authority_time {
        Some(_) => html! { (badge(Tone::Good, "Notified")) small { (time(breach.authority_time)) } },
        None if breach.overdue => badge(Tone::Bad, "Overdue"),
        None if breach.awaits_notification => badge(Tone::Warn, "To be notified"),
        None => badge(Tone::Plain, "Not required"),
    };
    let risk = match breach.risk() {
        BreachRisk::Unspecified => "Not assessed",
        BreachRisk::Unlikely => "Unlikely",
        BreachRisk::Likely => "Likely",
        BreachRisk::High => "High",
    };
    [
        html! { strong { (time(breach.due_time)) } small { "Aware since " (time(breach.aware_time)) } },
        authority,
        html! {
            (risk)
            @if breach.people_time.is_some() {
                small { "People notified " (time(breach.people_time)) }
            } @else if breach.risk() == BreachRisk::High {
                (aside("People not notified yet"))
            }
        },
        html! {
            (text(&capitalized(&scope_text(breach))))
            (aside(&breach.description))
            @if let Some(revocation) = Revocation::of(breach, None) {
                small { "To revoke: " (code(&revocation.command)) }
                small { (revocation.note) }
            }
        },
        html! { a.id href={ "breach?id=" (breach.id) } { (code(&breach.id)) } },
    ]
}

fn readers(readers: &[UnusualReader]) -> Html {
    let rows = readers.iter().take(ROWS.into()).map(|one| {
        [
            time(one.hour_time),
            text(&one.reader.as_ref().map(accessor_text).unwrap_or_default()),
            html! { (one.people) ", usually " (one.usual_people) },
            html! { (one.node_id) },
        ]
    });
    html! {
        (table(&["Hour", "Reader", "People read", "Node"], rows, "No unusual reader was detected."))
        @if readers.len() > ROWS.into() {
            p.soft { (sentence(&format!("`eunoe breach readers` lists all {}", readers.len()))) }
        }
    }
}
