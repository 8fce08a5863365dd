//! One case, with the next steps that its state allows.

pub(crate) mod actions;
pub(crate) mod erase;
pub(crate) mod files;
pub(crate) mod link;
mod state;

use std::time::SystemTime;

use eunoe_cli_common::json::short;
use eunoe_client::erasure_types::ErasureState;
use eunoe_client::types::{CaseKind, CaseStep, CaseStepKind, Timestamp};
use eunoe_views::confirmation::Progress;
use maud::{Markup, html};

use super::{cases, erasure, person};
use crate::forms::{self, action_link, button, folded, form, hidden, primary, refresh};
use crate::problem::Problem;
use crate::visit::Visit;
use crate::widgets::{aside, card, code, facts, table, text, time, words};
use state::State;

pub(crate) async fn page(visit: &Visit) -> Result<Markup, Problem> {
    let client = visit.client().await?;
    let state = State::read(visit, &client).await?;
    let (case, progress) = (&state.case, state.progress(&client).await?);
    let is_open = case.close_time.is_none();
    let erased = match &progress {
        Some(Progress::Started(started, _)) => {
            let ticket = visit
                .console
                .tickets
                .get(&case.id)
                .filter(|ticket| ticket.erasure == started.id && started.cancel_time.is_none());
            let is_waiting = started
                .hold_end_time
                .is_some_and(|end| end.seconds > Timestamp::from(SystemTime::now()).seconds);
            let is_running =
                !is_waiting && matches!(started.state(), ErasureState::Fenced | ErasureState::Rekeyed);
            html! {
                (erasure::summary(visit, started))
                (erasure::evidence(visit, &client, started, ticket.as_ref()).await)
                @if ticket.is_some() {
                    p.soft[!is_waiting].notice[is_waiting].warn[is_waiting] { "Only the ticket shows whom the receipt is about. Give it to the person: the console keeps it for a day, and until it restarts." }
                    p.actions { a.button href={ "ticket?id=" (case.id) } { "Download the ticket" } }
                }
                @if is_running { (refresh("Update this page automatically", 3)) }
            }
        }
        Some(Progress::Deferred) => {
            html! { p { "The erasure is recorded, and starts when no legal hold or restore defers it, unless it needs your decision first. " a href="holds" { "See the deferred erasures" } "." } }
        }
        Some(Progress::Dropped) => html! { p { "The deferred erasure was cancelled." } },
        None => Markup::default(),
    };
    Ok(html! {
        (card("Request", request(&state)))
        @if !is_open { (card("Answer", answer(&case.id))) }
        @if let Some(described) = &state.person {
            (card("Person", html! {
                (person::stored(described))
                (form(visit, "person", html! { (forms::person(&described.subject)) (button("Show everything about the person")) }))
            }))
            @if is_open && !state.has(CaseStepKind::IdentityConfirmed) { (card("Confirm the identity", actions::identity_form(visit, &case.id))) }
            @else if is_open && described.has_data { (card("Act on the request", acts(visit, &state))) }
        }
        @if progress.is_none() && state.person.is_none() {
            p.notice.warn {
                "Another request started this person's erasure, so this case has no receipt. Its requester may still be able to cancel it. Check "
                a href="erasures" { "the erasures" } " before you answer."
            }
        }
        @if progress.is_some() { (card("Erasure", erased)) }
        @if is_open { (card("Close the case", actions::close_form(visit, &state))) }
        (card("History", table(&["When", "Step", "By"], state.steps.iter().map(step), "No step is recorded.")))
    })
}

fn request(state: &State) -> Markup {
    let case = &state.case;
    let (right, article) = cases::right(case.kind());
    let mut rows = vec![
        (
            "Right",
            html! { (right) " " span.soft { (article) } (aside(&case.purpose)) },
        ),
        ("Status", html! { (cases::status(case)) (aside(&case.ground)) }),
        (
            "Deadline",
            html! {
                strong { (time(case.due_time)) }
                small { "Received " (time(case.receive_time)) }
                @if case.extend_time.is_some() { small { "Extended. " (text(&case.extension_reason)) } }
            },
        ),
        ("Number", code(&case.id)),
    ];
    rows.extend((!case.note.is_empty()).then(|| ("Note", text(&case.note))));
    rows.extend(case.subject.is_empty().then(|| {
        (
            "Person",
            text("Their reference and the notes are no longer readable, because of an erasure."),
        )
    }));
    facts(rows)
}

fn answer(id: &str) -> Markup {
    html! {
        p { "The confirmation is one page in plain words. It states what is recorded now. Eunoe does not send it." }
        form.fields action="confirmation" { (hidden("id", id)) (forms::language()) (primary("Download the confirmation")) }
    }
}

fn acts(visit: &Visit, state: &State) -> Markup {
    let (case, id) = (&state.case, hidden("id", &state.case.id));
    let article = if case.kind() == CaseKind::Portability {
        "what the person provided (Art. 20)"
    } else {
        "everything, including private notes, so read it before you send it (Art. 15)"
    };
    html! {
        h3 { "Send a copy" }
        p.soft { "The export is a ZIP file with " (article) "." }
        (form(visit, "export", html! { (id) (forms::language()) (button("Download the export")) }))
        h3 { "Erase the person" }
        p.soft { "The next page shows what this covers. Download the export first if the person wants a copy." }
        p.actions { (action_link(visit, "erase", &case.id, "Erase…")) }
        (folded("Let the person act themselves", link::link_form(visit, &case.id)))
        (folded("Restrict the processing", actions::restrict_form(visit, &case.id)))
    }
}

fn step(step: &CaseStep) -> [Markup; 3] {
    let method = words(short(step.identity_method().as_str_name(), "IDENTITY_METHOD_"));
    [
        time(step.time),
        html! {
            (words(short(step.kind().as_str_name(), "CASE_STEP_KIND_")))
            @if step.kind() == CaseStepKind::IdentityConfirmed { (aside(&format!("Method: {}", method.to_lowercase()))) }
        },
        html! { (text(&step.actor)) @if !step.role.is_empty() { small { "Role " (text(&step.role)) } } },
    ]
}
