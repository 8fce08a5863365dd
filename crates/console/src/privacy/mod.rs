//! The privacy page of a data subject. Its only credential is the token in its address, which nodes verify.

mod choices;
mod erasure;
mod home;
mod person;
mod request;

use axum::http::header::ACCEPT_LANGUAGE;
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use axum::response::Response;
use eunoe_cli_common::context::role_for_links;
use eunoe_views::language::Language;
use maud::{DOCTYPE, Html, html};

use crate::gate::Refusal;
use crate::layout::head;
use crate::pages::verifier;
use crate::problem::Problem;
use crate::reply::{Handler, Reply, handler};
use crate::visit::Visit;
use person::Person;

/// Answers a request under a privacy link.
pub(super) async fn answer(
    mut visit: Visit,
    token: &str,
    path: &str,
    request: &Parts,
) -> Result<Response, Refusal> {
    let preferred = request
        .headers
        .get(ACCEPT_LANGUAGE)
        .and_then(|tags| Language::first_of(tags.to_str().ok()?));
    let l = visit.query.language().or(preferred).unwrap_or_default();
    let tenant = token
        .strip_prefix("el1.")
        .and_then(|rest| rest.rsplit_once('.'))
        .map(|(tenant, _)| tenant.to_owned());
    // The console's own credential must never stand in for the token.
    (visit.global.token, visit.global.role) = (Some(token.to_owned()), role_for_links(&visit.global));
    visit.global.tenant = tenant;
    let person = Person {
        visit: &visit,
        token,
        l,
    };
    let (status, reply) = match route(&person, path, request.method == Method::POST)
        .ok_or(Refusal::Method)?
        .await
    {
        Ok(reply) => (StatusCode::OK, reply),
        Err(problem) => (problem.status, Reply::Page(explain(l, &problem))),
    };
    let frame = |content| match path {
        "/verify" => frame(Language::En, "Verify a receipt", content),
        _ => frame(l, l.text("privacy"), content),
    };
    Ok(reply.response(status, frame))
}

fn route<'a>(person: &'a Person<'a>, path: &str, is_post: bool) -> Option<Handler<'a>> {
    Some(match (is_post, path) {
        (false, "/") => handler(home::page(person)),
        (false, "/choice") => handler(choices::preview(person)),
        (false, "/erase") => handler(erasure::preview(person)),
        (false, "/receipt") => handler(erasure::receipt(person)),
        (false, "/ticket") => handler(erasure::ticket(person)),
        (false, "/linked-tickets") => handler(erasure::linked_tickets(person)),
        (false, "/verify") => handler(async { Ok(verifier::page()) }),
        (false, _) => handler(async { Err::<Reply, _>(Problem::not_found("")) }),
        (true, "/export") => handler(home::export(person)),
        (true, "/choice") => handler(choices::decide(person)),
        (true, "/request") => handler(request::send(person)),
        (true, "/erase") => handler(erasure::request(person)),
        (true, _) => return None,
    })
}

/// The cluster's own messages are in English, and for staff.
fn explain(l: Language, problem: &Problem) -> Html {
    let text = match problem.reason.as_str() {
        "TOKEN_EXPIRED" => l.text("link_expired"),
        "CASE_OPEN" => l.text("ask_open"),
        "ERASED" => l.text("link_ended"),
        _ if problem.status == StatusCode::FORBIDDEN => l.text("link_invalid"),
        _ if problem.status.is_server_error() => l.text("try_later"),
        _ => l.text("not_possible"),
    };
    html! { p.notice { (text) } }
}

fn frame(l: Language, title: &str, content: Html) -> String {
    let page = html! {
        (DOCTYPE)
        html lang=(l.tag()) {
            (head(title))
            body.plain { main {
                nav.tabs aria-label=(l.text("languages")) {
                    @for other in Language::ALL {
                        a href={ "./?lang=" (other.tag()) } lang=(other.tag()) aria-current=[(other == l).then_some("true")] { (other.text("language")) }
                    }
                }
                h1 { (title) }
                (content)
                (l.disclaimer())
            } }
        }
    };
    page.into_string()
}
