//! One erasure: its stages, its recipients, and its receipt and annex as files.

use eunoe_cli_common::annex;
use eunoe_cli_common::context::tenant_client_as;
use eunoe_cli_common::json::short;
use eunoe_cli_common::options::Global;
use eunoe_client::erasure_types::{Erasure, ErasureKind, ErasureState, GetReceiptResponse};
use eunoe_evidence::{AnnexRecipient, Delivery};
use eunoe_types::Role;
use eunoe_views::erasure::{self as show, Stage};
use eunoe_views::page::wording::timestamp;
use maud::{Markup, html};

use crate::layout::ERASURES;
use crate::problem::{Problem, ask};
use crate::query::Query;
use crate::widgets::{Tone, aside, badge, card, code, facts, ids, sentence, table, text, time, words};

/// The name of each stage, and what holds once it is done.
pub(super) const STAGES: [(&str, &str); 4] = [
    ("Fenced", "No read on any node returns the data."),
    (
        "Re-keyed",
        "The current keys cannot unwrap the erased keys. The erasure is irreversible.",
    ),
    (
        "Destroyed",
        "The root keys that could unwrap the erased keys are destroyed.",
    ),
    (
        "Purged",
        "Each node reports that its files no longer contain the unreadable ciphertext.",
    ),
];

pub(crate) async fn page(global: &Global, query: &Query) -> Result<Markup, Problem> {
    let id = id(query)?;
    let client = ask(tenant_client_as(global, Role::Dpo)).await?;
    let erasures = client.erasures();
    let erasure = ask(erasures.get(id)).await?;
    let evidence = match erasure.state() == ErasureState::Destroyed {
        true => {
            let issued = ask(erasures.receipt_with_annex(id)).await;
            let shown = issued.and_then(|issued| evidence(id, &issued));
            shown.unwrap_or_else(|problem| problem.notice())
        }
        false => html! { p.empty { "There is a receipt only once the keys are destroyed." } },
    };
    let mut about = vec![
        ("Id", code(&erasure.id)),
        ("Status", status(&erasure)),
        ("Target", text(target(&erasure))),
        ("Reason", text(&reason(&erasure))),
        ("Requested", time(erasure.request_time)),
        ("Keys left", html! { (erasure.keys_left) " of " (erasure.keys) }),
    ];
    let times = [
        ("Held until", erasure.hold_end_time),
        ("Cancelled", erasure.cancel_time),
    ];
    about.extend(
        times
            .into_iter()
            .filter(|(_, at)| at.is_some())
            .map(|(label, at)| (label, time(at))),
    );
    about.extend(show::redacted_text(&erasure).map(|line| ("Not covered", sentence(&line))));
    Ok(html! {
        p { a href=(ERASURES.path) { "All erasures" } }
        (card("Erasure", facts(about)))
        (card("Stages", stages(&erasure)))
        (card("Recipients and receipt", evidence))
    })
}

/// Returns the name and the content of the receipt's file.
pub(crate) async fn receipt_file(global: &Global, query: &Query) -> Result<(String, String), Problem> {
    let receipt = issued(global, query).await?.receipt;
    Ok((format!("{}.eunoe-receipt", query.id), receipt))
}

/// Returns the annex under the name at which `eunoe verify receipt` looks for it.
pub(crate) async fn annex_file(global: &Global, query: &Query) -> Result<(String, String), Problem> {
    let annex = issued(global, query).await?.annex;
    match annex.is_empty() {
        true => Err(Problem::not_found("this erasure has no annex")),
        false => Ok((format!("{}.eunoe-receipt.annex", query.id), annex)),
    }
}

async fn issued(global: &Global, query: &Query) -> Result<GetReceiptResponse, Problem> {
    let id = id(query)?;
    let client = ask(tenant_client_as(global, Role::Dpo)).await?;
    ask(client.erasures().receipt_with_annex(id)).await
}

/// Returns the id if it is safe in a link and in a file name.
fn id(query: &Query) -> Result<&str, Problem> {
    match query.id.len() == 32 && query.id.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        true => Ok(&query.id),
        false => Err(Problem::bad_address("an erasure's id has 32 hex digits")),
    }
}

