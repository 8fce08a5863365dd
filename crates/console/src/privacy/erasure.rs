//! A person's own erasure, and its receipt.

use eunoe_client::erasure_types::{ErasureReason, ErasureState, RequestErasureRequest, Target};
use eunoe_views::confirmation::{erasure_state, recipient_state};
use eunoe_views::export::html::{details, list};
use maud::{Html, html};

use super::person::Person;
use crate::evidence::{Checked, check, recipients};
use crate::forms::{irreversible, once, refresh};
use crate::problem::{Problem, ask};
use crate::reply::Reply;
use crate::visit::{TICKET_LIFETIME, Ticket};
use crate::widgets::card;
use eunoe_views::page::html::inline;

pub(super) async fn preview(person: &Person<'_>) -> Result<Reply, Problem> {
    let l = person.l;
    let (_, described) = person.describe().await?;
    if !described.has_data {
        return Ok(person.to_first_page());
    }
    let names = Vec::from_iter(
        described
            .facts
            .unwrap_or_default()
            .recipients
            .into_iter()
            .map(|it| it.name),
    );
    Ok(Reply::Page(card(
        l.text("erase"),
        html! {
            (person.whose(&described.subject))
            p { (l.text("erase_covers")) " " (l.text("erase_hold")) }
            @if !names.is_empty() { p { (l.with("erase_recipients", &[list(&names)])) } }
            p { (l.text("only_this_system")) }
            p { strong { (l.text("erase_final")) } }
            (person.form("erase", html! { (once()) (irreversible(l.text("erase_now"))) (person.back()) }))
        },
    )))
}

pub(super) async fn request(person: &Person<'_>) -> Result<Reply, Problem> {
    let (client, described) = match person.describe().await {
        // The form may be sent twice.
        Err(problem) if problem.reason == "ERASED" => return Ok(person.to_first_page()),
        Ok((_, described)) if !described.has_data => return Ok(person.to_first_page()),
        found => found?,
    };
    let request = RequestErasureRequest {
        target: Some(Target::Subject(described.subject)),
        request_id: person.visit.query.get("request").to_owned(),
        reason: ErasureReason::SubjectRequest.into(),
        // The receipt must exist before the link expires.
        urgent: true,
        accept_deferral: true,
        ..Default::default()
    };
    // The SDK limits the wait. An earlier end would lose the ticket.
    match Box::pin(client.erasures().request(request))
        .await
        .map_err(Problem::from)
    {
        Ok(requested) => {
            if let Some(ticket) = Ticket::of(requested) {
                person
                    .visit
                    .console
                    .tickets
                    .insert(person.token, ticket, TICKET_LIFETIME);
            }
        }
        Err(problem) if problem.reason == "ERASED" => {}
        Err(problem) => return Err(problem),
    }
    Ok(person.to_first_page())
}

/// Shows the erasure of a link whose person is no longer readable.
pub(super) async fn progress(person: &Person<'_>) -> Result<Html, Problem> {
    let l = person.l;
    let console = &person.visit.console;
    let Some(ticket) = console.tickets.get(person.token) else {
        return Ok(html! { p.notice { (l.text("link_ended")) } });
    };
    let client = person.visit.client().await?;
    let erasures = client.erasures().with_ticket(&ticket.text);
    let erasure = ask(erasures.get(&ticket.erasure)).await?;
    let issued = match erasure.state() == ErasureState::Destroyed {
        // The log may need a moment for the receipt.
        true => ask(erasures.receipt_with_annex(&ticket.erasure)).await.ok(),
        false => None,
    };
    Ok(card(
        l.text("your_erasure"),
        html! {
            p { strong { (erasure_state(l, &erasure)) } }
            (details([(l.text("erasure_number"), inline(&erasure.id))]))
            @if let Some(issued) = &issued {
                @let checked = check(console, &erasure.id, issued, Some(&ticket));
            p.notice.good[matches!(checked, Checked::Valid)].bad[matches!(checked, Checked::Invalid(_))] {
                @match checked {
                    Checked::TestVault => { (l.text("receipt_valid")) " " (l.text("test_vault")) },
                        Checked::Valid => (l.text("receipt_valid")),
                        Checked::OnEvidence => (l.text("receipt_on_evidence")),
                        Checked::Invalid(_) => (l.text("receipt_invalid")),
                        Checked::Unchecked => (l.text("receipt_unchecked")),
                    }
                }
                @for recipient in recipients(issued)? { p { (recipient_state(l, &recipient)) } }
            } @else {
                p { (l.text("receipt_later")) }
                (refresh(l.text("refresh"), 3))
            }
            p { (l.text("only_this_system")) }
            p { (l.text("ticket_about")) }
            p.actions {
                @if issued.is_some() { a.button.primary href=(person.href("receipt")) { (l.text("get_receipt")) } }
                a.button href=(person.href("ticket")) { (l.text("get_ticket")) }
                @if !ticket.linked.is_empty() {
                    a.button href=(person.href("linked-tickets")) { (l.text("get_linked_tickets")) }
                }
            }
            @if issued.is_some() { p { a href="verify" { (l.text("verify_yourself")) } ". " (l.text("verify_about")) } }
        },
    ))
}

fn kept(person: &Person<'_>) -> Result<Ticket, Problem> {
    person
        .visit
        .console
        .tickets
        .get(person.token)
        .ok_or_else(|| Problem::not_found(""))
}

pub(super) async fn receipt(person: &Person<'_>) -> Result<(String, String), Problem> {
    let ticket = kept(person)?;
    let client = person.visit.client().await?;
    let receipt = ask(client
        .erasures()
        .with_ticket(ticket.text)
        .receipt(&ticket.erasure))
    .await?;
    Ok((format!("{}.eunoe-receipt", ticket.erasure), receipt))
}

/// The tickets name the person, so a node must still accept the link.
async fn readable(person: &Person<'_>) -> Result<Ticket, Problem> {
    let ticket = kept(person)?;
    let client = person.visit.client().await?;
    ask(client.erasures().with_ticket(&ticket.text).get(&ticket.erasure)).await?;
    Ok(ticket)
}

pub(super) async fn ticket(person: &Person<'_>) -> Result<(String, String), Problem> {
    let ticket = readable(person).await?;
    Ok((format!("{}.eunoe-ticket", ticket.erasure), ticket.text))
}

pub(super) async fn linked_tickets(person: &Person<'_>) -> Result<Reply, Problem> {
    readable(person).await?.linked_archive()
}
