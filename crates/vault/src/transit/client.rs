//! The few calls of the transit engine's HTTP API that a vault needs.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::de::DeserializeOwned;
use ureq::http::HeaderValue;
use ureq::tls::Certificate;
use ureq::{Agent, Body};
use zeroize::Zeroizing;

use super::TransitAddress;
use crate::{VaultError, secret_file};

/// Timeout for a whole call, from name resolution to the last byte.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum response size. Enough for the names of a few thousand keys.
const RESPONSE_BYTES_MAX: usize = 256 * 1024;
const CA_BYTES_MAX: u64 = 1 << 20;
/// The engine's error message for a key that the responding server does not have.
const KEY_UNKNOWN: &str = "encryption key not found";
/// Parts of the engine's error messages for a ciphertext that it can never decrypt.
const UNDECRYPTABLE: [&str; 3] = [KEY_UNKNOWN, "message authentication failed", "invalid ciphertext"];

/// The method and body of a request.
#[derive(Clone, Copy)]
pub(super) enum Request<'a> {
    Get,
    Post(&'a [u8]),
    Delete,
}

/// A server's response, with any status.
pub(super) struct TransitResponse {
    what: &'static str,
    status: u16,
    // The body may contain a key.
    body: Zeroizing<Vec<u8>>,
}

impl TransitResponse {
    /// Whether the status is 2xx.
    pub(super) fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// Whether the server rejected the request as invalid, for example because the key does not exist.
    pub(super) fn is_bad_request(&self) -> bool {
        self.status == 400
    }

    /// Whether the engine reports that the name does not exist. An unmounted engine or an unrelated server
    /// also returns 404, but with a different body.
    pub(super) fn is_missing(&self) -> bool {
        self.status == 404 && self.errors().is_some_and(|errors| errors.is_empty())
    }

    /// Whether the engine reports that the key is gone or did not produce the ciphertext. Status 400 alone
    /// does not show that: a proxy may return it, and so does the engine for a soft-deleted key.
    pub(super) fn is_undecryptable(&self) -> bool {
        let is_final = |error: &String| UNDECRYPTABLE.iter().any(|text| error.contains(text));
        self.is_bad_request() && self.errors().is_some_and(|errors| errors.iter().any(is_final))
    }

    /// Whether the responding server reports that it has no such key to decrypt with.
    pub(super) fn is_key_unknown(&self) -> bool {
        let is_unknown = |error: &String| error.contains(KEY_UNKNOWN);
        self.is_bad_request() && self.errors().is_some_and(|errors| errors.iter().any(is_unknown))
    }

    /// The error messages, if the body has the engine's error format.
    fn errors(&self) -> Option<Vec<String>> {
        #[derive(serde::Deserialize)]
        struct Failure {
            errors: Vec<String>,
        }
        let failure: Failure = serde_json::from_slice(&self.body).ok()?;
        Some(failure.errors)
    }

    /// Parses the `data` field of a successful response.
    pub(super) fn data<T: DeserializeOwned>(&self) -> Result<T, VaultError> {
        #[derive(serde::Deserialize)]
        struct Success<T> {
            data: T,
        }
        if !self.is_success() {
            return Err(self.refused());
        }
        serde_json::from_slice::<Success<T>>(&self.body)
            .map(|success| success.data)
            .map_err(|_| VaultError::Malformed { what: self.what })
    }

    /// Converts the response into an error. The body is omitted, because it may echo the request.
    pub(super) fn refused(&self) -> VaultError {
        VaultError::Refused {
            what: self.what,
            status: self.status,
        }
    }
}

/// A client of a remote transit engine.
pub(super) struct Client {
    agent: Agent,
    address: TransitAddress,
    token_file: PathBuf,
}

impl Client {
    /// Reads the CA certificates. Does not contact the server.
    pub(super) fn new(
        address: TransitAddress,
        ca_file: Option<&Path>,
        token_file: PathBuf,
    ) -> Result<Self, VaultError> {
        let roots = match ca_file {
            Some(path) => certificates(path)?,
            None if address.is_https() => {
                return Err(VaultError::BadFile {
                    file: "the CA file",
                    problem: "is needed for https",
                });
            }
            None => Vec::new(),
        };
        let agent = eunoe_http::agent(roots, CALL_TIMEOUT)
            .https_only(address.is_https())
            // A connection that was idle for an epoch is usually dead, and nothing here retries.
            .max_idle_connections(0)
            .max_idle_connections_per_host(0)
            .build()
            .into();
        Ok(Self {
            agent,
            address,
            token_file,
        })
    }

