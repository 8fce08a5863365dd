//! Who read and exported a person's data, from the access ledger.

use eunoe_client::Client;
use eunoe_client::accountability_types::{Access, AccessKind, ListAccessesRequest, ListAccessesResponse};
use eunoe_views::accesses::gap_text;
use eunoe_views::page::wording::{counted, or_else};
use maud::{Html, html};

use crate::forms::{self, button, form};
use crate::problem::{Problem, ask};
use crate::query::ROWS;
use crate::visit::Visit;
use crate::widgets::{aside, ids, sentence, table, text, time};

const PAGE_SIZE: i32 = 1_000;
/// The ledger lists the oldest entries first, so the page reads up to this many pages to find the latest.
const PAGES_MAX: usize = 10;
const COLUMNS: [&str; 4] = ["When", "Who", "What", "How often"];

pub(super) async fn section(visit: &Visit, client: &Client, subject: &str) -> Html {
    let events = html! { (forms::person(subject)) (button("Show the audit events about this person")) };
    html! {
        @match fetch(client, subject).await {
            Ok(ledger) => (entries(ledger)),
            Err(problem) => (problem.notice()),
        }
        (form(visit, "events", events))
    }
}

/// Returns the first page, with the entries of the later ones.
async fn fetch(client: &Client, subject: &str) -> Result<ListAccessesResponse, Problem> {
    let request = |page_token| ListAccessesRequest {
        subject: subject.to_owned(),
        page_size: PAGE_SIZE,
        page_token,
        ..Default::default()
    };
    let mut all = ask(client.list_accesses(request(String::new()))).await?;
    for _ in 1..PAGES_MAX {
        if all.next_page_token.is_empty() {
            break;
        }
        let page = ask(client.list_accesses(request(all.next_page_token.clone()))).await?;
        all.accesses.extend(page.accesses);
        all.next_page_token = page.next_page_token;
    }
    Ok(all)
}

fn entries(mut ledger: ListAccessesResponse) -> Html {
    let accesses = &mut ledger.accesses;
    accesses.sort_by_key(|it| std::cmp::Reverse(it.last_time.map(|time| (time.seconds, time.nanos))));
    // An export is rare and matters most, so no number of reads may push it off the page.
    let is_shown = |at: usize, it: &Access| at < ROWS.into() || it.kind() == AccessKind::Export;
    let shown = Vec::from_iter(accesses.iter().enumerate().filter(|(at, it)| is_shown(*at, it)));
    html! {
        @if !ledger.next_page_token.is_empty() {
            p.notice.warn { (sentence("the ledger is too long for this page, which lacks its latest entries. `eunoe subject accesses` lists all")) }
        }
        @for gap in &ledger.gaps { p.notice.warn { (sentence(&gap_text(gap))) } }
        @if !ledger.unconfirmed_nodes.is_empty() {
            p.notice.warn { "The latest reads may be missing, because these nodes did not respond: " (ids(&ledger.unconfirmed_nodes)) "." }
        }
        (table(&COLUMNS, shown.iter().map(|(_, access)| row(access)), "No read is recorded. Reads are recorded once the tenant has a processing policy."))
        @if shown.len() < accesses.len() {
            p.soft { (sentence(&format!("these are the latest {ROWS} of {} entries, and all exports. `eunoe subject accesses` lists all", accesses.len()))) }
        }
    }
}

fn row(access: &Access) -> [Html; 4] {
    let reader = access.reader.clone().unwrap_or_default();
    let name = match reader.is_owner {
        true => "The person".to_owned(),
        false => or_else(&reader.subject, &or_else(&reader.pseudonym, "Not named")),
    };
    let what = match access.kind() {
        AccessKind::Conversation => "Read a conversation".to_owned(),
        AccessKind::Attributes => "Read the attributes".to_owned(),
        AccessKind::Export => "Exported the data".to_owned(),
        AccessKind::Disclosure => format!("Passed attributes on to {}", access.recipient),
        AccessKind::Lookup => "Looked the person up, without content".to_owned(),
        AccessKind::Unspecified => "Read data".to_owned(),
    };
    [
        time(access.first_time),
        html! { (text(&name)) (aside(&format!("Role {}", reader.role))) },
        html! { (text(&what)) (aside(&access.purpose)) },
        html! { @if access.open { "At least " } (counted(access.reads, "time", "times")) },
    ]
}
