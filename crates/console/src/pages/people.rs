//! Finds the person behind a request.

use std::time::{Duration, Instant};

use eunoe_client::Client;
use eunoe_client::types::{FindSubjectsRequest, FoundSubject};
use eunoe_types::limits;
use eunoe_views::page::wording::counted;
use eunoe_views::queries::find_page;
use maud::{Html, html};

use super::case::record::open_form;
use crate::forms::{button, field, form, hidden, person, primary};
use crate::problem::{Problem, ask};
use crate::query::ROWS;
use crate::visit::Visit;
use crate::widgets::{card, table, text, time};

/// How long a search continues before the page shows what it has found.
const SEARCH_TIME: Duration = Duration::from_secs(8);

/// The form that starts a search.
pub(crate) fn search_form(visit: &Visit) -> Html {
    let query = field(
        "E-mail address, phone number or reference",
        "query",
        "search",
        visit.query.get("query"),
        true,
    );
    card(
        "Find a person",
        html! {
            @if visit.console.is_read_only { p.empty { "This console is read-only, and a search is a recorded action." } }
            (form(visit, "people", html! { (query) (primary("Find")) }))
        },
    )
}

/// Returns the people who match, and the number of waiting erasures. The request's token is not empty afterwards if
/// the search is incomplete.
pub(super) async fn find(
    client: &Client,
    request: &mut FindSubjectsRequest,
) -> Result<(Vec<FoundSubject>, u64), Problem> {
    let started = Instant::now();
    let mut found = Vec::new();
    loop {
        let page = ask(find_page(client, request.clone(), &mut found)).await?;
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() || started.elapsed() > SEARCH_TIME || found.len() >= ROWS.into() {
            found.sort_by_key(|it| std::cmp::Reverse((it.by_reference, it.own_messages)));
            return Ok((found, page.waiting_erasures));
        }
    }
}

pub(crate) async fn search(visit: &Visit) -> Result<Html, Problem> {
    let client = visit.client().await?;
    let query = &visit.query;
    let mut request = FindSubjectsRequest {
        query: query.get("query").to_owned(),
        in_messages: !query.get("messages").is_empty(),
        page_token: query.after.clone(),
        ..Default::default()
    };
    let (mut found, waiting) = find(&client, &mut request).await?;
    let is_new = query.after.is_empty() && !request.in_messages;
    let lower = request.query.to_lowercase();
    if is_new && found.is_empty() && request.page_token.is_empty() && lower != request.query {
        // Most platforms store an address that is a reference in lower case.
        let mut request = FindSubjectsRequest {
            query: lower,
            ..Default::default()
        };
        (found, _) = find(&client, &mut request).await?;
    }
    if is_new && found.is_empty() && request.page_token.is_empty() {
        request.in_messages = true;
        match find(&client, &mut request).await {
            Ok((in_messages, _)) => found = in_messages,
            // It is no address, or the tenant has no policy.
            Err(problem) if ["INVALID_FIELD", "NO_POLICY"].contains(&problem.reason.as_str()) => {
                request.in_messages = false
            }
            Err(problem) => return Err(problem),
        }
    }
    let again = |label, in_messages: bool, after| {
        let fields = html! { (hidden("query", &request.query)) (hidden("after", after)) @if in_messages { (hidden("messages", "1")) } };
        form(visit, "people", html! { (fields) (button(label)) })
    };
    let reference = request.query.trim();
    let is_complete = request.page_token.is_empty();
    let if_empty = match (is_complete, query.after.is_empty()) {
        (true, true) => "No person was found. Check the spelling, and ask the requester for other addresses.",
        (true, false) => "No further person was found.",
        (false, _) => "No person was found yet.",
    };
    let title = if request.in_messages && is_new && is_complete && found.is_empty() {
        "No match in references, attributes or messages"
    } else if request.in_messages {
        "People whose messages contain it"
    } else {
        "People with this reference or attribute"
    };
    Ok(html! {
        (search_form(visit))
        (card(title, html! {
            @if request.in_messages && !found.is_empty() { p { "An address in a message may be another person's. Confirm the identity before you act." } }
            (table(&["Person", "Found by", "Next step"], found.iter().map(|it| row(visit, it)), if_empty))
            @if found.is_empty() { p.soft { "A reference needs its exact spelling, unless the tenant has a reference rule." } }
            @if waiting > 0 { p.notice.warn { "The data of " a href="erasures" { (counted(waiting, "waiting erasure", "waiting erasures")) } " is kept, but cannot be searched. It may be this person's." } }
            @if !is_complete { (again("Continue the search", request.in_messages, &request.page_token)) }
            @if is_complete && !request.in_messages && !found.is_empty() { (again("Search the messages too", true, "")) }
        }))
        @if is_complete && found.is_empty() && query.after.is_empty() && reference.len() <= limits::REFERENCE_BYTES_MAX {
            (card("Record the request anyway", html! {
                p { "A person about whom nothing is stored is owed an answer too." }
                (open_form(visit, reference))
            }))
        }
    })
}

fn row(visit: &Visit, found: &FoundSubject) -> [Html; 3] {
    let reasons = html! {
        @if found.by_reference { div { "Their reference" } }
        @for name in &found.attributes { div { "The attribute " (text(name)) } }
        @if found.own_messages > 0 { div { (counted(found.own_messages, "message", "messages")) " that they wrote" } }
        @if found.staff_messages > 0 { div { (counted(found.staff_messages, "message", "messages")) " that staff wrote" } }
        @if found.conversations > 0 { div { "The title, reference, labels or fields of " (counted(found.conversations, "conversation", "conversations")) } }
        @if found.last_time.is_some() { small { "From " (time(found.first_time)) " to " (time(found.last_time)) } }
    };
    [
        html! { strong { (text(&found.subject)) } },
        reasons,
        match found.erasure_id.as_str() {
            "" => form(
                visit,
                "person",
                html! { (person(&found.subject)) (button("Open")) },
            ),
            id => html! { a href={ "erasure?id=" (id) } { "Their data is kept until their erasure ends" } },
        },
    ]
}
