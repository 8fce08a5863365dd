//! The forms that record, confirm, restrict, extend and close a case, each with its action.

use std::time::SystemTime;

use eunoe_client::types::{
    Case, CaseKind, CaseOutcome, CaseStepKind, CloseCaseRequest, ConfirmIdentityRequest, ExtendCaseRequest,
    IdentityMethod, OpenCaseRequest, RestrictSubjectRequest, RestrictionGround, SetFileNumberRequest,
};
use maud::{Markup, html};

use super::state::{State, named_subject};
use crate::forms::{area, button, day, field, folded, form, hidden, once, person, primary, select};
use crate::problem::{Problem, ask};
use crate::reply::Reply;
use crate::visit::Visit;

pub(super) fn to_case(id: &str) -> Reply {
    Reply::Redirect(format!("case?id={id}"))
}

pub(crate) fn open_form(visit: &Visit, subject: &str) -> Markup {
    let kinds = [
        (CaseKind::Erasure, "Erasure, with or without a copy"),
        (CaseKind::Access, "A copy of their data"),
        (CaseKind::Portability, "Their data for another company"),
        (CaseKind::Restriction, "Restriction"),
        (CaseKind::Rectification, "Rectification"),
    ];
    form(
        visit,
        "open-case",
        html! {
            (person(subject)) (once())
            (select("The person asks for", "kind", &kinds, 0))
            (field("Received on (UTC)", "received", "date", &day(SystemTime::now().into()), true))
            (file_number_field(""))
            (area("Note, which is erased with the person and is part of their export", "note", ""))
            (primary("Record the request"))
        },
    )
}

pub(crate) async fn open(visit: &Visit) -> Result<Reply, Problem> {
    let query = &visit.query;
    let request = OpenCaseRequest {
        subject: query.subject()?,
        kind: query.number("kind")?,
        receive_time: query.time("received")?,
        note: query.get("note").to_owned(),
        file_number: query.get("file").to_owned(),
        request_id: query.get("request").to_owned(),
        ..Default::default()
    };
    let opened = ask(visit.client().await?.open_case(request)).await?;
    Ok(to_case(&opened.case.unwrap_or_default().id))
}

fn file_number_field(value: &str) -> Markup {
    field(
        "Your file number, without a name (optional)",
        "file",
        "text",
        value,
        false,
    )
}

pub(super) fn file_number_form(visit: &Visit, case: &Case) -> Markup {
    let content = html! {
        p.soft { "After an erasure, only this number links the case to your own records." }
        (hidden("id", &case.id)) (file_number_field(&case.file_number)) (button("Save the file number"))
    };
    folded("Set the file number", form(visit, "file-number", content))
}

pub(crate) async fn set_file_number(visit: &Visit) -> Result<Reply, Problem> {
    let id = visit.query.id()?;
    let request = SetFileNumberRequest {
        case_id: id.to_owned(),
        file_number: visit.query.get("file").to_owned(),
        ..Default::default()
    };
    ask(visit.client().await?.set_file_number(request)).await?;
    Ok(to_case(id))
}

pub(super) fn identity_form(visit: &Visit, id: &str) -> Markup {
    let methods = [
        (IdentityMethod::Reply, "They replied from their address"),
        (IdentityMethod::SignIn, "They asked while signed in"),
        (IdentityMethod::Document, "They showed a document"),
        (IdentityMethod::Other, "In another way"),
    ];
    html! {
        p { "The sender of an e-mail can be forged. Make sure that the requester is this person before you send or erase anything (Art. 12(6))." }
        (form(visit, "confirm-identity", html! { (hidden("id", id)) (select("How do you know?", "method", &methods, 0)) (primary("Confirm the identity")) }))
    }
}

pub(crate) async fn confirm_identity(visit: &Visit) -> Result<Reply, Problem> {
    let id = visit.query.id()?;
    let request = ConfirmIdentityRequest {
        case_id: id.to_owned(),
        method: visit.query.number("method")?,
        ..Default::default()
    };
    ask(visit.client().await?.confirm_identity(request)).await?;
    Ok(to_case(id))
}

pub(super) fn restrict_form(visit: &Visit, id: &str) -> Markup {
    let grounds = [
        (RestrictionGround::Accuracy, "They contest its accuracy"),
        (RestrictionGround::Unlawful, "The processing is unlawful"),
        (RestrictionGround::LegalClaims, "They need it for legal claims"),
        (RestrictionGround::Objection, "An objection is pending"),
    ];
    form(
        visit,
        "restrict",
        html! {
            p.soft { "The data is kept, but neither served nor added to, until you lift the restriction (Art. 18)." }
            (hidden("id", id)) (select("Ground", "ground", &grounds, 0)) (button("Restrict"))
        },
    )
}

pub(crate) async fn restrict(visit: &Visit) -> Result<Reply, Problem> {
    let client = visit.client().await?;
    let (case, subject) = named_subject(visit, &client).await?;
    let request = RestrictSubjectRequest {
        subject,
        ground: visit.query.number("ground")?,
        case_id: case.id.clone(),
        ..Default::default()
    };
    ask(client.restrict_subject(request)).await?;
    Ok(to_case(&case.id))
}

pub(super) fn close_form(visit: &Visit, state: &State) -> Markup {
    let case = &state.case;
    let id = hidden("id", &state.case.id);
    let outcomes = [
        (CaseOutcome::Fulfilled, "Fulfilled"),
        (CaseOutcome::Refused, "Refused"),
        (CaseOutcome::Withdrawn, "Withdrawn by the person"),
    ];
    let has_data = state.has_data();
    let extend = html! { (id) (field("Reason, which you must give the person", "reason", "text", "", true)) (button("Extend by two months")) };
    // The person's own export has no notes.
    let has_full_copy = state
        .steps
        .iter()
        .any(|it| it.kind() == CaseStepKind::Exported && it.role != "subject");
    let is_undone = case.kind() == CaseKind::Erasure && has_data && !state.has_erasure_in_effect();
    html! {
        p.soft { "A closed case cannot be opened again." }
        @if is_undone {
            p.notice.warn { "Nothing has been erased for this case. Closing it erases nothing." }
        }
        @if state.asks_for_copy() && has_data && !has_full_copy {
            p.notice.warn { "No copy has been made for this case. Download the answer first, because a closed case permits no export." }
        }
        @if case.kind() == CaseKind::Objection {
            p.notice.warn { "Fulfilled upholds the objection, and erases what is stored only for its purpose. The other outcomes continue the processing." }
        }
        (form(visit, "close", html! {
            (id) (select("Outcome", "outcome", &outcomes, 0))
            @if state.person.is_some() { (area("Explanation for the person, which a refusal needs", "ground", "")) }
            @else { (hidden("ground", "The person is erased, so no explanation is stored.")) }
            @if is_undone { (button("Close the case")) } @else { (primary("Close the case")) }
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
    let query = &visit.query;
    let id = visit.query.id()?;
    let request = CloseCaseRequest {
        case_id: id.to_owned(),
        outcome: query.number("outcome")?,
        ground: query.get("ground").to_owned(),
        ..Default::default()
    };
    ask(visit.client().await?.close_case(request)).await?;
    Ok(to_case(id))
}