pub(super) fn target(erasure: &Erasure) -> &'static str {
    match erasure.kind() {
        ErasureKind::Subject => "A person",
        ErasureKind::Conversation => "A conversation",
        ErasureKind::Tenant => "The whole tenant",
        ErasureKind::RetentionBucket => "An expired day",
        ErasureKind::Unspecified => "Unknown",
    }
}

pub(super) fn reason(erasure: &Erasure) -> String {
    words(short(erasure.reason().as_str_name(), "ERASURE_REASON_"))
}

pub(super) fn status(erasure: &Erasure) -> Markup {
    let (tone, label) = match erasure.state() {
        ErasureState::Requested => (Tone::Warn, "Awaits a second person"),
        ErasureState::Fenced => (Tone::Warn, STAGES[0].0),
        ErasureState::Rekeyed => (Tone::Warn, STAGES[1].0),
        ErasureState::Destroyed => (Tone::Good, STAGES[2].0),
        ErasureState::Cancelling => (Tone::Plain, "Being cancelled"),
        ErasureState::Cancelled => (Tone::Plain, "Cancelled"),
        ErasureState::Unspecified => (Tone::Plain, "Unknown"),
    };
    html! {
        (badge(tone, label))
        @if let Some(grade) = show::grade(erasure) { (aside(&format!("Grade: {}", grade.to_lowercase()))) }
        @if erasure.awaits_export { (aside("Waits for the backup destination")) }
    }
}

pub(super) fn stage_result(stage: Stage) -> (Tone, &'static str) {
    match stage {
        Stage::Done => (Tone::Good, "Done"),
        Stage::Pending => (Tone::Plain, "Pending"),
        Stage::Cancelled => (Tone::Plain, "Cancelled"),
    }
}

fn stages(erasure: &Erasure) -> Markup {
    let details = [
        (erasure.fence_time, &[][..]),
        (erasure.rekey_time, &[]),
        (erasure.destroy_time, &erasure.missing_nodes),
        (erasure.purge_time, &erasure.unpurged_nodes),
    ];
    let rows = STAGES.iter().zip(show::stages(erasure)).zip(details);
    let rows = rows.map(|(((name, meaning), stage), (at, missing))| {
        let (tone, label) = stage_result(stage);
        let result = html! {
            (badge(tone, label))
            @if stage == Stage::Done { small { (time(at)) } }
            @if !missing.is_empty() { (aside(&format!("Nodes yet to confirm: {}", ids(missing)))) }
        };
        [html! { strong { (name) } }, result, text(meaning)]
    });
    table(&["Stage", "Status", "Once it is done"], rows, "")
}

fn evidence(id: &str, issued: &GetReceiptResponse) -> Result<Markup, Problem> {
    let has_annex = !issued.annex.is_empty();
    let recipients = match has_annex {
        true => annex::parse(issued.annex.as_bytes())?.statement.recipients,
        false => Vec::new(),
    };
    Ok(html! {
        (table(
            &["Recipient", "Notification"],
            recipients.iter().map(recipient_row),
            "No recipient is notified of this erasure.",
        ))
        p.soft {
            "This page shows what the cluster reports. To check it, download the receipt and "
            a href="verify" { "verify it" } "."
            @if has_annex { " An acknowledgement does not prove that a recipient deleted anything." }
        }
        p.actions {
            a.button.primary href={ "receipt?id=" (id) } { "Download the receipt" }
            @if has_annex { a.button href={ "annex?id=" (id) } { "Download the annex" } }
        }
    })
}

fn recipient_row(recipient: &AnnexRecipient) -> [Markup; 2] {
    let at = |time_ms: &u64| time(Some(timestamp(*time_ms)));
    let delivery = match &recipient.delivery {
        Delivery::Pending => badge(Tone::Warn, "Pending"),
        Delivery::Acknowledged { by, time_ms } => html! {
            (badge(Tone::Good, "Acknowledged")) small { (at(time_ms)) ", by role " (text(by)) }
        },
        Delivery::Waived { ground, time_ms } => html! {
            (badge(Tone::Plain, "Waived")) small { (at(time_ms)) ". " (text(&words(ground))) }
        },
    };
    [text(&recipient.name), delivery]
}