    /// Sends a request for `path` below the mount. The token file is read on every call, because renewing the
    /// token rewrites it.
    pub(super) fn send(
        &self,
        what: &'static str,
        path: &str,
        request: Request<'_>,
    ) -> Result<TransitResponse, VaultError> {
        self.send_to(what, self.address.url(path), request)
    }

    /// The type of the server's storage, if it reports one.
    pub(super) fn storage_type(&self) -> Option<String> {
        #[derive(serde::Deserialize)]
        struct Status {
            storage_type: String,
        }
        let response = self.send_to(
            "querying the server's status",
            self.address.status_url(),
            Request::Get,
        );
        let response = response.ok().filter(TransitResponse::is_success)?;
        let status: Status = serde_json::from_slice(&response.body).ok()?;
        Some(status.storage_type)
    }

    fn send_to(
        &self,
        what: &'static str,
        url: String,
        request: Request<'_>,
    ) -> Result<TransitResponse, VaultError> {
        let token = secret_file::read_line(&self.token_file, "the file").map_err(no_token)?;
        let mut token = HeaderValue::from_bytes(token.expose()).map_err(|_| VaultError::NoToken {
            problem: "the file does not contain a valid token".to_owned(),
        })?;
        token.set_sensitive(true);
        const TOKEN: &str = "X-Vault-Token";
        let result = match request {
            Request::Get => self.agent.get(url).header(TOKEN, token).call(),
            Request::Delete => self.agent.delete(url).header(TOKEN, token).call(),
            Request::Post(body) => self
                .agent
                .post(url)
                .header(TOKEN, token)
                .content_type("application/json")
                .send(body),
        };
        let response = result.map_err(|error| failed(what, error))?;
        Ok(TransitResponse {
            what,
            status: response.status().as_u16(),
            body: read(response.into_body()).map_err(|error| failed(what, error.into()))?,
        })
    }
}

fn no_token(error: VaultError) -> VaultError {
    VaultError::NoToken {
        problem: secret_file::problem(&error),
    }
}

fn read(body: Body) -> io::Result<Zeroizing<Vec<u8>>> {
    // Reserve the maximum size, so that no reallocation leaves a copy behind.
    let mut bytes = Zeroizing::new(Vec::with_capacity(RESPONSE_BYTES_MAX));
    let limit = RESPONSE_BYTES_MAX as u64;
    body.into_with_config()
        .limit(limit)
        .reader()
        .read_to_end(&mut bytes)?;
    Ok(bytes)
}

fn failed(what: &'static str, error: ureq::Error) -> VaultError {
    if matches!(error, ureq::Error::Timeout(_)) {
        return VaultError::TimedOut { what };
    }
    VaultError::Unreachable {
        what,
        source: error.into_io(),
    }
}

fn certificates(path: &Path) -> Result<Vec<Certificate<'static>>, VaultError> {
    let mut pem = Vec::new();
    File::open(path)
        .and_then(|file| file.take(CA_BYTES_MAX).read_to_end(&mut pem))
        .map_err(VaultError::io("reading the CA file"))?;
    let certificates = eunoe_http::parse_certificates(&pem).map_err(VaultError::BadAuthorities)?;
    Ok(certificates)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_engine_can_declare_a_ciphertext_undecryptable() {
        for (status, body, expected) in [
            (400, r#"{"errors":["encryption key not found"]}"#, true),
            (
                400,
                r#"{"errors":["cipher: message authentication failed"]}"#,
                true,
            ),
            (400, r#"{"errors":["invalid ciphertext: no prefix"]}"#, true),
            (400, r#"{"errors":["refusing to use soft-deleted key"]}"#, false),
            (400, r#"{"errors":["bad request"]}"#, false),
            (400, r#"{"errors":[]}"#, false),
            (400, "<html>400 Bad Request</html>", false),
            (400, "", false),
            (502, r#"{"errors":["encryption key not found"]}"#, false),
        ] {
            let response = TransitResponse {
                what: "unwrapping",
                status,
                body: Zeroizing::new(body.as_bytes().to_vec()),
            };
            assert_eq!(response.is_undecryptable(), expected, "{status} {body}");
        }
    }
}
