//! The forms that number a case, confirm its identity and restrict its person, each with its action.

use eunoe_client::types::{
    Case, ConfirmIdentityRequest, IdentityMethod, RestrictSubjectRequest, RestrictionGround,
    SetFileNumberRequest,
};
use maud::{Html, html};

use super::state::named_subject;
use crate::forms::{button, choose, field, folded, form, hidden, primary};
use crate::problem::{Problem, ask};
use crate::reply::Reply;
use crate::visit::Visit;

pub(super) fn to_case(id: &str) -> Reply {
    Reply::Redirect(format!("case?id={id}"))
}

pub(super) fn file_number_field(value: &str) -> Html {
    field(
        "Your file number, without a name (optional)",
        "file",
        "text",
        value,
        false,
    )
}

pub(super) fn file_number_form(visit: &Visit, case: &Case) -> Html {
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

pub(super) fn identity_form(visit: &Visit, id: &str) -> Html {
    let methods = [
        (IdentityMethod::Reply, "They replied from their address"),
        (IdentityMethod::SignIn, "They asked while signed in"),
        (IdentityMethod::Document, "They showed a document"),
        (IdentityMethod::Other, "In another way"),
    ];
    html! {
        p { "The sender of an e-mail can be forged. Make sure that the requester is this person before you send or erase anything (Art. 12(6))." }
        (form(visit, "confirm-identity", html! { (hidden("id", id)) (choose("How do you know?", "method", &methods)) (primary("Confirm the identity")) }))
    }
}

pub(crate) async fn confirm_identity(visit: &Visit) -> Result<Reply, Problem> {
    let id = visit.query.id()?;
    let request = ConfirmIdentityRequest {
        case_id: id.to_owned(),
        method: visit.query.choice("method")?,
        ..Default::default()
    };
    ask(visit.client().await?.confirm_identity(request)).await?;
    Ok(to_case(id))
}

pub(super) fn restrict_form(visit: &Visit, id: &str) -> Html {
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
            (hidden("id", id)) (choose("Ground", "ground", &grounds)) (button("Restrict"))
        },
    )
}

pub(crate) async fn restrict(visit: &Visit) -> Result<Reply, Problem> {
    let client = visit.client().await?;
    let (case, subject) = named_subject(visit, &client).await?;
    let request = RestrictSubjectRequest {
        subject,
        ground: visit.query.choice("ground")?,
        case_id: case.id.clone(),
        ..Default::default()
    };
    ask(client.restrict_subject(request)).await?;
    Ok(to_case(&case.id))
}
