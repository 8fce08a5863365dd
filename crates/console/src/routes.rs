//! Maps an address to its page, download or asset, and adds the headers that confine the browser.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::http::request::Parts;
use axum::response::{Html, IntoResponse as _, Redirect, Response};
use eunoe_cli_common::options::Global;
use maud::Markup;

use crate::gate::Gate;
use crate::layout::{
    self, BREACHES, CASES, CLUSTER, ERASURES, HOLDS, OVERVIEW, Page, RECORD, UNKNOWN, VERIFY,
};
use crate::pages::{breaches, cases, cluster, erasure, erasures, holds, overview, record, verifier};
use crate::problem::Problem;
use crate::query::Query;

const HEADERS: [(&str, &str); 8] = [
    // Without `connect-src`, the verifier's script can open no connection.
    (
        "content-security-policy",
        "default-src 'none'; style-src 'self'; img-src data:; script-src 'self' 'wasm-unsafe-eval'; \
         base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
    ),
    // The address contains the access key, and pages contain personal data.
    ("referrer-policy", "no-referrer"),
    ("cache-control", "no-store"),
    ("x-content-type-options", "nosniff"),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("allow", "GET, HEAD"),
    // The listener ends a connection at a fixed age, which could cut off a later request.
    ("connection", "close"),
];

/// The path, media type and content of each asset.
const ASSETS: [(&str, &str, &str); 2] = [
    (
        "/console.css",
        "text/css; charset=utf-8",
        include_str!("../assets/console.css"),
    ),
    (
        "/verifier.js",
        "text/javascript; charset=utf-8",
        include_str!("../assets/verifier.js"),
    ),
];

struct Console {
    global: Global,
    gate: Gate,
}

/// Has a single handler, so that no request can pass by the gate.
pub(super) fn router(global: Global, gate: Gate) -> Router {
    Router::new()
        .fallback(handle)
        .with_state(Arc::new(Console { global, gate }))
}

async fn handle(State(console): State<Arc<Console>>, request: Request) -> Response {
    let (request, _) = request.into_parts();
    let response = match console.gate.admit(&request) {
        Ok(path) => answer(&console.global, path, &request).await,
        Err(refusal) => refusal.response().into_response(),
    };
    (HEADERS, response).into_response()
}

async fn answer(global: &Global, path: &str, request: &Parts) -> Response {
    if let Some((_, media_type, content)) = ASSETS.iter().find(|asset| asset.0 == path) {
        return ([(CONTENT_TYPE, *media_type)], *content).into_response();
    }
    let show = |page: &Page, content: Result<Markup, Problem>| {
        let (status, content) = match content {
            Ok(content) => (StatusCode::OK, content),
            Err(problem) => (problem.status, problem.notice()),
        };
        (status, Html(layout::render(global, page, content))).into_response()
    };
    let save = |page: &Page, file: Result<(String, String), Problem>| match file {
        Ok((name, content)) => {
            let disposition = format!("attachment; filename=\"{name}\"");
            ([(CONTENT_DISPOSITION, disposition)], content.into_bytes()).into_response()
        }
        Err(problem) => show(page, Err(problem)),
    };
    let query = match Query::parse(request.uri.query().unwrap_or_default()) {
        Ok(query) => query,
        Err(problem) => return show(&UNKNOWN, Err(problem)),
    };
    match path {
        // Links are relative, so they need the slash after the key.
        "" => Redirect::temporary(&format!("{}/", request.uri.path())).into_response(),
        "/" => show(&OVERVIEW, Ok(overview::page(global).await)),
        "/cluster" => show(&CLUSTER, cluster::page(global).await),
        "/cases" => show(&CASES, cases::page(global, &query).await),
        "/erasures" => show(&ERASURES, erasures::page(global, &query).await),
        "/erasure" => show(&ERASURES, erasure::page(global, &query).await),
        "/receipt" => save(&ERASURES, erasure::receipt_file(global, &query).await),
        "/annex" => save(&ERASURES, erasure::annex_file(global, &query).await),
        "/holds" => show(&HOLDS, holds::page(global, &query).await),
        "/breaches" => show(&BREACHES, breaches::page(global, &query).await),
        "/record" => show(&RECORD, record::page(global).await),
        "/record.html" => save(&RECORD, record::file(global).await),
        "/verify" => show(&VERIFY, Ok(verifier::page())),
        // The frame's relative links would not work from a deeper path.
        deeper if deeper.matches('/').count() > 1 => {
            (StatusCode::NOT_FOUND, "The console has no such page.\n").into_response()
        }
        _ => show(&UNKNOWN, Err(Problem::not_found(""))),
    }
}
