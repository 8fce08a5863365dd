//! Erases the person of a case, after a page that states what this covers.

use eunoe_client::erasure_types::{ErasureReason, RequestErasureRequest, Target};
use eunoe_views::page::wording::{counted, listed};
use maud::{Html, html};

use super::actions::to_case;
use super::state::{State, named_case};
use crate::forms::{choose, form, hidden, irreversible, once};
use crate::problem::Problem;
use crate::reply::Reply;
use crate::visit::{TICKET_LIFETIME, Ticket, Visit};
use crate::widgets::{card, code, text};

pub(crate) async fn preview(visit: &Visit) -> Result<Html, Problem> {
    let state = State::read(visit, &visit.client().await?).await?;
    let person = state
        .person
        .ok_or_else(|| Problem::not_now("the person's data is no longer readable"))?;
    if !person.has_data {
        return Err(Problem::not_now(
            "nothing is stored under this reference, so there is nothing to erase",
        ));
    }
    let stored = person.stored.unwrap_or_default();
    let linked = person.status.unwrap_or_default().linked_visitors;
    let recipients = Vec::from_iter(
        person
            .facts
            .unwrap_or_default()
            .recipients
            .into_iter()
            .map(|it| it.name),
    );
    let waits = [
        (0, "Now"),
        (86_400, "In a day; I can cancel until then"),
        (604_800, "In a week; I can cancel until then"),
    ];
    Ok(card(
        "What the erasure covers",
        html! {
            p { "You are about to erase " strong { (text(&person.subject)) } ". This covers:" }
            ul {
                li { "Their data in " (counted(stored.conversations, "conversation", "conversations")) ". A support conversation about them is erased as a whole, with its replies and files." }
                @if stored.shared_conversations > 0 { li { strong { "The messages of other visitors in " (stored.shared_conversations) " of these conversations." } } }
                li { "Their attributes: " (text(&listed(&stored.attributes))) "." }
                li { "Their consents, their access ledger, and the notes of their cases. The file number, dates and steps of this case remain." }
                @if linked > 0 { li { (counted(linked.into(), "visitor who is", "visitors who are")) " linked to them." } }
            }
            p { "Recipients that may be notified, and must erase their own copies: " (text(&listed(&recipients))) "." }
            p { "It does not cover your other systems, or mentions of the person in other people's messages that are not marked as being about them." }
            @if person.held {
                p.notice.warn { "A legal hold keeps some of this data. The person is restricted, and erased when the last hold is released. If you choose Now, their own support conversations that no hold covers are erased immediately, and so are their attributes, except those that identify them." }
            }
            @if state.case.file_number.is_empty() {
                p.notice { "The case has no file number. After the erasure it no longer shows whom to answer, so note its number: " (code(&state.case.id)) }
            }
            (form(visit, "erase", html! {
                p { "The data is no longer served from your click on. Unless you choose to wait, " strong { "this cannot be undone" } "." }
                (hidden("id", &state.case.id)) (once())
                (choose("Destroy the keys", "wait", &waits))
                (irreversible("Erase this person"))
                a.button href={ "case?id=" (state.case.id) } { "Back" }
            }))
        },
    ))
}

pub(crate) async fn request(visit: &Visit) -> Result<Reply, Problem> {
    let client = visit.client().await?;
    let (case, _) = named_case(visit, &client).await?;
    // The form may be sent twice.
    if case.subject.is_empty() {
        return Ok(to_case(&case.id));
    }
    let request = RequestErasureRequest {
        target: Some(Target::Subject(case.subject)),
        request_id: visit.query.get("request").to_owned(),
        reason: ErasureReason::SubjectRequest.into(),
        urgent: true,
        hold_seconds: visit.query.choice("wait")?,
        case_id: case.id.clone(),
        accept_deferral: true,
        ..Default::default()
    };
    // The SDK limits the wait. An earlier end would lose the ticket.
    let requested = Box::pin(client.erasures().request(request)).await?;
    if let Some(ticket) = Ticket::of(requested) {
        visit.console.tickets.insert(&case.id, ticket, TICKET_LIFETIME);
    }
    Ok(to_case(&case.id))
}
