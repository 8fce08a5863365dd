//! HTTP requests to issuers of credentials. No error includes a URL, a header or a body: they hold secrets.

use futures::TryStreamExt as _;
use object_store::client::{HttpClient, HttpError, HttpRequest, HttpRequestBody};
use object_store::signer::{HeaderValue, Url};

/// The maximum size of a response.
const RESPONSE_BYTES_MAX: usize = 64 << 10;

/// Builds a GET request. It checks the URL with both parsers whose errors make the HTTP client panic.
pub(super) fn get(url: &str) -> Result<HttpRequest, String> {
    let invalid = || "the URL is not a valid http or https URL".to_owned();
    let mut request = HttpRequest::new(HttpRequestBody::empty());
    *request.uri_mut() = url.parse().map_err(|_| invalid())?;
    let is_http = matches!(request.uri().scheme_str(), Some("http" | "https"));
    if !is_http || Url::parse(&request.uri().to_string()).is_err() {
        return Err(invalid());
    }
    Ok(request)
}

pub(super) fn set_header(request: &mut HttpRequest, name: &'static str, value: &str) -> Result<(), String> {
    let value = HeaderValue::from_str(value).map_err(|_| format!("the value for {name} is invalid"))?;
    request.headers_mut().insert(name, value);
    Ok(())
}

/// Sends a request and returns the body of a successful response.
pub(super) async fn send(client: &HttpClient, request: HttpRequest) -> Result<String, String> {
    let failed = |error: HttpError| format!("{error} ({:?})", error.kind());
    let response = client.execute(request).await.map_err(failed)?;
    if !response.status().is_success() {
        return Err(format!("the response has status {}", response.status()));
    }
    let mut chunks = response.into_body().bytes_stream();
    let mut body = Vec::new();
    while let Some(chunk) = chunks.try_next().await.map_err(failed)? {
        if body.len() + chunk.len() > RESPONSE_BYTES_MAX {
            return Err("the response is too large".to_owned());
        }
        body.extend_from_slice(&chunk);
    }
    String::from_utf8(body).map_err(|_| "the response is not UTF-8".to_owned())
}
