//! One erasure: its stages, its recipients, and its receipt and annex as files.

use eunoe_cli_common::json::short;
use eunoe_client::Client;
use eunoe_client::accountability_types::{WaiveNotificationRequest, WaiverGround};
use eunoe_client::erasure_types::{Erasure, ErasureKind, ErasureState, GetReceiptResponse};
use eunoe_evidence::{AnnexRecipient, Delivery};
use eunoe_views::erasure::{self as show, Stage};
use eunoe_views::page::wording::timestamp;
use maud::{Html, html};

use crate::evidence::{Checked, check, recipients};
use crate::forms::{action_link, button, choose, folded, form, hidden, refresh};
use crate::layout::ERASURES;
use crate::problem::{Problem, ask};
use crate::reply::Reply;
use crate::visit::{Ticket, Visit};
use crate::widgets::{Tone, aside, badge, card, code, facts, ids, sentence, table, text, time, words};

/// The name of each stage, and what holds once it is done.
pub(super) const STAGES: [(&str, &str); 4] = [
    ("No longer served", "No read on any node returns the data."),
    ("Irreversible", "The erasure can no longer be cancelled."),
    (
        "Keys destroyed",
        "The keys that could decrypt the data are destroyed, and there is a receipt.",
    ),
    (
        "Files cleaned",
        "Each node reports that its files no longer contain the encrypted data.",
    ),
];

pub(crate) async fn page(visit: &Visit) -> Result<Html, Problem> {
    let id = visit.query.id()?;
    let client = visit.client().await?;
    let erasure = ask(client.erasures().get(id)).await?;
    let evidence = evidence(visit, &client, &erasure, None).await;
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
        (card("Stages", summary(visit, &erasure)))
        (card("Recipients and receipt", evidence))
    })
}

/// Shows an erasure's stages, with the way to cancel it while that is possible.
pub(super) fn summary(visit: &Visit, erasure: &Erasure) -> Html {
    html! {
        (stages(erasure))
        @if matches!(erasure.state(), ErasureState::Requested | ErasureState::Fenced) {
            @if erasure.hold_end_time.is_some() { p { "No key is destroyed before " (time(erasure.hold_end_time)) "." } }
            p.actions { (action_link(visit, "cancel", &erasure.id, "Cancel the erasure…")) }
        }
    }
}

/// Returns the name and the content of the receipt's file.
pub(crate) async fn receipt_file(visit: &Visit) -> Result<(String, String), Problem> {
    let receipt = issued(visit).await?.receipt;
    Ok((format!("{}.eunoe-receipt", visit.query.id()?), receipt))
}

/// Returns the annex under the name at which `eunoe verify receipt` looks for it.
pub(crate) async fn annex_file(visit: &Visit) -> Result<(String, String), Problem> {
    let annex = issued(visit).await?.annex;
    match annex.is_empty() {
        true => Err(Problem::not_found("this erasure has no annex")),
        false => Ok((format!("{}.eunoe-receipt.annex", visit.query.id()?), annex)),
    }
}

async fn issued(visit: &Visit) -> Result<GetReceiptResponse, Problem> {
    let id = visit.query.id()?;
    ask(visit.client().await?.erasures().receipt_with_annex(id)).await
}

pub(crate) async fn waive(visit: &Visit) -> Result<Reply, Problem> {
    let query = &visit.query;
    let id = visit.query.id()?;
    let request = WaiveNotificationRequest {
        recipient: query.get("recipient").to_owned(),
        erasure_id: id.to_owned(),
        ground: query.choice("ground")?,
        ..Default::default()
    };
    ask(visit.client().await?.waive_notification(request)).await?;
    Ok(Reply::Redirect(format!("erasure?id={id}")))
}

pub(super) fn target(erasure: &Erasure) -> &'static str {
    match erasure.kind() {
        ErasureKind::Subject => "A person",
        ErasureKind::Purpose => "One purpose of a person",
        ErasureKind::Conversation => "A conversation",
        ErasureKind::Tenant => "The whole tenant",
        ErasureKind::RetentionBucket => "An expired day",
        ErasureKind::Unspecified => "Unknown",
    }
}

pub(super) fn reason(erasure: &Erasure) -> String {
    words(short(erasure.reason().as_str_name(), "ERASURE_REASON_"))
}

