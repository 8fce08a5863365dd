//! What is due next, with the link to each action.

use std::time::SystemTime;

use axum::http::StatusCode;
use eunoe_client::types::{ListCasesRequest, ListHoldsRequest, Timestamp};
use eunoe_views::page::wording::counted;
use eunoe_views::queries::list_breaches;
use maud::{Html, html};

use super::cases::right;
use super::holds::{deferred, deferred_target};
use crate::problem::{Problem, ask};
use crate::visit::Visit;
use crate::widgets::{Tone, aside, badge, card, table, text, time};

/// The number of tasks that the list shows.
const TASKS_MAX: u8 = 10;
const HOUR_S: i64 = 3_600;
const DAY_S: i64 = 24 * HOUR_S;

struct Task {
    due: Option<Timestamp>,
    what: Html,
    href: String,
    action: &'static str,
}

/// Shows the list. `None` for a credential that has no tasks, and without a cluster, which the checks report.
pub(super) async fn list(visit: &Visit) -> Option<Html> {
    let client = visit.client().await.ok()?;
    let (cases, breaches, holds, deferred, brake) = tokio::join!(
        ask(client.list_cases(ListCasesRequest {
            page_size: (TASKS_MAX + 1).into(),
            ..Default::default()
        })),
        ask(list_breaches(&client)),
        ask(client.list_holds(ListHoldsRequest::default())),
        deferred(&client),
        ask(client.erasure_brake()),
    );
    let mut tasks = Vec::from_iter(cases.ok()?.cases.into_iter().map(|case| Task {
        due: case.due_time,
        what: html! { (right(case.kind()).0) " request" (aside(&case.subject)) },
        href: format!("case?id={}", case.id),
        action: "Answer the request",
    }));
    let is_failure =
        |problem: &&Problem| problem.status != StatusCode::FORBIDDEN && problem.reason != "NO_POLICY";
    let problem = [
        breaches.as_ref().err(),
        holds.as_ref().err(),
        deferred.as_ref().err(),
    ]
    .into_iter()
    .flatten()
    .find(is_failure)
    .map(Problem::notice);
    tasks.extend(
        breaches
            .into_iter()
            .flatten()
            .filter(|breach| breach.awaits_notification)
            .map(|breach| Task {
                due: breach.due_time,
                what: html! { "Breach to report to the authority" (aside(&breach.description)) },
                href: format!("breach?id={}", breach.id),
                action: "Assess the breach",
            }),
    );
    // Rounded up, because a deadline loses its fraction of a second too.
    let now = Timestamp::from(SystemTime::now()).seconds + 1;
    let is_soon = |due: Option<Timestamp>| due.is_some_and(|due| due.seconds < now + 31 * DAY_S);
    tasks.extend(
        holds
            .into_iter()
            .flat_map(|listed| listed.holds)
            .filter(|hold| is_soon(hold.review_time))
            .map(|hold| Task {
                due: hold.review_time,
                what: html! { "Legal hold to review" (aside(&hold.subject)) },
                href: "holds".to_owned(),
                action: "Review the hold",
            }),
    );
    tasks.extend(deferred.into_iter().flatten().filter(|it| it.needs_decision && it.hold_ids.is_empty()).map(|erasure| Task {
        due: None,
        what: html! { "Deferred erasure that needs a decision" small { (deferred_target(&erasure)) } },
        href: "holds".to_owned(),
        action: "Decide",
    }));
    tasks.extend(brake.into_iter().filter(|it| it.waiting > 0).map(|brake| Task {
        due: brake.first_hold_end_time,
        what: html! { "Erasures that the brake holds: " (brake.waiting) },
        href: "brake".to_owned(),
        action: "Release or cancel",
    }));
    Some(show(tasks, problem, now))
}

/// `problem` explains why some tasks may be missing.
fn show(mut tasks: Vec<Task>, problem: Option<Html>, now: i64) -> Html {
    tasks.sort_by_key(|task| task.due.map_or(now, |due| due.seconds));
    let rows = tasks.iter().take(TASKS_MAX.into()).map(|task| {
        let (tone, left) = task.due.map_or((Tone::Bad, "Due now".to_owned()), |due| {
            time_left(due.seconds - now)
        });
        [
            html! { (badge(tone, &left)) small { (time(task.due)) } },
            task.what.clone(),
            html! { a.button href=(task.href) { (text(task.action)) } },
        ]
    });
    card(
        "Most urgent first",
        html! {
            @if let Some(problem) = &problem { (problem) }
            @if problem.is_none() || !tasks.is_empty() { (table(&["Time left", "Task", "Action"], rows, "No deadline is running.")) }
            @if tasks.len() > TASKS_MAX.into() { p.soft { "Later ones are under Cases, Breaches and Legal holds." } }
        },
    )
}

/// Words the time until a deadline. It is rounded down, so that it never promises more.
fn time_left(seconds: i64) -> (Tone, String) {
    let amount = match seconds.abs() {
        ..HOUR_S => "Under an hour".to_owned(),
        short if short < 3 * DAY_S => counted((short / HOUR_S).unsigned_abs(), "hour", "hours"),
        long => counted((long / DAY_S).unsigned_abs(), "day", "days"),
    };
    match seconds {
        ..0 => (Tone::Bad, format!("{amount} overdue")),
        soon if soon < 7 * DAY_S => (Tone::Warn, format!("{amount} left")),
        _ => (Tone::Plain, format!("{amount} left")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_left_is_rounded_down() {
        for (seconds, expected) in [
            (30 * DAY_S - 1, "29 days left"),
            (3 * DAY_S - 1, "71 hours left"),
            (5, "Under an hour left"),
            (-HOUR_S, "1 hour overdue"),
            (-4 * DAY_S, "4 days overdue"),
        ] {
            assert_eq!(time_left(seconds).1, expected);
        }
    }
}
