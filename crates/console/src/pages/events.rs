//! The tenant's audit events, with filters.

use std::time::{Duration, SystemTime};

use eunoe_client::Client;
use eunoe_client::audit_types::ListAuditEventsRequest;
use eunoe_views::page::wording::counted;
use maud::{Html, html};
use serde_json::Value;

use crate::forms::{self, button, day, field, form, hidden, primary};
use crate::problem::{Problem, ask};
use crate::query::{Query, ROWS};
use crate::visit::Visit;
use crate::widgets::{Tone, aside, badge, card, code, table, text, time};

/// How far back the page starts if it has no filter.
const DEFAULT_PERIOD: Duration = Duration::from_hours(7 * 24);
/// A call searches a limited part of the events, and may find none. This limits the calls for one page.
const CALLS_MAX: usize = 20;
/// The digits of a hash that tell two callers apart.
const HASH_DIGITS: usize = 12;

/// The values of the form.
#[derive(Default)]
struct Filters {
    since: String,
    until: String,
    action: String,
    object: String,
    user: String,
    subject: String,
}

impl Filters {
    fn read(query: &Query) -> Result<Self, Problem> {
        let get = |name| query.get(name).trim().to_owned();
        if query.is_empty() {
            return Ok(Self {
                since: day((SystemTime::now() - DEFAULT_PERIOD).into()),
                ..Self::default()
            });
        }
        Ok(Self {
            since: get("since"),
            until: get("until"),
            action: get("action"),
            object: get("object"),
            user: get("user"),
            subject: match query.get("person") {
                "" => get("subject"),
                _ => query.subject()?,
            },
        })
    }

    fn request(&self, after: &str) -> Result<ListAuditEventsRequest, Problem> {
        Ok(ListAuditEventsRequest {
            after: after.to_owned(),
            since_time: Query::parse_time("since", &self.since)?,
            until_time: Query::parse_time("until", &self.until)?,
            action: self.action.clone(),
            object_id: self.object.clone(),
            user: self.user.clone(),
            subject: self.subject.clone(),
            names: Vec::from_iter((!self.user.is_empty()).then(|| self.user.clone())),
            ..Default::default()
        })
    }

    fn fields(&self, visit: &Visit) -> Html {
        html! {
            (field("From (UTC)", "since", "date", &self.since, false))
            (field("Before (UTC)", "until", "date", &self.until, false))
            (field("Action, such as ExportSubject", "action", "text", &self.action, false))
            (field("Id of a case, an erasure or a hold", "object", "text", &self.object, false))
            @if !visit.console.is_read_only {
                (field("By the account", "user", "text", &self.user, false))
                (field("About the person with the reference", "subject", "text", &self.subject, false))
            }
            (primary("Show the events"))
        }
    }

    fn next_page(&self, after: &str) -> Html {
        html! {
            (hidden("since", &self.since)) (hidden("until", &self.until))
            (hidden("action", &self.action)) (hidden("object", &self.object))
            (hidden("user", &self.user)) (forms::person(&self.subject))
            (hidden("after", after)) (button("Later events"))
        }
    }
}

/// A name must not appear in an address. A read-only console takes no forms, so it has no filter with a name.
fn filter_form(visit: &Visit, content: Html) -> Html {
    match visit.console.is_read_only {
        true => html! { form.fields action="events" { (content) } },
        false => form(visit, "events", content),
    }
}

pub(crate) async fn page(visit: &Visit) -> Result<Html, Problem> {
    let filters = Filters::read(&visit.query)?;
    let request = filters.request(&visit.query.after)?;
    let (events, next) = fetch(&visit.client().await?, request).await?;
    let if_empty = match next {
        Some(_) => "No event matches so far. Later ones have not been searched yet.",
        None => "No event matches. A new one usually appears within ten seconds.",
    };
    Ok(html! {
        (card("Filters", filter_form(visit, filters.fields(visit))))
        (card("Events, oldest first", html! {
            (table(&["When", "Action", "By", "About", "Outcome"], events.iter().map(row), if_empty))
            @if let Some(after) = &next { (filter_form(visit, filters.next_page(after))) }
            p.soft { "Reads of content are on each person's page. An event has no name, so filter by an account to see whether it made a call." }
        }))
    })
}

/// Returns the events of one page, and the cursor of the next if there may be more.
async fn fetch(
    client: &Client,
    mut request: ListAuditEventsRequest,
) -> Result<(Vec<Value>, Option<String>), Problem> {
    request.tenant = client.tenant().to_owned();
    let mut events = Vec::<Value>::new();
    for _ in 0..CALLS_MAX {
        let listed = ask(client.audit().events(request.clone())).await?;
        for line in &listed.events {
            if let Some(last) = events.get(usize::from(ROWS) - 1) {
                let cursor = string(last, "eunoe.cursor").to_owned();
                return Ok((events, Some(cursor)));
            }
            let event = serde_json::from_str(line);
            events.push(event.map_err(|_| Problem::not_now("a node sent an event that is not JSON"))?);
        }
        if !listed.has_more {
            return Ok((events, None));
        }
        request.after = listed.cursor;
    }
    Ok((events, Some(request.after)))
}

/// Returns a key's text, or the first of its texts. It is empty if the event lacks the key.
fn string<'a>(event: &'a Value, key: &str) -> &'a str {
    let value = &event[key];
    value.as_str().or(value[0].as_str()).unwrap_or_default()
}

fn row(event: &Value) -> [Html; 5] {
    let get = |key| string(event, key);
    let count = event["eunoe.count"].as_u64().filter(|count| *count > 1);
    let outcome = match (get("event.outcome"), get("event.type")) {
        ("success", _) => badge(Tone::Good, "Succeeded"),
        ("failure", "denied") => badge(Tone::Bad, "Refused"),
        ("failure", _) => badge(Tone::Warn, "Failed"),
        _ => badge(Tone::Plain, "Unknown"),
    };
    [
        time(get("@timestamp").parse().ok()),
        html! {
            (text(get("event.action")))
            @if let Some(count) = count { (aside(&counted(count, "call", "calls"))) }
        },
        html! { (text(get("user.roles"))) (aside(&caller(event))) },
        object(get("eunoe.object.type"), get("eunoe.object.id")),
        html! { (outcome) (aside(get("event.reason"))) },
    ]
}

fn caller(event: &Value) -> String {
    let hash = |key| String::from_iter(string(event, key).chars().take(HASH_DIGITS));
    let names = [
        ("Account", string(event, "user.name").to_owned()),
        ("Pseudonym", hash("user.hash")),
        ("Token", hash("eunoe.token_sha256")),
        ("Certificate", hash("eunoe.key_sha256")),
    ];
    let known = names.into_iter().find(|(_, name)| !name.is_empty());
    known.map_or_else(String::new, |(kind, name)| format!("{kind} {name}"))
}

fn object(kind: &str, id: &str) -> Html {
    let is_id = id.len() == 32 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    let has_page = is_id && ["case", "erasure", "breach"].contains(&kind);
    html! {
        (text(&kind.replace('_', " ")))
        @if has_page { small { a.id href={ (kind) "?id=" (id) } { (code(id)) } } } @else { (aside(id)) }
    }
}
