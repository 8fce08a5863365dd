//! One case, with the next steps that its state allows.

pub(crate) mod actions;
pub(crate) mod erase;
pub(crate) mod files;
mod letter;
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
use state::{State, kept_ticket};

pub(crate) async fn page(visit: &Visit) -> Result<Markup, Problem> {
    let client = visit.client().await?;
    let state = State::read(visit, &client).await?;
    let case = &state.case;
    let progress = state.progress(&client).await?;
    let is_open = case.close_time.is_none();
    let erased = match &progress {
        Some(Progress::Started(started, _)) => {
            let ticket = kept_ticket(visit, case, started);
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
                @if ticket.as_ref().is_some_and(|it| !it.linked.is_empty()) {
                    p.soft { "To leave out the person's linked visitors, give an import their tickets or their references." }
                    p.actions { a.button href={ "linked-tickets?id=" (case.id) } { "Download the visitors' tickets" } }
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
        (card("Request", html! { (request(&state)) (actions::file_number_form(visit, case)) }))
        @if !is_open || state.answers_with_export() { (card("Answer", answer(visit, &state, progress.as_ref()))) }
        @if let Some(described) = &state.person {
            (card("Person", html! {
                (person::stored(described))
                (form(visit, "person", html! { (forms::person(&described.subject)) (button("Show everything about the person")) }))
            }))
            @if is_open && !state.is_confirmed() { (card("Confirm the identity", actions::identity_form(visit, &case.id))) }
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
    rows.extend((!case.file_number.is_empty()).then(|| ("File number", text(&case.file_number))));
    rows.extend((!case.note.is_empty()).then(|| ("Note", text(&case.note))));
    rows.extend(case.subject.is_empty().then(|| {
        (
            "Person",
            text("Their reference and the notes are no longer readable, because of an erasure."),
        )
    }));
    facts(rows)
}

fn answer(visit: &Visit, state: &State, progress: Option<&Progress>) -> Markup {
    let fields = html! { (hidden("id", &state.case.id)) (forms::language()) };
    html! {
        p {
            "The answer is one ZIP file. Its letter states what is recorded now. Eunoe does not send it. "
            @if state.answers_with_export() {
                "It includes the export, so read it before you send it, and close the case afterwards."
            } @else if state.asks_for_copy() && state.has_data() {
                "A closed case permits no export, so it includes none."
            }
        }
        @if let Some(Progress::Started(erasure, _)) = progress.filter(|_| state.person.is_none()) {
            @if erasure.state() == ErasureState::Destroyed { p { "It includes the receipt, and the annex if recipients are notified." } }
            @else { p.notice.warn { "It includes the receipt only once the keys are destroyed." } }
            @if kept_ticket(visit, &state.case, erasure).is_some() { p { "It includes the ticket, which names the person." } }
            @else { p.notice.warn { "The console does not have the ticket, so the answer includes none." } }
        }
        (form(visit, "answer", html! { (fields) (primary("Download the answer")) }))
        @if visit.console.is_read_only && state.case.close_time.is_some() {
            form.fields action="confirmation" { (fields) (primary("Download only the letter")) }
        }
    }
}

fn acts(visit: &Visit, state: &State) -> Markup {
    let case = &state.case;
    let id = hidden("id", &state.case.id);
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
