//! Corrects a person's data. A DPO sees no content, so they replace attributes, and the platform corrects messages.

use eunoe_client::types::{DescribeSubjectResponse, RectifyAttributeRequest};
use maud::{Html, html};

use super::actions::to_case;
use super::state::named_subject;
use crate::forms::{button, choose_name, field, folded, form, hidden, irreversible};
use crate::problem::{Problem, ask};
use crate::reply::Reply;
use crate::visit::Visit;

pub(super) fn forms(visit: &Visit, id: &str, person: &DescribeSubjectResponse) -> Html {
    let stored = person.stored.clone().unwrap_or_default();
    let correct = html! {
        (hidden("id", id)) (choose_name("Attribute", "name", &stored.attributes))
        (field("Correct value", "value", "text", "", true)) (button("Correct the attribute"))
    };
    let delete = html! {
        (hidden("id", id)) (hidden("delete", "yes"))
        (choose_name("Attribute to delete", "name", &stored.attributes)) (irreversible("Delete the attribute"))
    };
    html! {
        h3 { "An attribute is wrong" }
        @if stored.attributes.is_empty() {
            p.empty { "No attribute is stored. Only the platform can add one." }
        } @else {
            p.soft { "The new value replaces the old one for every purpose, and their recipients are notified (Art. 19)." }
            (form(visit, "rectify", correct))
            (folded("Delete an attribute instead", form(visit, "rectify", delete)))
        }
        @if stored.conversations > 0 {
            h3 { "A message is wrong" }
            p.soft { "Send this text to the team that runs the chat platform. Their correction appears in the history below." }
            div.fields { label.wide { "Text for the platform" textarea readonly rows="5" { (hand_over(id)) } } }
        }
    }
}

/// It names no person, so it can go into a ticket system.
fn hand_over(id: &str) -> String {
    format!(
        "Please correct a message for case {id}.\n\
         The person and their request: eunoe case show {id}\n\
         The correction: eunoe subject rectify --case {id} --id CONVERSATION --seq NUMBER --text TEXT\n\
         A program calls RectifyMessage with this case_id instead."
    )
}

pub(crate) async fn attribute(visit: &Visit) -> Result<Reply, Problem> {
    let query = &visit.query;
    // The cluster deletes an attribute whose new value is empty.
    let value = match (query.get("delete"), query.get("value").trim()) {
        ("", "") => return Err(Problem::bad_form("the correct value is missing")),
        ("", value) => value,
        _ => "",
    };
    let client = visit.client().await?;
    let (case, subject) = named_subject(visit, &client).await?;
    let request = RectifyAttributeRequest {
        subject,
        case_id: case.id.clone(),
        name: query.choice("name")?,
        value: value.to_owned(),
        ..Default::default()
    };
    ask(client.rectify_attribute(request)).await?;
    Ok(to_case(&case.id))
}
