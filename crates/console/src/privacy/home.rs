//! The first page of a privacy link, and the export.

use std::collections::VecDeque;

use eunoe_client::Client;
use eunoe_client::accountability_types::{Access, ListAccessesRequest};
use eunoe_client::types::{ExportSubjectRequest, Notice};
use eunoe_views::export::facts;
use eunoe_views::export::html::block;
use eunoe_views::language::Language;
use maud::{Html, html};

use super::person::Person;
use super::{choices, erasure, request};
use crate::download;
use crate::forms::primary;
use crate::problem::{Problem, ask};
use crate::reply::Reply;
use crate::widgets::{card, table};
use eunoe_views::page::html::inline;

/// The number of reads that the page lists.
const READS_MAX: usize = 20;
/// The pages of the ledger that it reads for that.
const PAGES_MAX: usize = 5;

pub(super) async fn page(person: &Person<'_>) -> Result<Html, Problem> {
    let l = person.l;
    let (client, described) = match person.describe().await {
        Err(problem) if problem.reason == "ERASED" => return erasure::progress(person).await,
        found => found?,
    };
    let status = described.status.unwrap_or_default();
    let known = described.facts.unwrap_or_default();
    let deferral = l.deferral(&status);
    let is_deferred = deferral.is_some();
    let reads = match known.controller {
        Some(_) => card(l.text("readers"), reads(l, &client, &described.subject).await?),
        // A tenant without a policy has no ledger.
        None => Html::default(),
    };
    Ok(html! {
        p.about { (l.text("privacy_intro")) }
        (person.whose(&described.subject))
        @if !described.has_data { p.notice { (l.text("nothing_stored")) } }
        @if let Some(deferral) = deferral { p.notice.warn { (deferral) } }
        @if is_deferred && person.visit.console.tickets.get(person.token).is_some() {
            p { (l.text("ticket_about")) }
            p.actions { a.button href=(person.href("ticket")) { (l.text("get_ticket")) } }
        }
        @if let Some(restriction) = status.restriction.filter(|it| it.time.is_some()) { p.notice.warn { (l.with("restricted_since", &[l.time(restriction.time)])) } }
        (card(l.text("notice"), html! {
            (notices(l, &described.notices))
            (facts::controller(l, &known))
            details { summary { (l.text("receivers")) } (facts::recipients(l, &known)) }
            details { summary { (l.text("how_long")) } (facts::retention(l, &known)) }
            details { summary { (l.text("rights")) } (facts::rights(l, &known)) }
        }))
        (card(l.text("copy"), html! { p { (l.text("copy_about")) } (person.form("export", primary(l.text("download")))) }))
        @if !known.purposes.is_empty() { (card(l.text("why"), choices::list(person, &known.purposes, &status))) }
        (reads)
        (request::form(person))
        @if described.has_data && !is_deferred {
            (card(l.text("erase"), html! { p { (l.text("erase_about")) } p.actions { a.button href=(person.href("erase")) { (l.text("erase")) "…" } } }))
        }
    })
}

/// Shows the notices in the reader's language, and the others if they cover another purpose.
fn notices(l: Language, all: &[Notice]) -> Html {
    let is_own = |notice: &Notice| Language::first_of(&notice.language) == Some(l);
    let is_covered = |purpose: &String| {
        all.iter()
            .any(|notice| is_own(notice) && notice.purposes.contains(purpose))
    };
    html! {
        @for notice in all.iter().filter(|notice| is_own(notice) || !notice.purposes.iter().all(is_covered)) {
            div lang=[Language::first_of(&notice.language).map(Language::tag)] { (block(&notice.text)) }
        }
    }
}

async fn reads(l: Language, client: &Client, subject: &str) -> Result<Html, Problem> {
    let mut request = ListAccessesRequest {
        subject: subject.to_owned(),
        page_size: 1_000,
        ..Default::default()
    };
    let mut newest = VecDeque::new();
    let mut count = 0;
    let mut is_unconfirmed = false;
    let mut gaps = Vec::new();
    for _ in 0..PAGES_MAX {
        let page = ask(client.list_accesses(request.clone())).await?;
        gaps.extend(page.gaps);
        count += page.accesses.len();
        is_unconfirmed = is_unconfirmed || !page.unconfirmed_nodes.is_empty();
        page.accesses
            .into_iter()
            .for_each(|access| newest.push_front(access));
        newest.truncate(READS_MAX);
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            break;
        }
    }
    Ok(html! {
        (table(&[l.text("when"), l.text("what"), l.text("by")], newest.iter().map(|access| read(l, access)), l.text("no_reads")))
        @if count > READS_MAX { p.soft { (l.text("more_reads")) } }
        @if is_unconfirmed { p.soft { (l.text("reads_missing")) } }
        @for gap in &gaps { p.soft { (l.gap(gap)) } }
    })
}

fn read(l: Language, access: &Access) -> [Html; 3] {
    let reader = access.reader.clone().unwrap_or_default();
    let who = match reader.role.as_str() {
        _ if reader.is_owner => html! { (l.text("you")) },
        _ if !access.recipient.is_empty() => inline(&access.recipient),
        role => l.role(role),
    };
    [
        l.time(access.first_time),
        html! { (l.text(access.kind().as_str_name())) },
        who,
    ]
}

pub(super) async fn export(person: &Person<'_>) -> Result<Reply, Problem> {
    let (client, described) = person.describe().await?;
    let request = ExportSubjectRequest {
        subject: described.subject,
        ..Default::default()
    };
    download::export(&person.visit.console.link_exports, &client, request, person.l).await
}
