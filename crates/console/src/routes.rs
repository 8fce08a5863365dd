//! Maps an address to its page, download or action.

use axum::http::StatusCode;
use axum::response::Response;
use maud::html;

use crate::forms::refresh;
use crate::gate::Refusal;
use crate::layout::{
    self, BREACH, BREACHES, CASE, CASES, CLUSTER, ERASURES, EVENTS, HOLDS, OVERVIEW, PEOPLE, PERSON, Page,
    RECORD, UNKNOWN, VERIFY,
};
use crate::pages::{
    brake, breach, breaches, case, cases, cluster, erasure, erasures, events, holds, overview, people,
    person, record, undo, verifier,
};
use crate::problem::Problem;
use crate::reply::{Handler, Reply, handler};
use crate::visit::Visit;

/// Answers a request of staff. A problem is shown in the frame of the page that it prevents.
pub(super) async fn answer(visit: &Visit, path: &str, is_post: bool) -> Result<Response, Refusal> {
    let (page, handler) = match is_post {
        true => action(visit, path).ok_or(Refusal::Method)?,
        false => page(visit, path),
    };
    let (status, reply) = match handler.await {
        Ok(reply) => (StatusCode::OK, reply),
        Err(problem) if is_post => (problem.status, Reply::Page(problem.of_action().notice())),
        // The page that an operator watches must return by itself after an outage.
        Err(problem) if *page == CLUSTER && problem.status.is_server_error() => (
            problem.status,
            Reply::Page(html! { (refresh("Try again every five seconds", 5)) (problem.notice()) }),
        ),
        Err(problem) => (problem.status, Reply::Page(problem.notice())),
    };
    let page = match &reply {
        Reply::Titled(title, _) => Page { title, ..*page },
        Reply::Page(_) | Reply::Redirect(_) | Reply::File(..) => *page,
    };
    Ok(reply.response(status, |content| layout::render(visit, &page, content)))
}

fn page<'a>(visit: &'a Visit, path: &str) -> (&'static Page, Handler<'a>) {
    let global = &visit.global;
    let query = &visit.query;
    match path {
        "/" => (&OVERVIEW, handler(overview::page(visit))),
        "/cluster" => (&CLUSTER, handler(cluster::page(global))),
        "/people" | "/person" => (&PEOPLE, handler(async { Ok(people::search_form(visit)) })),
        "/cases" => (&CASES, handler(cases::page(global, query))),
        "/case" => (&CASE, handler(case::page(visit))),
        "/erase" => (&CASE, handler(case::erase::preview(visit))),
        "/confirmation" => (&CASE, handler(case::files::confirmation(visit))),
        "/ticket" => (&CASE, handler(case::files::ticket(visit))),
        "/linked-tickets" => (&CASE, handler(case::files::linked_tickets(visit))),
        "/erasures" => (&ERASURES, handler(erasures::page(global, query))),
        "/erasure" => (&ERASURES, handler(erasure::page(visit))),
        "/cancel" => (&ERASURES, handler(undo::preview_cancel(visit))),
        "/brake" => (&ERASURES, handler(brake::page(visit))),
        "/receipt" => (&ERASURES, handler(erasure::receipt_file(visit))),
        "/annex" => (&ERASURES, handler(erasure::annex_file(visit))),
        "/holds" => (&HOLDS, handler(holds::page(visit))),
        "/release" => (&HOLDS, handler(undo::preview_release(visit))),
        "/breaches" => (&BREACHES, handler(breaches::page(visit))),
        "/breach" => (&BREACH, handler(breach::page(visit))),
        "/breach-report" => (&BREACH, handler(breach::report(visit))),
        "/affected" => (&BREACH, handler(breach::affected(visit))),
        "/record" => (&RECORD, handler(record::page(global))),
        "/record.html" => (&RECORD, handler(record::file(global))),
        "/events" => (&EVENTS, handler(events::page(visit))),
        "/verify" => (&VERIFY, handler(async { Ok(verifier::page()) })),
        _ => (
            &UNKNOWN,
            handler(async { Err::<Reply, _>(Problem::not_found("")) }),
        ),
    }
}

/// A reference never appears in an address, where a browser's history would keep it. Pages that name one are
/// therefore forms too.
fn action<'a>(visit: &'a Visit, path: &str) -> Option<(&'static Page, Handler<'a>)> {
    Some(match path {
        "/people" => (&PEOPLE, handler(people::search(visit))),
        "/person" => (&PERSON, handler(person::page(visit))),
        "/events" => (&EVENTS, handler(events::page(visit))),
        "/lift" => (&PERSON, handler(person::lift(visit))),
        "/open-case" => (&CASE, handler(case::record::open(visit))),
        "/object" => (&PERSON, handler(case::record::object(visit))),
        "/review" => (&CASE, handler(case::record::request_review(visit))),
        "/rectify" => (&CASE, handler(case::rectify::attribute(visit))),
        "/confirm-identity" => (&CASE, handler(case::actions::confirm_identity(visit))),
        "/export" => (&CASE, handler(case::files::export(visit))),
        "/answer" => (&CASE, handler(case::files::answer(visit))),
        "/file-number" => (&CASE, handler(case::actions::set_file_number(visit))),
        "/link" => (&CASE, handler(case::link::create(visit))),
        "/restrict" => (&CASE, handler(case::actions::restrict(visit))),
        "/erase" => (&CASE, handler(case::erase::request(visit))),
        "/extend" => (&CASE, handler(case::close::extend(visit))),
        "/close" => (&CASE, handler(case::close::close(visit))),
        "/waive" => (&ERASURES, handler(erasure::waive(visit))),
        "/cancel" => (&ERASURES, handler(undo::cancel(visit))),
        "/count-braked" => (&ERASURES, handler(brake::preview(visit))),
        "/decide-braked" => (&ERASURES, handler(brake::decide(visit))),
        "/place-hold" => (&HOLDS, handler(holds::place(visit))),
        "/release" => (&HOLDS, handler(undo::release(visit))),
        "/open-breach" => (&BREACH, handler(breach::open(visit))),
        "/breach" => (&BREACH, handler(breach::update(visit))),
        _ => return None,
    })
}