pub(super) fn status(erasure: &Erasure) -> Html {
    let (tone, label) = match erasure.state() {
        ErasureState::Requested if erasure.deferred => (Tone::Warn, "Deferred"),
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
        @if erasure.braked { (aside("Held by the brake")) }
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

fn stages(erasure: &Erasure) -> Html {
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

/// Shows an erasure's recipients and its receipt, with the console's verdict on it.
pub(super) async fn evidence(
    visit: &Visit,
    client: &Client,
    erasure: &Erasure,
    ticket: Option<&Ticket>,
) -> Html {
    if erasure.state() != ErasureState::Destroyed {
        return html! { p.empty { "There is a receipt only once the keys are destroyed." } };
    }
    let id = &erasure.id;
    let issued = ask(client.erasures().receipt_with_annex(id)).await;
    let (issued, recipients) = match issued
        .and_then(|issued| recipients(&issued).map(|found| (issued, found)))
    {
        Ok(both) => both,
        // The transparency log needs a moment for a new receipt.
        Err(problem) => return html! { (problem.notice()) (refresh("Update this page automatically", 3)) },
    };
    let has_annex = !issued.annex.is_empty();
    html! {
        h3 { "Recipients" }
        (table(&["Recipient", "Notification"], recipients.iter().map(|it| recipient_row(visit, id, it)), "No recipient is notified of this erasure."))
        @if has_annex { p.soft { "An acknowledgement does not prove that a recipient deleted anything." } }
        h3 { "Receipt" }
        p {
            @match check(&visit.console, id, &issued, ticket) {
                Checked::Unchecked => { (badge(Tone::Plain, "Not checked")) " The console has no verification policy, so this page shows what the cluster reports." },
                checked @ (Checked::Valid | Checked::TestVault) => {
                    (badge(Tone::Good, "Verified")) " The receipt is valid under the console's verification policy"
                    @if ticket.is_some() { ", and its ticket opens it" } "."
                    @if matches!(checked, Checked::TestVault) { strong { " The weakest vault has the class test, which guarantees no destruction." } }
                },
                Checked::OnEvidence => { (badge(Tone::Warn, "Valid on evidence")) " It relies on an operator's evidence for a node that gave no attestation." },
                Checked::Invalid(problem) => { (badge(Tone::Bad, "Not valid")) " " (sentence(&problem)) },
            }
            " To see what it proves and assumes, download it and " a href="verify" { "verify it" } "."
        }
        p.actions {
            a.button href={ "receipt?id=" (id) } { "Download the receipt" }
            @if has_annex { a.button href={ "annex?id=" (id) } { "Download the annex" } }
        }
    }
}

fn waive_form(visit: &Visit, id: &str, recipient: &str) -> Html {
    let grounds = [
        (WaiverGround::NotifiedOtherwise, "I notified it in another way"),
        (WaiverGround::NotDisclosed, "It never received the data"),
        (WaiverGround::Impossible, "Notifying it is impossible"),
        (WaiverGround::Disproportionate, "The effort is disproportionate"),
    ];
    form(
        visit,
        "waive",
        html! {
            p.soft { "The recipient then does not get this notification, and the annex permanently records your ground." }
            (hidden("id", id)) (hidden("recipient", recipient)) (choose("Ground", "ground", &grounds)) (button("Waive the notification"))
        },
    )
}

fn recipient_row(visit: &Visit, id: &str, recipient: &AnnexRecipient) -> [Html; 2] {
    let at = |time_ms: &u64| time(Some(timestamp(*time_ms)));
    let delivery = match &recipient.delivery {
        Delivery::Pending => {
            html! { (badge(Tone::Warn, "Pending")) (folded("Stop waiting for it", waive_form(visit, id, &recipient.name))) }
        }
        Delivery::Acknowledged { by, time_ms } => html! {
            (badge(Tone::Good, "Acknowledged")) small { (at(time_ms)) ", by role " (text(by)) }
        },
        Delivery::Waived { ground, time_ms } => html! {
            (badge(Tone::Plain, "Waived")) small { (at(time_ms)) ". " (text(&words(ground))) }
        },
    };
    [text(&recipient.name), delivery]
}
