//! Closes a case, or extends its deadline.

use eunoe_client::types::{CaseKind, CaseOutcome, CloseCaseRequest, ExtendCaseRequest};
use maud::{Html, html};

use super::actions::to_case;
use super::next::Work;
use super::state::State;
use crate::forms::{button, choose, field, folded, form, hidden, primary};
use crate::problem::{Problem, ask};
use crate::reply::Reply;
use crate::visit::Visit;

const OUTCOMES: [(CaseOutcome, &str); 3] = [
    (CaseOutcome::Fulfilled, "Fulfilled"),
    (CaseOutcome::Refused, "Refused"),
    (CaseOutcome::Withdrawn, "Withdrawn by the person"),
];

pub(super) fn close_form(visit: &Visit, state: &State) -> Html {
    let case = &state.case;
    let id = hidden("id", &case.id);
    let undone = state.undone_work();
    // A download does not reload the page, so only the action knows whether the copy is still missing.
    let needs_reason = undone.is_some_and(|work| work != Work::Copy);
    let label = match undone {
        Some(_) => "Explanation for the person, which closing it now needs",
        None => "Explanation for the person, which a refusal needs",
    };
    let extend = html! { (id) (field("Reason, which you must give the person", "reason", "text", "", true)) (button("Extend by two months")) };
    html! {
        p.soft { "A closed case cannot be opened again." }
        @if let Some(work) = undone { p.notice.warn { (work.warning()) } }
        @if case.kind() == CaseKind::Objection {
            p { "Decide whether you have compelling grounds that override the person's interests (Art. 21(1))." }
            p.notice.warn { "Fulfilled upholds the objection, and erases what is stored only for its purpose. The other outcomes continue the processing." }
        }
        @if case.kind() == CaseKind::Review {
            p { "Review the automated decisions, which the export lists, and give the person your result as the explanation. The case records you as the reviewer." }
            @if visit.user.is_none() && visit.global.token_file.is_none() {
                p.notice.warn { "A certificate names no reviewer. To close this case, use a console with sign-in, or one with your own token." }
            }
        }
        (form(visit, "close", html! {
            (id) (choose("Outcome", "outcome", &OUTCOMES))
            @if state.person.is_some() { label.wide { (label) textarea name="ground" rows="2" required[needs_reason] {} } }
            @else { (hidden("ground", "The person is erased, so no explanation is stored.")) }
            @if undone.is_some() { (button("Close the case")) } @else { (primary("Close the case")) }
        }))
        @if case.extend_time.is_none() { (folded("Extend the deadline", form(visit, "extend", extend))) }
    }
}

pub(crate) async fn extend(visit: &Visit) -> Result<Reply, Problem> {
    let id = visit.query.id()?;
    let request = ExtendCaseRequest {
        case_id: id.to_owned(),
        reason: visit.query.get("reason").to_owned(),
        ..Default::default()
    };
    ask(visit.client().await?.extend_case(request)).await?;
    Ok(to_case(id))
}

pub(crate) async fn close(visit: &Visit) -> Result<Reply, Problem> {
    let client = visit.client().await?;
    let request = CloseCaseRequest {
        case_id: visit.query.id()?.to_owned(),
        outcome: visit.query.choice("outcome")?,
        ground: visit.query.get("ground").to_owned(),
        ..Default::default()
    };
    if request.ground.trim().is_empty()
        && let Some(work) = State::read(visit, &client).await?.undone_work()
    {
        let detail = format!("{} To close it anyway, give an explanation", work.warning());
        return Err(Problem::bad_form(&detail));
    }
    let reply = to_case(&request.case_id);
    ask(client.close_case(request)).await?;
    Ok(reply)
}
