//! One signed HTTP request to a recipient: bounded in time and size, and never redirected. No error quotes
//! the URL, which may contain credentials.

use std::io::{self, Read as _};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::https;
use eunoe_cli_common::output::Output;
use percent_encoding::percent_decode_str;
use ureq::http::Uri;
use ureq::{Agent, Error};
use url::{Host, Url};

use crate::proxy;
use crate::secret::{self, Secret};

/// Timeout for a whole exchange, from name resolution to the last byte.
const TIMEOUT: Duration = Duration::from_secs(15);
/// Shorter than the keep-alive timeout of common servers, so that a request is rarely sent on a connection
/// that the server is closing.
const IDLE_MAX: Duration = Duration::from_secs(1);
const RESPONSE_BYTES_MAX: u64 = 64 * 1024;

/// The result of one request.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Answer {
    /// The endpoint responded.
    Status {
        code: u16,
        retry_after: Option<Duration>,
    },
    /// Why there is no response. The endpoint may still have received the request.
    Failed(String),
}

/// A recipient's endpoint.
pub(crate) struct Webhook {
    agent: Agent,
    address: Address,
    secrets: Vec<Secret>,
    /// Whether to sign also with the decoded form of a secret without `whsec_`. Each refusal changes it, because a
    /// receiver of the written form may compare the whole header.
    adds_decoded: AtomicBool,
}

/// The parts of the URL.
struct Address {
    /// Without the user and the password.
    uri: Uri,
    /// The header for them.
    authorization: Option<String>,
    /// Whether the host is this machine.
    is_loopback: bool,
}

impl Webhook {
    /// Checks the URL and loads the CA certificates. It sends nothing.
    pub(crate) fn new(
        url: &str,
        secrets: Vec<Secret>,
        ca_file: Option<&Path>,
        format: Output,
    ) -> Result<Self, Failure> {
        let address = parse_url(url).map_err(|problem| Failure::usage(format!("--url {problem}")))?;
        let roots = match ca_file {
            Some(path) => https::file_roots(path)?,
            None if address.uri.scheme_str() == Some("https") => https::system_roots()?,
            None => Vec::new(),
        };
        let proxy = match address.is_loopback {
            true => None,
            false => proxy::from_environment(&address.uri, format),
        };
        let agent = https::agent(roots, TIMEOUT)
            .proxy(proxy)
            .max_idle_age(IDLE_MAX)
            .build()
            .into();
        Ok(Self {
            agent,
            address,
            secrets,
            adds_decoded: AtomicBool::new(false),
        })
    }

    /// Sends a JSON body, and blocks until the response or the timeout.
    pub(crate) fn post(&self, id: &str, body: &str) -> Answer {
        let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let time_s = since_epoch.as_secs();
        let adds_decoded = self.adds_decoded.load(Ordering::Relaxed);
        let mut request = self
            .agent
            .post(self.address.uri.clone())
            .content_type("application/json")
            .header("webhook-id", id)
            .header("webhook-timestamp", time_s.to_string())
            .header(
                "webhook-signature",
                secret::sign(&self.secrets, adds_decoded, id, time_s, body),
            );
        if let Some(authorization) = &self.address.authorization {
            request = request.header("authorization", authorization);
        }
        let response = match request.send(body) {
            Ok(response) => response,
            Err(error) => return Answer::Failed(describe(&error)),
        };
        let code = response.status().as_u16();
        // A receiver that does not handle its library's exception responds with 500.
        if matches!(code, 400..=428 | 500) {
            self.adds_decoded.store(!adds_decoded, Ordering::Relaxed);
        }
        let header = response.headers().get("retry-after");
        let retry_after = header.and_then(|value| retry_after(value.to_str().ok()?, SystemTime::now()));
        // Only the status counts. The body is read so that the connection can be used again.
        let mut rest = response.into_body().into_reader().take(RESPONSE_BYTES_MAX);
        let _ = io::copy(&mut rest, &mut io::sink());
        Answer::Status { code, retry_after }
    }
}

fn parse_url(text: &str) -> Result<Address, &'static str> {
    let invalid = "is not a valid URL";
    let mut url = Url::parse(text).map_err(|_| invalid)?;
    let is_loopback = match url.host() {
        Some(Host::Domain(name)) => name == "localhost",
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        None => false,
    };
    if !matches!((url.scheme(), is_loopback), ("https", _) | ("http", true)) {
        return Err("must start with https://, or with http:// for a loopback host");
    }
    // ureq would send them with their percent-encoding.
    let credentials = format!("{}:{}", url.username(), url.password().unwrap_or_default());
    let authorization = (credentials != ":").then(|| {
        let decoded = Vec::from_iter(percent_decode_str(&credentials));
        format!("Basic {}", STANDARD.encode(decoded))
    });
    url.set_username("")
        .and(url.set_password(None))
        .map_err(|()| invalid)?;
    Ok(Address {
        uri: url.as_str().parse().map_err(|_| invalid)?,
        authorization,
        is_loopback,
    })
}

