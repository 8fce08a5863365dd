//! One breach: its report, the people affected, the assessment and the notifications.

use eunoe_client::accountability_types::{
    Breach, BreachRisk, BreachScope, ListAffectedRequest, OpenBreachRequest, UpdateBreachRequest,
};
use eunoe_views::page::destination::Report as _;
use eunoe_views::page::wording::or_else;
use eunoe_views::queries::list_breaches;
use maud::{Html, html};

use super::breaches;
use crate::forms::{area, choose, field, form, hidden, once, primary, select, time_field};
use crate::problem::{Problem, ask};
use crate::reply::Reply;
use crate::visit::Visit;
use crate::widgets::{card, ids, table, text, time};

pub(super) fn open_form(visit: &Visit) -> Html {
    let scopes = [
        (BreachScope::Reader, "One person's credentials"),
        (BreachScope::Role, "The credentials of a role"),
        (BreachScope::Recipient, "A recipient"),
        (BreachScope::Node, "A running node"),
        (BreachScope::Storage, "A disk or a backup"),
    ];
    form(
        visit,
        "open-breach",
        html! {
            (once())
            (choose("What was compromised", "scope", &scopes))
            (field("Its reference, role, name or node id", "target", "text", "", false))
            (time_field("Since", "since", true))
            (time_field("Known since, if not just now", "aware", false))
            (area("What happened", "description", ""))
            (primary("Record the breach"))
        },
    )
}

pub(crate) async fn open(visit: &Visit) -> Result<Reply, Problem> {
    let query = &visit.query;
    let mut request = OpenBreachRequest {
        scope: query.choice("scope")?,
        since_time: query.time("since")?,
        aware_time: query.time("aware")?,
        description: query.get("description").to_owned(),
        request_id: query.get("request").to_owned(),
        ..Default::default()
    };
    match matches!(request.scope(), BreachScope::Node | BreachScope::Storage) {
        true => request.node_id = query.number("target")?,
        false => query.get("target").trim().clone_into(&mut request.target),
    }
    let breach = ask(visit.client().await?.open_breach(request)).await?.breach;
    Ok(Reply::Redirect(format!(
        "breach?id={}",
        breach.unwrap_or_default().id
    )))
}

pub(crate) async fn page(visit: &Visit) -> Result<Html, Problem> {
    let id = visit.query.id()?;
    let client = visit.client().await?;
    let all = ask(list_breaches(&client)).await?;
    let breach = all
        .iter()
        .find(|breach| breach.id == id)
        .ok_or_else(|| Problem::not_found("no such breach"))?;
    Ok(html! {
        (card("State", table(&breaches::COLUMNS, [breaches::row(breach)], "")))
        (card("What is affected", html! {
            p { "The report has the figures of Art. 33(3), and drafts for the authority and for the people. Eunoe sends neither." }
            p.actions {
                a.button.primary href={ "breach-report?id=" (id) } { "Download the report" }
                a.button href={ "affected?id=" (id) } { "List the people affected" }
            }
        }))
        @if !visit.console.is_read_only { (card("Assessment and notifications", update_form(visit, breach))) }
    })
}

fn update_form(visit: &Visit, breach: &Breach) -> Html {
    let risks = [
        (BreachRisk::Unspecified, "Not assessed"),
        (BreachRisk::Unlikely, "Unlikely: no notification"),
        (BreachRisk::Likely, "Likely: notify the authority"),
        (BreachRisk::High, "High: notify the people too"),
    ];
    let times = [
        ("Ended", "until", breach.until_time),
        ("Authority notified", "authority", breach.authority_time),
        ("People notified", "people", breach.people_time),
    ];
    form(
        visit,
        "breach",
        html! {
            (hidden("id", &breach.id))
            (area("What happened", "description", &breach.description))
            (area("Likely consequences", "consequences", &breach.consequences))
            (area("Measures", "measures", &breach.measures))
            (select("Risk to people", "risk", &risks, breach.risk))
            (area("Reasons for this assessment", "assessment", &breach.assessment))
            @for (label, name, at) in times {
                @if at.is_some() { p { (label) " " (time(at)) "." } } @else { (time_field(label, name, false)) }
            }
            (area("Why the authority was notified late, if it was", "delay", &breach.delay_reason))
            (primary("Save"))
        },
    )
}

pub(crate) async fn update(visit: &Visit) -> Result<Reply, Problem> {
    let query = &visit.query;
    let id = visit.query.id()?;
    let text = |name| Some(query.get(name).to_owned());
    let request = UpdateBreachRequest {
        breach_id: id.to_owned(),
        description: text("description"),
        consequences: text("consequences"),
        measures: text("measures"),
        assessment: text("assessment"),
        delay_reason: text("delay"),
        risk: query.number("risk")?,
        until_time: query.time("until")?,
        authority_time: query.time("authority")?,
        people_time: query.time("people")?,
        ..Default::default()
    };
    ask(visit.client().await?.update_breach(request)).await?;
    Ok(Reply::Redirect(format!("breach?id={id}")))
}

/// The scan of a large ledger takes longer than a page waits, so only the connection limits this.
pub(crate) async fn report(visit: &Visit) -> Result<(String, String), Problem> {
    let id = visit.query.id()?;
    let client = visit.client().await?;
    let report = Box::pin(client.breach_report(id, |_| {})).await?;
    Ok((format!("breach-{id}.html"), report.html()))
}

pub(crate) async fn affected(visit: &Visit) -> Result<Html, Problem> {
    let id = visit.query.id()?;
    let client = visit.client().await?;
    let mut request = ListAffectedRequest {
        breach_id: id.to_owned(),
        page_token: visit.query.after.clone(),
        ..Default::default()
    };
    let mut page = ask(client.list_affected(request.clone())).await?;
    let unconfirmed = std::mem::take(&mut page.unconfirmed_nodes);
    let gaps = std::mem::take(&mut page.gaps);
    while page.people.is_empty() && !page.next_page_token.is_empty() {
        request.page_token = page.next_page_token;
        page = ask(client.list_affected(request.clone())).await?;
    }
    let rows = page.people.iter().map(|person| {
        [
            text(&or_else(
                &person.subject,
                "A person who is only named in messages",
            )),
            text(if person.changed { "Changed" } else { "Read" }),
        ]
    });
    let if_empty = if visit.query.after.is_empty() {
        "The access ledger shows no affected person."
    } else {
        "There is no further person."
    };
    Ok(card(
        "People affected",
        html! {
            @if !unconfirmed.is_empty() { p.notice.warn { "The latest reads may be missing, because these nodes did not respond: " (ids(&unconfirmed)) "." } }
            @for gap in &gaps { p.notice.warn { "People may be missing: " (eunoe_views::accesses::gap_text(gap)) "." } }
            (table(&["Person", "Their data was"], rows, if_empty))
            p.actions {
                a.button href={ "breach?id=" (id) } { "Back" }
                @if !page.next_page_token.is_empty() { a.button rel="next" href={ "affected?id=" (id) "&after=" (page.next_page_token) } { "Next page" } }
            }
        },
    ))
}
