//! Creates the link to a person's privacy page.

use eunoe_client::types::CreatePrivacyLinkRequest;
use maud::{Html, html};

use super::state::named_subject;
use crate::forms::{self, button, form, hidden, select};
use crate::problem::{Problem, ask};
use crate::visit::Visit;
use crate::widgets::{card, time};

pub(super) fn link_form(visit: &Visit, id: &str) -> Html {
    let lifetimes = [(86_400, "A day"), (3_600, "An hour"), (259_200, "Three days")];
    form(
        visit,
        "link",
        html! {
            p.soft { "On their privacy page, the person can download their data without the private notes of conversations, withdraw, object, erase and send further requests." }
            (hidden("id", id)) (forms::page_language()) (select("Valid for", "lifetime", &lifetimes, 0)) (button("Create a link"))
        },
    )
}

pub(crate) async fn create(visit: &Visit) -> Result<Html, Problem> {
    let client = visit.client().await?;
    let (case, subject) = named_subject(visit, &client).await?;
    let request = CreatePrivacyLinkRequest {
        subject,
        case_id: case.id.clone(),
        ttl_seconds: visit.query.number("lifetime")?,
        ..Default::default()
    };
    let created = ask(client.create_privacy_link(request)).await?;
    let mut url = format!("{}/privacy/{}/", visit.console.gate.origin, created.token);
    if let Some(language) = visit.query.language() {
        url.push_str(&format!("?lang={}", language.tag()));
    }
    Ok(card(
        "The person's link",
        html! {
            p { "Send this link only to the address that you have confirmed. Until " (time(created.expire_time)) ", anyone who has it can read and erase the person's data." }
            div.fields { label.wide { "Link" textarea readonly rows="4" { (url) } } }
            p.actions { a.button href={ "case?id=" (case.id) } { "Back to the case" } }
        },
    ))
}
