//! Admits a request, checks its form, and adds the headers that confine the browser.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::{Request, State};
use axum::http::header::CONTENT_TYPE;
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use axum::response::{Html, IntoResponse as _, Redirect, Response};
use sha2::{Digest as _, Sha256};

use crate::forms::TOKEN_FIELD;
use crate::gate::{Area, Refusal};
use crate::query::Query;
use crate::sign_in::{SignIn, encode_page};
use crate::visit::{Console, Visit};
use crate::{layout, privacy, routes};

const QUERY_BYTES_MAX: usize = 4_096;
/// Enough for the five texts of a breach, in percent-encoding.
const FORM_BYTES_MAX: usize = 128 << 10;
const FORM_TIMEOUT: Duration = Duration::from_secs(10);

const HEADERS: [(&str, &str); 8] = [
    // Without `connect-src`, the verifier's script can open no connection.
    (
        "content-security-policy",
        "default-src 'none'; style-src 'self'; img-src data:; script-src 'self' 'wasm-unsafe-eval'; \
         base-uri 'none'; form-action 'self'; frame-ancestors 'none'; require-trusted-types-for 'script'",
    ),
    // The address contains the access key, and pages contain personal data. Without any referrer, a form would
    // not name its origin.
    ("referrer-policy", "same-origin"),
    ("cache-control", "no-store"),
    ("x-content-type-options", "nosniff"),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("allow", "GET, HEAD, POST"),
    // The listener ends a connection at a fixed age, which could cut off a later request.
    ("connection", "close"),
];

/// The path, media type and content of each asset.
const ASSETS: [(&str, &str, &str); 3] = [
    (
        "/refresh.js",
        "text/javascript; charset=utf-8",
        include_str!("../assets/refresh.js"),
    ),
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

/// A response that is one line of text.
type Plain = (StatusCode, &'static str);

/// Has a single handler, so that no request can pass by the gate.
pub(super) fn router(console: Arc<Console>) -> Router {
    Router::new().fallback(handle).with_state(console)
}

async fn handle(State(console): State<Arc<Console>>, request: Request) -> Response {
    let is_post = request.method() == Method::POST;
    let answer = Box::pin(answer(console, request));
    let response = match is_post {
        // A browser that disconnects must not lose the ticket of an erasure.
        true => tokio::spawn(answer)
            .await
            .unwrap_or(Err((StatusCode::INTERNAL_SERVER_ERROR, "The console failed.\n"))),
        false => answer.await,
    };
    (HEADERS, response).into_response()
}

async fn answer(console: Arc<Console>, request: Request) -> Result<Response, Plain> {
    let (request, body) = request.into_parts();
    let area = console.gate.admit(&request).map_err(Refusal::response)?;
    let (Area::Staff(path) | Area::Privacy(_, path)) = area;
    if let Some((_, media_type, content)) = ASSETS.iter().find(|asset| asset.0 == path) {
        return Ok(([(CONTENT_TYPE, *media_type)], *content).into_response());
    }
    // Links are relative, so they need a slash after the key, and would not work from a deeper path.
    match path.matches('/').count() {
        0 => return Ok(Redirect::temporary(&format!("{}/", request.uri.path())).into_response()),
        1 => {}
        _ => return Err((StatusCode::NOT_FOUND, "The console has no such page.\n")),
    }
    let is_post = request.method == Method::POST;
    if console.is_read_only && ((is_post && path != "/sign-out") || matches!(area, Area::Privacy(..))) {
        return Err((StatusCode::METHOD_NOT_ALLOWED, "The console is read-only.\n"));
    }
    let mut visit = Visit {
        console: Arc::clone(&console),
        global: console.global.clone(),
        user: None,
        form_token: console.form_token(""),
        query: parameters(&request, body).await?,
    };
    if let Area::Privacy(token, _) = area {
        visit.form_token = console.form_token(token);
        check_form(&visit, is_post)?;
        return privacy::answer(visit, token, path, &request)
            .await
            .map_err(Refusal::response);
    }
    if let Some(sign_in) = &console.sign_in
        && let Some(response) = identify(sign_in, &mut visit, path, &request).await?
    {
        return Ok(response);
    }
    check_form(&visit, is_post)?;
    routes::answer(&visit, path, is_post)
        .await
        .map_err(Refusal::response)
}

/// Gives a visit the credential of its user. Returns a response instead if the user signs in or out, or has to sign in.
async fn identify(
    sign_in: &SignIn,
    visit: &mut Visit,
    path: &str,
    request: &Parts,
) -> Result<Option<Response>, Plain> {
    let is_post = request.method == Method::POST;
    let id = sign_in.id(request).unwrap_or_default();
    let page =
        |problem: &str, to: &str| (StatusCode::FORBIDDEN, Html(layout::sign_in(problem, to))).into_response();
    visit.form_token = visit.console.form_token(id);
    Ok(Some(match path {
        "/sign-in" => {
            let to = visit.query.get("to");
            sign_in
                .start(to)
                .await
                .unwrap_or_else(|problem| page(&problem, to))
        }
        "/callback" => {
            let finished = sign_in.finish(request, &visit.query, &visit.global).await;
            finished.unwrap_or_else(|problem| page(&problem, sign_in.attempt(request)[2]))
        }
        "/sign-out" if is_post && sign_in.users.get(id).is_some() => {
            check_form(visit, is_post).map(|()| sign_in.sign_out(id))?
        }
        _ => match sign_in.user(id).await {
            Ok(user) => {
                // The console's own certificate would only limit what the token allows.
                visit.global.token = Some(user.token);
                visit.global.role = None;
                visit.global.tenant = visit.global.tenant.take().or(user.tenant);
                visit.user = Some(user.name);
                return Ok(None);
            }
            Err(problem) if is_post => page(
                &format!("{problem}, so nothing was changed"),
                &encode_page(request),
            ),
            Err(problem) => page(if id.is_empty() { "" } else { &problem }, &encode_page(request)),
        },
    }))
}

/// Fails unless a form was rendered by this console for the same credential.
fn check_form(visit: &Visit, is_post: bool) -> Result<(), Plain> {
    // Comparing digests reveals nothing about the token through timing.
    match is_post && Sha256::digest(visit.query.get(TOKEN_FIELD)) != Sha256::digest(&visit.form_token) {
        true => Err(Refusal::Form.response()),
        false => Ok(()),
    }
}

async fn parameters(request: &Parts, body: Body) -> Result<Query, Plain> {
    if request.method != Method::POST {
        let query =
            Some(request.uri.query().unwrap_or_default()).filter(|query| query.len() <= QUERY_BYTES_MAX);
        return Ok(Query::parse(
            query
                .ok_or((StatusCode::BAD_REQUEST, "The address is too long.\n"))?
                .as_bytes(),
        ));
    }
    match tokio::time::timeout(FORM_TIMEOUT, to_bytes(body, FORM_BYTES_MAX)).await {
        Ok(Ok(form)) => Ok(Query::parse(&form)),
        Ok(Err(_)) | Err(_) => Err((
            StatusCode::BAD_REQUEST,
            "The form is too large, or did not arrive in time.\n",
        )),
    }
}