/// Parses the header Retry-After, which is a number of seconds or a date.
fn retry_after(value: &str, now: SystemTime) -> Option<Duration> {
    match value.trim().parse() {
        Ok(seconds) => Some(Duration::from_secs(seconds)),
        Err(_) => httpdate::parse_http_date(value).ok()?.duration_since(now).ok(),
    }
}

/// Describes an error. Only those that never contain the URL or a part of the response are quoted.
fn describe(error: &Error) -> String {
    let is_quotable = matches!(
        error,
        Error::Io(_)
            | Error::Timeout(_)
            | Error::HostNotFound
            | Error::ConnectionFailed
            | Error::ConnectProxyFailed(_)
            | Error::Tls(_)
            | Error::Rustls(_)
    );
    match is_quotable {
        true => error.to_string(),
        false => "no valid HTTP response".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::io::Write as _;
    use std::net::TcpListener;
    use std::thread;

    use super::*;

    fn secrets() -> Vec<Secret> {
        vec![Secret::parse(&[b'a'; 24]).unwrap()]
    }

    /// Posts `{}` to a server that gives this response, and returns the answer and the request.
    fn exchange(response: &'static str) -> (Answer, String) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!(
            "http://u:p%40s%2Fs@{}/hook?key=hidden",
            listener.local_addr().unwrap()
        );
        let server = thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            let mut request = Vec::new();
            let mut byte = [0];
            while !request.ends_with(b"\r\n\r\n{}") {
                stream.read_exact(&mut byte).unwrap();
                request.extend(byte);
            }
            stream.write_all(response.as_bytes()).unwrap();
            String::from_utf8(request).unwrap()
        });
        let answer = Webhook::new(&url, secrets(), None, Output::Text)
            .unwrap()
            .post("A1", "{}");
        (answer, server.join().unwrap())
    }

    #[test]
    fn a_request_is_signed_and_not_redirected() {
        let (answer, request) =
            exchange("HTTP/1.1 307 Moved\r\nlocation: /other\r\nretry-after: 7\r\ncontent-length: 0\r\n\r\n");
        let retry_after = Some(Duration::from_secs(7));
        assert_eq!(
            answer,
            Answer::Status {
                code: 307,
                retry_after
            }
        );
        let header = |name: &str| request.lines().find_map(|line| line.strip_prefix(name)).unwrap();
        let time_s = header("webhook-timestamp: ").parse().unwrap();
        assert_eq!(header("webhook-id: "), "A1");
        assert_eq!(
            header("webhook-signature: "),
            secret::sign(&secrets(), false, "A1", time_s, "{}")
        );
        assert_eq!(header("authorization: Basic "), STANDARD.encode("u:p@s/s"));
    }

    #[test]
    fn a_failure_does_not_quote_the_url() {
        let (answer, _) = exchange("/hook?key=hidden is unknown\r\n\r\n");
        assert_matches!(
            &answer, Answer::Failed(cause) if !cause.contains("hidden"),
            "{answer:?}"
        );
    }

    #[test]
    fn plain_http_is_only_for_loopback_hosts() {
        for (url, expected) in [
            ("https://user:word@crm.example/hook?a=b", Some(false)),
            ("http://127.0.0.1:8080/hook", Some(true)),
            ("http://[::1]/", Some(true)),
            ("http://LOCALHOST", Some(true)),
            ("http://crm.example/", None),
            ("http://localhost.crm.example/", None),
            ("http://127.0.0.1@crm.example/", None),
            ("ftp://localhost/", None),
            ("crm.example", None),
        ] {
            let parsed = parse_url(url).ok();
            assert_eq!(parsed.map(|address| address.is_loopback), expected, "{url}");
        }
    }

    #[test]
    fn retry_after_is_seconds_or_a_date() {
        let seconds = |value: &str| retry_after(value, UNIX_EPOCH).map(|delay| delay.as_secs());
        assert_eq!(seconds("120"), Some(120));
        assert_eq!(seconds("Thu, 01 Jan 1970 00:01:00 GMT"), Some(60));
        assert_eq!(seconds("-1"), None);
    }
}
