//! Releases or cancels the erasures that the brake holds, after a page that counts them.

use std::time::SystemTime;

use eunoe_client::erasure_types::{BrakeDecision, DecideBrakedErasuresRequest, GetErasureBrakeResponse};
use eunoe_client::types::Timestamp;
use maud::{Html, html};

use crate::forms::{button, field, form, hidden, irreversible, time_field};
use crate::problem::{Problem, ask};
use crate::query::Query;
use crate::visit::Visit;
use crate::widgets::{card, facts, text, time};

const FIELDS: [&str; 4] = ["decision", "requester", "user", "since"];

/// A notice for the list of erasures, if any wait.
pub(super) fn notice(state: &GetErasureBrakeResponse) -> Option<Html> {
    let content = html! {
        p { "Erasures beyond the budget: " strong { (state.waiting) } ". The first one's keys are destroyed on " (time(state.first_hold_end_time)) "." }
        a.button href="brake" { "Release or cancel them" }
    };
    (state.waiting > 0).then(|| card("The brake holds erasures", content))
}

pub(crate) async fn page(visit: &Visit) -> Result<Html, Problem> {
    let state = ask(visit.client().await?.erasure_brake()).await?;
    let budget = state.brake.map_or_else(
        || "None".to_owned(),
        |brake| format!("{} an hour, of which {} are used", brake.per_hour, state.used),
    );
    let choices = html! {
        label { "Decision" select name="decision" { option value="cancel" { "Cancel them" } option value="release" { "Release them" } } }
        label {
            "Requested by"
            select name="requester" {
                option value="platform" { "The platform" }
                option value="dpo" { "A DPO's certificate" }
                option value="user" { "The user named below" }
                option value="any" { "Anyone, including the people themselves" }
            }
        }
        (field("User", "user", "text", "", false))
        (time_field("From", "since", false))
        (time_field("Before", "until", false))
        (button("Count them"))
    };
    Ok(card(
        "The brake",
        html! {
            (facts([
                ("Budget", text(&budget)),
                ("Waiting", html! { (state.waiting) }),
                ("First fenced", time(state.first_fence_time)),
                ("First hold ends", time(state.first_hold_end_time)),
            ]))
            @if state.waiting > 0 {
                p { strong { "If you do nothing, their keys are destroyed when their hold ends." } " Have the script stopped or its credential revoked first." }
            }
            @if state.waiting > 0 { (form(visit, "count-braked", choices)) }
        },
    ))
}

fn request(query: &Query) -> Result<DecideBrakedErasuresRequest, Problem> {
    let decision = match query.get("decision") {
        "cancel" => BrakeDecision::Cancel,
        "release" => BrakeDecision::Release,
        _ => return Err(Problem::bad_form("choose whether to cancel or to release")),
    };
    let mut request = DecideBrakedErasuresRequest {
        decision: decision.into(),
        since_time: query.time("since")?,
        until_time: query.time("until")?,
        ..Default::default()
    };
    match (query.get("requester"), query.get("user").trim()) {
        ("any", "") => request.any_requester = true,
        (role @ ("platform" | "dpo"), "") => role.clone_into(&mut request.requester_role),
        ("user", user) if !user.is_empty() => user.clone_into(&mut request.requester_user),
        _ => {
            return Err(Problem::bad_form(
                "choose a requester, and name a user only for that choice",
            ));
        }
    }
    Ok(request)
}

pub(crate) async fn preview(visit: &Visit) -> Result<Html, Problem> {
    let mut request = request(&visit.query)?;
    request.dry_run = true;
    // The decision must not cover erasures that arrive after they were counted.
    let now = Timestamp::from(SystemTime::now());
    let until = request
        .until_time
        .filter(|time| time.seconds < now.seconds)
        .unwrap_or(now);
    request.until_time = Some(until);
    let (consequence, label) = match request.decision() == BrakeDecision::Cancel {
        true => (
            "Their data is kept and served again. Real requests among them must be made again.",
            "Cancel the erasures",
        ),
        false => (
            "Their keys are then destroyed, after any hold that their requests asked for. That cannot be undone.",
            "Release the erasures",
        ),
    };
    let selected = ask(visit.client().await?.decide_braked_erasures(request))
        .await?
        .decided;
    let confirmation = html! {
        @for name in FIELDS { (hidden(name, visit.query.get(name))) }
        (hidden("until", until.to_string().trim_end_matches('Z')))
        @if selected > 0 { (irreversible(label)) }
        a.button href="brake" { "Back" }
    };
    Ok(card(
        "What the decision covers",
        html! {
            p { "Selected erasures: " strong { (selected) } ". They were requested before " (time(Some(until))) ". " (consequence) }
            (form(visit, "decide-braked", confirmation))
        },
    ))
}

pub(crate) async fn decide(visit: &Visit) -> Result<Html, Problem> {
    let request = request(&visit.query)?;
    let (done, why) = match request.decision() == BrakeDecision::Cancel {
        true => (
            "Cancelled",
            "Each follows the end of a purpose, has a second requester, or has begun to destroy keys.",
        ),
        false => (
            "Released",
            "You requested them, so another DPO must release them.",
        ),
    };
    // Thousands of cancellations take longer than a page may wait for one answer.
    let outcome = visit.client().await?.decide_braked_erasures(request).await?;
    Ok(card(
        "The decision",
        html! {
            p { (done) ": " strong { (outcome.decided) } "." }
            @if outcome.refused > 0 { p { "Still waiting: " strong { (outcome.refused) } ". " (why) } }
            a.button href="erasures" { "Erasures" }
        },
    ))
}
