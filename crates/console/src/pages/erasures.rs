//! The tenant's erasures with their stages, and the notifications that recipients have yet to acknowledge.

use eunoe_cli_common::context::tenant_client_as;
use eunoe_cli_common::options::Global;
use eunoe_client::accountability_types::{ListRecipientsRequest, RecipientStatus};
use eunoe_client::erasure_types::Erasure;
use eunoe_types::Role;
use eunoe_views::erasure::{Stage, stages};
use eunoe_views::page::country;
use maud::{Html, html};

use super::erasure::{STAGES, reason, stage_result, status, target};
use crate::layout::ERASURES;
use crate::problem::{Problem, ask};
use crate::query::{Query, ROWS};
use crate::widgets::{Tone, aside, badge, card, code, table, text, time};

pub(crate) async fn page(global: &Global, query: &Query) -> Result<Html, Problem> {
    let client = ask(tenant_client_as(global, Role::Dpo)).await?;
    let erasures = client.erasures();
    let (listed, brake, recipients) = tokio::join!(
        ask(erasures.page(ROWS.into(), &query.after)),
        ask(client.erasure_brake()),
        ask(client.list_recipients(ListRecipientsRequest::default())),
    );
    let listed = listed?;
    Ok(html! {
        @if let Some(notice) = brake.ok().as_ref().and_then(super::brake::notice) { (notice) }
        (card("Erasures, newest first", html! {
            (table(
                &["Erasure", "Target", "Status", "Stages"],
                listed.erasures.iter().map(row),
                "Nothing has been erased yet.",
            ))
            (query.pager(ERASURES.path, &listed.next_page_token))
        }))
        (card("Recipients", match recipients {
            Err(problem) => problem.notice(),
            Ok(listed) => table(
                &["Recipient", "Country", "Notifications"],
                listed.recipients.iter().map(recipient_row),
                "The processing policy names no recipient.",
            ),
        }))
    })
}

fn row(erasure: &Erasure) -> [Html; 4] {
    [
        html! {
            a href={ "erasure?id=" (erasure.id) } { (code(&erasure.id)) }
            small { "Requested " (time(erasure.request_time)) }
        },
        html! { (target(erasure)) (aside(&reason(erasure))) },
        status(erasure),
        html! {
            ol.stages {
                @for ((name, _), stage) in STAGES.iter().zip(stages(erasure)) {
                    li.done[stage == Stage::Done] { (name) span.unseen { ": " (stage_result(stage).1) } }
                }
            }
        },
    ]
}

fn recipient_row(recipient: &RecipientStatus) -> [Html; 3] {
    let backlog = match recipient.pending {
        0 => badge(Tone::Good, "None pending"),
        count => badge(Tone::Warn, &format!("{count} pending")),
    };
    [
        text(&recipient.name),
        text(&country::name(&recipient.country)),
        html! {
            (backlog)
            @if recipient.oldest_time.is_some() { small { "Oldest from " (time(recipient.oldest_time)) } }
        },
    ]
}
