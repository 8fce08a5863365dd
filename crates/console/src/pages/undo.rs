//! Releases a hold or cancels an erasure, each after a page that states what follows.

use eunoe_client::types::{ListHoldsRequest, ReleaseHoldRequest};
use maud::{Html, html};

use super::holds::{deferred, deferred_target};
use crate::forms::{form, hidden, irreversible};
use crate::problem::{Problem, ask};
use crate::reply::Reply;
use crate::visit::Visit;
use crate::widgets::{card, code, text};

pub(crate) async fn preview_release(visit: &Visit) -> Result<Html, Problem> {
    let id = visit.query.id()?;
    let client = visit.client().await?;
    let holds = ask(client.list_holds(ListHoldsRequest::default())).await?.holds;
    let hold = holds
        .iter()
        .find(|hold| hold.id == id)
        .ok_or_else(|| Problem::not_found("no such hold; it may be released already"))?;
    let mut starting = deferred(&client).await?;
    starting.retain(|erasure| erasure.hold_ids == [id]);
    Ok(card(
        "What the release covers",
        html! {
            p {
                "You are about to release the hold on "
                @if hold.conversation_id.is_empty() { strong { (text(&hold.subject)) } } @else { "the conversation " (code(&hold.conversation_id)) }
                ". Unless another hold keeps it, data whose retention period or purpose has ended is then erased. "
                strong { "That cannot be undone." }
            }
            @if starting.is_empty() { p { "No deferred erasure waits only for this hold." } } @else {
                p { "These deferred erasures wait only for this hold:" }
                ul { @for erasure in &starting { li { (deferred_target(erasure)) @if erasure.needs_decision { ". It needs your decision, and will not start by itself." } } } }
            }
            (form(visit, "release", html! { (hidden("id", id)) (irreversible("Release the hold")) a.button href="holds" { "Back" } }))
        },
    ))
}

pub(crate) async fn release(visit: &Visit) -> Result<Reply, Problem> {
    let request = ReleaseHoldRequest {
        hold_id: visit.query.id()?.to_owned(),
        ..Default::default()
    };
    ask(visit.client().await?.release_hold(request)).await?;
    Ok(Reply::Redirect("holds".to_owned()))
}

pub(crate) async fn preview_cancel(visit: &Visit) -> Result<Html, Problem> {
    let id = visit.query.id()?;
    Ok(card(
        "What the cancellation covers",
        html! {
            p { "You are about to cancel the erasure " (code(id)) ". Its data is kept and served again, apart from what is already removed." }
            p { "The person may have been informed that their data is unreadable, so inform them of the change. To erase the data later, request a new erasure." }
            (form(visit, "cancel", html! { (hidden("id", id)) (irreversible("Cancel the erasure")) a.button href="erasures" { "Back" } }))
        },
    ))
}

pub(crate) async fn cancel(visit: &Visit) -> Result<Reply, Problem> {
    let id = visit.query.id()?;
    let cancelled = ask(visit.client().await?.erasures().cancel(id)).await?;
    // The deferred erasures are listed with the holds.
    Ok(Reply::Redirect(match cancelled.fence_time {
        Some(_) => format!("erasure?id={id}"),
        None => "holds".to_owned(),
    }))
}
