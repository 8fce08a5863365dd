//! Fetches and prints the deferred erasures.

use std::path::Path;

use eunoe_cli_common::encoding::hex;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use eunoe_cli_common::json::{insert_text, insert_time, object, time_text};
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, printable};
use eunoe_client::types::{DeferredErasure, ListDeferredErasuresRequest};
use eunoe_client::{Client, ClientError};
use eunoe_evidence::Ticket;
use serde_json::Value;

/// Returns all of the tenant's deferred erasures.
pub(super) async fn list(client: &Client, with_tickets: bool) -> Result<Vec<DeferredErasure>, ClientError> {
    let mut request = ListDeferredErasuresRequest {
        with_tickets,
        ..Default::default()
    };
    let mut all = Vec::new();
    loop {
        let page = client.list_deferred_erasures(request.clone()).await?;
        all.extend(page.erasures);
        if page.next_page_token.is_empty() {
            return Ok(all);
        }
        request.page_token = page.next_page_token;
    }
}

/// Prints all of them, and saves their tickets in a directory.
pub(super) async fn print(global: &Global, client: &Client, tickets: Option<&Path>) -> Result<(), Failure> {
    tickets.map(files::create_dir).transpose()?;
    for erasure in list(client, tickets.is_some()).await? {
        for (directory, text) in erasure.tickets.iter().filter_map(|text| Some((tickets?, text))) {
            let ticket = Ticket::parse(text.as_bytes())
                .map_err(|_| Failure::local("the cluster sent a malformed ticket"))?;
            let number = erasure
                .tickets
                .iter()
                .position(|it| it == text)
                .unwrap_or_default();
            let suffix = if number == 0 {
                String::new()
            } else {
                format!(".{number}")
            };
            files::write(
                &directory.join(format!("{}.eunoe-ticket{suffix}", hex(ticket.request()))),
                text,
                Access::Private,
            )?;
        }
        output::result(global.output, &json(&erasure), || text(&erasure))?;
    }
    Ok(())
}

pub(super) fn json(erasure: &DeferredErasure) -> Value {
    let mut json = object([
        ("request", erasure.id.clone().into()),
        ("holds", erasure.hold_ids.clone().into()),
        ("awaits_confirmation", erasure.awaits_confirmation.into()),
        ("needs_decision", erasure.needs_decision.into()),
    ]);
    insert_text(&mut json, "subject", &erasure.subject);
    insert_text(&mut json, "conversation", &erasure.conversation_id);
    insert_time(&mut json, "requested_at_ms", erasure.request_time.as_ref());
    json.into()
}

pub(super) fn text(erasure: &DeferredErasure) -> String {
    let target = match (erasure.conversation_id.as_str(), erasure.subject.as_str()) {
        ("", "") => "a person who is named in messages".to_owned(),
        ("", subject) => format!("subject {subject}"),
        (id, _) => format!("conversation {id}"),
    };
    let state = match (erasure.needs_decision, erasure.hold_ids.as_slice()) {
        (true, _) => "needs your decision: cancel it, or request it again".to_owned(),
        (false, []) if erasure.awaits_confirmation => "waits for `eunoe policy confirm-restore`".to_owned(),
        (false, []) => "starts now".to_owned(),
        (false, holds) => format!("waits for the release of {}", holds.join(", ")),
    };
    let requested = time_text(erasure.request_time.as_ref());
    printable(&format!(
        "{}  deferred erasure of {target}  requested {requested}  {state}",
        erasure.id
    ))
}
