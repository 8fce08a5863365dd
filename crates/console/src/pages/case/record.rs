//! Records a person's request, which opens a case.

use std::time::SystemTime;

use eunoe_client::types::{
    CaseKind, DescribeSubjectResponse, ObjectToPurposeRequest, OpenCaseRequest, RequestReviewRequest,
};
use maud::{Html, html};

use super::actions::{file_number_field, to_case};
use crate::forms::{area, button, choose, choose_name, day, field, folded, form, once, person, primary};
use crate::pages;
use crate::problem::{Problem, ask};
use crate::reply::Reply;
use crate::visit::Visit;

const NOTE: &str = "Note, which is erased with the person and is part of their export";

pub(crate) fn open_form(visit: &Visit, subject: &str) -> Html {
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
            (choose("The person asks for", "kind", &kinds))
            (field("Received on (UTC)", "received", "date", &day(SystemTime::now().into()), true))
            (file_number_field(""))
            (area(NOTE, "note", ""))
            (primary("Record the request"))
        },
    )
}

pub(crate) async fn open(visit: &Visit) -> Result<Reply, Problem> {
    let query = &visit.query;
    let request = OpenCaseRequest {
        subject: query.subject()?,
        kind: query.choice("kind")?,
        receive_time: query.time("received")?,
        note: query.get("note").to_owned(),
        file_number: query.get("file").to_owned(),
        request_id: query.get("request").to_owned(),
        ..Default::default()
    };
    let opened = ask(visit.client().await?.open_case(request)).await?;
    Ok(to_case(&opened.case.unwrap_or_default().id))
}

/// Offers the requests that have an effect as soon as they are recorded, as far as the policy gives cause for them.
pub(crate) fn further_forms(visit: &Visit, described: &DescribeSubjectResponse) -> Html {
    let purposes = Vec::from_iter(described.facts.iter().flat_map(|facts| &facts.purposes));
    let objectionable = purposes.iter().filter(|purpose| purpose.admits_objection());
    let objectionable = Vec::from_iter(objectionable.map(|purpose| purpose.name.clone()));
    let objection = html! {
        p.soft {
            "The purpose stops for this person now, and the deadline counts from today. An objection to marketing or to a purpose that needs consent is upheld at once: "
            strong { "what is stored only for that purpose is erased" } "."
        }
        (person(&described.subject)) (choose_name("Purpose", "purpose", &objectionable))
        (area("Their reasons (optional)", "note", "")) (button("Record the objection"))
    };
    let review = html! {
        p.soft { "No further automated decision is recorded until you close the review. The deadline counts from today." }
        (person(&described.subject)) (area("Their point of view (optional)", "note", "")) (button("Record the request for a review"))
    };
    html! {
        @if !objectionable.is_empty() { (folded("They object to a purpose (Art. 21)", form(visit, "object", objection))) }
        (folded("They ask for a human review of automated decisions (Art. 22)", form(visit, "review", review)))
    }
}

pub(crate) async fn object(visit: &Visit) -> Result<Reply, Problem> {
    let request = ObjectToPurposeRequest {
        subject: visit.query.subject()?,
        purpose: visit.query.choice("purpose")?,
        note: visit.query.get("note").to_owned(),
        ..Default::default()
    };
    let objected = ask(visit.client().await?.object_to_purpose(request)).await?;
    // An objection that counts as a withdrawal has no case.
    match objected.decision.unwrap_or_default().case_id.as_str() {
        "" => Ok(pages::person::page(visit).await?.into()),
        id => Ok(to_case(id)),
    }
}

pub(crate) async fn request_review(visit: &Visit) -> Result<Reply, Problem> {
    let request = RequestReviewRequest {
        subject: visit.query.subject()?,
        note: visit.query.get("note").to_owned(),
        ..Default::default()
    };
    let requested = ask(visit.client().await?.request_review(request)).await?;
    Ok(to_case(&requested.case.unwrap_or_default().id))
}
