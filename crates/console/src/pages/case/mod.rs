//! One case. The card of its next step comes first.

pub(crate) mod actions;
pub(crate) mod close;
pub(crate) mod erase;
pub(crate) mod files;
mod letter;
pub(crate) mod link;
mod next;
pub(crate) mod record;
pub(crate) mod rectify;
mod state;

use std::time::SystemTime;

use eunoe_cli_common::json::short;
use eunoe_client::Client;
use eunoe_client::erasure_types::ErasureState;
use eunoe_client::types::{Case, CaseKind, CaseStep, CaseStepKind, Timestamp};
use eunoe_views::confirmation::Progress;
use maud::{Html, html};

use super::{cases, erasure, person};
use crate::forms::{self, action_link, button, folded, form, hidden, primary, refresh};
use crate::problem::Problem;
use crate::reply::Reply;
use crate::visit::{Ticket, Visit};
use crate::widgets::{aside, card, code, facts, table, text, time, words};
use next::{Step, Work};
use state::{State, kept_ticket};

pub(crate) async fn page(visit: &Visit) -> Result<Reply, Problem> {
    let client = visit.client().await?;
    let state = State::read(visit, &client).await?;
    let case = &state.case;
    let progress = state.progress(&client).await?;
    let next = state.next_step();
    let cards = step_cards(visit, &state, progress.as_ref());
    let (first, later): (Vec<_>, Vec<_>) = cards.into_iter().partition(|card| card.step == next);
    let content = html! {
        @if progress.is_none() && state.person.is_none() {
            p.notice.warn {
                "Another request started this person's erasure, so this case has no receipt. Its requester may still be able to cancel it. Check "
                a href="erasures" { "the erasures" } " before you answer."
            }
        }
        @for it in first { section.card.next { p.eyebrow { "Next step" } h2 { (it.title) } (it.content) } }
        @if let Some(progress) = &progress { (card("Erasure", erasure_of(visit, &client, case, progress).await)) }
        (card("Request", html! { (request(&state)) (actions::file_number_form(visit, case)) }))
        @if let Some(described) = &state.person {
            (card("Person", html! {
                (person::stored(described))
                (form(visit, "person", html! { (forms::person(&described.subject)) (button("Show everything about the person")) }))
            }))
        }
        @if state.actionable().is_some() { (card("Other actions", other_actions(visit, case, next))) }
        @for it in later { (card(it.title, it.content)) }
        (card("History", table(&["When", "Step", "By"], state.steps.iter().map(step), "No step is recorded.")))
    };
    Ok(Reply::Titled(title(case.kind()), content))
}

fn title(kind: CaseKind) -> &'static str {
    match kind {
        CaseKind::Access => "Request for access",
        CaseKind::Rectification => "Request for rectification",
        CaseKind::Erasure => "Request for erasure",
        CaseKind::Restriction => "Request for restriction",
        CaseKind::Portability => "Request for portability",
        CaseKind::Objection => "Objection",
        CaseKind::Review => "Request for a human review",
        CaseKind::Unspecified => "Case",
    }
}

/// The card on which a step is taken.
struct StepCard {
    step: Step,
    title: &'static str,
    content: Html,
}

/// Returns the cards of the steps that are possible now.
fn step_cards(visit: &Visit, state: &State, progress: Option<&Progress>) -> Vec<StepCard> {
    let id = &state.case.id;
    let next = state.next_step();
    let mut cards = Vec::new();
    let mut add = |step, title, content| cards.push(StepCard { step, title, content });
    match next {
        Step::SendAnswer => add(next, "Answer", answer(visit, state, progress)),
        Step::ConfirmIdentity => add(next, "Confirm the identity", actions::identity_form(visit, id)),
        Step::Work(Work::Erasure) => add(next, "Erase the person", erase_link(visit, id)),
        Step::Work(Work::Restriction) => {
            add(next, "Restrict the processing", actions::restrict_form(visit, id))
        }
        // These two may be repeated, so their cards stay while the case is open.
        Step::Work(Work::Copy | Work::Rectification) | Step::Close => {}
    }
    if state.answers_with_export() {
        add(Step::Work(Work::Copy), "Answer", answer(visit, state, progress));
    }
    if let Some(person) = state
        .actionable()
        .filter(|_| state.case.kind() == CaseKind::Rectification)
    {
        add(
            Step::Work(Work::Rectification),
            "Correct the data",
            rectify::forms(visit, id, person),
        );
    }
    if next != Step::SendAnswer {
        add(Step::Close, "Close the case", close::close_form(visit, state));
    }
    cards
}

