//! The legal holds in effect, earliest review date first, and the erasures that they defer.

use eunoe_cli_common::json::short;
use eunoe_client::types::place_hold_request::Target;
use eunoe_client::types::{
    DeferredErasure, Hold, HoldGround, ListDeferredErasuresRequest, ListHoldsRequest, PlaceHoldRequest,
};
use eunoe_client::{Client, input};
use maud::{Html, html};

use crate::forms::{action_link, area, choose, field, folded, form, once, primary};
use crate::layout::HOLDS;
use crate::problem::{Problem, ask};
use crate::query::ROWS;
use crate::reply::Reply;
use crate::visit::Visit;
use crate::widgets::{Tone, aside, badge, card, code, table, text, time, words};

pub(super) const COLUMNS: [&str; 5] = ["Review", "Status", "Ground", "Held data", "Hold"];

pub(crate) async fn page(visit: &Visit) -> Result<Html, Problem> {
    let client = visit.client().await?;
    let query = &visit.query;
    let listed = ask(client.list_holds(ListHoldsRequest::default())).await?;
    let (holds, next) = query.rows(&listed.holds)?;
    let conversation = field("The conversation's reference", "conversation", "text", "", true);
    Ok(html! {
        (card("Holds, earliest review first", html! {
            (table(&COLUMNS, holds.iter().map(|hold| row(visit, hold)), "No hold is in effect."))
            (query.pager(HOLDS.path, &next))
            p { "To hold all conversations of a person, " a href="people" { "find the person" } "." }
            (folded("Place a hold on one conversation", place_form(visit, conversation)))
        }))
        (card("Deferred erasures", match deferred(&client).await {
            Err(problem) => problem.notice(),
            Ok(all) => html! {
                (table(&["Target", "Requested", "Status", "Action"], all.iter().take(ROWS.into()).map(|it| deferred_row(visit, it)), "No erasure is deferred."))
                @if all.len() > ROWS.into() { p.soft { (code("eunoe hold deferred")) " lists all " (all.len()) "." } }
            },
        }))
    })
}

/// Returns all deferred erasures.
pub(super) async fn deferred(client: &Client) -> Result<Vec<DeferredErasure>, Problem> {
    ask(async {
        let mut all = Vec::new();
        let mut page_token = String::new();
        loop {
            let page = client
                .list_deferred_erasures(ListDeferredErasuresRequest {
                    page_token,
                    ..Default::default()
                })
                .await?;
            all.extend(page.erasures);
            page_token = page.next_page_token;
            if page_token.is_empty() {
                return Ok::<_, Problem>(all);
            }
        }
    })
    .await
}

/// Names what a deferred erasure is for.
pub(super) fn deferred_target(erasure: &DeferredErasure) -> Html {
    match (erasure.subject.as_str(), erasure.conversation_id.as_str()) {
        ("", "") => text("A person without a stored reference, and any visitors who are linked to them"),
        ("", id) => html! { "The conversation " (code(id)) },
        (subject, _) => text(subject),
    }
}

fn deferred_row(visit: &Visit, erasure: &DeferredErasure) -> [Html; 4] {
    let status = match (
        erasure.hold_ids.is_empty(),
        erasure.needs_decision,
        erasure.awaits_confirmation,
    ) {
        (_, true, _) => {
            html! { (badge(Tone::Bad, "Needs your decision")) (aside("It would erase more than was asked. Cancel it, or request it again.")) }
        }
        (false, false, _) => badge(Tone::Plain, "Waits for a hold"),
        (true, false, true) => badge(Tone::Warn, "Waits for the confirmation of a restore"),
        (true, false, false) => badge(Tone::Plain, "About to start"),
    };
    [
        deferred_target(erasure),
        time(erasure.request_time),
        status,
        action_link(visit, "cancel", &erasure.id, "Cancel…"),
    ]
}

/// The form that places a hold. `target` is the field that names a person or a conversation.
pub(super) fn place_form(visit: &Visit, target: Html) -> Html {
    let grounds = [
        (HoldGround::LegalClaims, "Legal claims"),
        (HoldGround::LegalObligation, "A legal obligation or public task"),
        (HoldGround::Expression, "Freedom of expression"),
        (HoldGround::PublicHealth, "Public health"),
        (HoldGround::Archiving, "Archiving, research or statistics"),
    ];
    form(
        visit,
        "place-hold",
        html! {
            (target) (once())
            (choose("Ground (Art. 17(3))", "ground", &grounds))
            (field("Review on", "review", "date", "", true))
            (area("Note on the hold", "note", ""))
            (primary("Place the hold"))
        },
    )
}

pub(crate) async fn place(visit: &Visit) -> Result<Reply, Problem> {
    let query = &visit.query;
    let request = PlaceHoldRequest {
        target: Some(match query.get("conversation") {
            "" => Target::Subject(query.subject()?),
            reference => Target::Conversation(input::by_ref(reference)),
        }),
        ground: query.choice("ground")?,
        review_time: query.time("review")?,
        note: query.get("note").to_owned(),
        request_id: query.get("request").to_owned(),
        ..Default::default()
    };
    let running = ask(visit.client().await?.place_hold(request)).await?.erasure_ids;
    if running.is_empty() {
        return Ok(Reply::Redirect(HOLDS.path.to_owned()));
    }
    Ok(Reply::Page(card(
        "The hold is placed, but erasures had already started",
        html! {
            p { "They cover data that the hold would keep, and the hold does not stop them. Cancel those that you need to:" }
            ul { @for id in &running { li { a href={ "erasure?id=" (id) } { (code(id)) } } } }
        },
    )))
}

pub(super) fn row(visit: &Visit, hold: &Hold) -> [Html; 5] {
    let ground = words(short(hold.ground().as_str_name(), "HOLD_GROUND_"));
    [
        html! { strong { (time(hold.review_time)) } small { "Placed " (time(hold.place_time)) } },
        match hold.review_due {
            true => badge(Tone::Bad, "Review due"),
            false => badge(Tone::Plain, "In effect"),
        },
        html! { (ground) (aside(&hold.note)) },
        match hold.conversation_id.as_str() {
            "" => html! { (text(&hold.subject)) (aside("All conversations of this person")) },
            id => html! { (code(id)) (aside("One conversation")) },
        },
        html! { span.id { (code(&hold.id)) } (action_link(visit, "release", &hold.id, "Release…")) },
    ]
}