/// Offers the tickets that the console has kept. They are urgent if the erasure may outlast them.
fn tickets(case: &Case, ticket: Option<&Ticket>, is_urgent: bool) -> Html {
    html! {
        @if let Some(ticket) = ticket {
            p.soft[!is_urgent].notice[is_urgent].warn[is_urgent] { "Only the ticket shows whom the receipt is about. Give it to the person: the console keeps it for a day, and until it restarts." }
            p.actions { a.button href={ "ticket?id=" (case.id) } { "Download the ticket" } }
            @if !ticket.linked.is_empty() {
                p.soft { "To leave out the person's linked visitors, give an import their tickets or their references." }
                p.actions { a.button href={ "linked-tickets?id=" (case.id) } { "Download the visitors' tickets" } }
            }
        }
    }
}

async fn erasure_of(visit: &Visit, client: &Client, case: &Case, progress: &Progress) -> Html {
    match progress {
        Progress::Started(started, _) => {
            let ticket = kept_ticket(visit, case, started);
            let is_waiting = started
                .hold_end_time
                .is_some_and(|end| end.seconds > Timestamp::from(SystemTime::now()).seconds);
            let is_running =
                !is_waiting && matches!(started.state(), ErasureState::Fenced | ErasureState::Rekeyed);
            html! {
                (erasure::summary(visit, started))
                (erasure::evidence(visit, client, started, ticket.as_ref()).await)
                (tickets(case, ticket.as_ref(), is_waiting))
                @if is_running { (refresh("Update this page automatically", 3)) }
            }
        }
        Progress::Deferred => {
            html! {
                p { "The erasure is recorded, and starts when no legal hold or restore defers it, unless it needs your decision first. " a href="holds" { "See the deferred erasures" } "." }
                (tickets(case, visit.console.tickets.get(&case.id).as_ref(), true))
            }
        }
        Progress::Dropped => html! { p { "The deferred erasure was cancelled." } },
    }
}

fn request(state: &State) -> Html {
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

fn answer(visit: &Visit, state: &State, progress: Option<&Progress>) -> Html {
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
        @if state.next_step() == Step::Work(Work::Copy) {
            p { "After the download, " a href={ "case?id=" (state.case.id) } { "go on to close the case" } "." }
        }
        @if visit.console.is_read_only && state.case.close_time.is_some() {
            form.fields action="confirmation" { (fields) (primary("Download only the letter")) }
        }
    }
}

fn erase_link(visit: &Visit, id: &str) -> Html {
    html! {
        p.soft { "The next page shows what this covers. Download the export first if the person wants a copy." }
        p.actions { (action_link(visit, "erase", id, "Erase…")) }
    }
}

/// A person often asks for more than one thing, so every case offers what is not its next step.
fn other_actions(visit: &Visit, case: &Case, next: Step) -> Html {
    let article = if case.kind() == CaseKind::Portability {
        "what the person provided (Art. 20)"
    } else {
        "everything, including private notes, so read it before you send it (Art. 15)"
    };
    html! {
        h3 { "Send a copy" }
        p.soft { "The export is a ZIP file with " (article) "." }
        (form(visit, "export", html! { (hidden("id", &case.id)) (forms::language()) (button("Download the export")) }))
        @if next != Step::Work(Work::Erasure) { h3 { "Erase the person" } (erase_link(visit, &case.id)) }
        (folded("Let the person act themselves", link::link_form(visit, &case.id)))
        @if next != Step::Work(Work::Restriction) {
            (folded("Restrict the processing", actions::restrict_form(visit, &case.id)))
        }
    }
}

fn step(step: &CaseStep) -> [Html; 3] {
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
