//! Connection settings: the cluster's endpoints and the caller's identity. Key material never appears in
//! `Debug` output or errors.

use std::fmt;
use std::io::Read as _;
use std::path::PathBuf;
use std::time::Duration;

use eunoe_types::pem::{self, PemError};
use eunoe_types::text_file;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::ClientError;

/// The largest token that a node accepts.
const TOKEN_BYTES_MAX: usize = 12_288;
/// Space for the largest token in UTF-16, with a byte order mark and a line ending.
const TOKEN_FILE_BYTES_MAX: usize = 2 * (TOKEN_BYTES_MAX + 3);

/// The names of the PEM files in messages.
pub(crate) const AUTHORITIES: &str = "the CA certificate";
pub(crate) const CHAIN: &str = "the client certificate";
pub(crate) const KEY: &str = "the client key";

/// PEM data, given as a path or as bytes.
#[derive(Clone)]
pub enum Pem {
    /// A file, which is read when connecting and reloaded while the client is in use.
    Path(PathBuf),
    /// The PEM text itself.
    Bytes(Vec<u8>),
}

impl Pem {
    /// Returns the certificates. `what` describes them in the error message.
    pub(crate) fn certificates(&self, what: &str) -> Result<Vec<CertificateDer<'static>>, ClientError> {
        self.read(what, pem::certificates)
    }

    /// Returns the caller's private key.
    pub(crate) fn key(&self) -> Result<PrivateKeyDer<'static>, ClientError> {
        self.read(KEY, pem::private_key)
    }

    fn read<T>(&self, what: &str, parse: fn(&[u8]) -> Result<T, PemError>) -> Result<T, ClientError> {
        let parsed = match self {
            Pem::Bytes(bytes) => parse(bytes),
            Pem::Path(path) => parse(&text_file::read_at_most(path, text_file::FILE_BYTES_MAX).map_err(
                |error| ClientError::bad_context(format!("cannot read {}: {error}", self.name(what))),
            )?),
        };
        parsed.map_err(|problem| ClientError::bad_context(format!("{} {problem}", self.name(what))))
    }

    /// Returns `what`, followed by the file path if there is one.
    pub(crate) fn name(&self, what: &str) -> String {
        match self {
            Pem::Path(path) => format!("{what} {}", path.display()),
            Pem::Bytes(_) => what.to_owned(),
        }
    }
}

impl fmt::Debug for Pem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Pem::Path(path) => write!(f, "Pem({})", path.display()),
            Pem::Bytes(_) => f.write_str("Pem(…)"),
        }
    }
}

/// The caller's certificate chain and private key.
#[derive(Clone, Debug)]
pub struct ClientCertificate {
    /// The chain, starting with the caller's own certificate.
    pub cert: Pem,
    /// The private key.
    pub key: Pem,
}

/// A JWT that identifies the caller, signed by the cluster's token issuer.
#[derive(Clone)]
pub enum Token {
    /// A file that contains only the token, at most 12288 bytes. It is read when connecting and reloaded
    /// while the client is in use.
    Path(PathBuf),
    /// The token itself.
    Text(String),
}

impl Token {
    /// Returns the token without surrounding whitespace.
    pub(crate) fn read(&self) -> Result<String, ClientError> {
        let too_long =
            || ClientError::bad_context(format!("the token is longer than {TOKEN_BYTES_MAX} bytes"));
        let text = match self {
            Token::Text(text) => text.clone(),
            Token::Path(path) => {
                let unreadable = |error: std::io::Error| {
                    ClientError::bad_context(format!("cannot read the token {}: {error}", path.display()))
                };
                let mut bytes = Vec::new();
                std::fs::File::open(path)
                    .and_then(|file| file.take(TOKEN_FILE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes))
                    .map_err(unreadable)?;
                if bytes.len() > TOKEN_FILE_BYTES_MAX {
                    return Err(too_long());
                }
                text_file::decode(&bytes).map_err(unreadable)?
            }
        };
        if text.len() > TOKEN_BYTES_MAX {
            return Err(too_long());
        }
        match text.trim() {
            "" => Err(ClientError::bad_context("the token is empty")),
            token if token.bytes().all(|byte| byte.is_ascii_graphic()) => Ok(token.to_owned()),
            _ => Err(ClientError::bad_context("the token is not printable ASCII")),
        }
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Token::Path(path) => write!(f, "Token({})", path.display()),
            Token::Text(_) => f.write_str("Token(…)"),
        }
    }
}

/// The client's timeouts.
#[derive(Clone, Copy, Debug)]
pub struct Timeouts {
    /// Timeout for the TCP and TLS handshakes with one node.
    pub connect: Duration,
    /// Timeout for one attempt of a call. It is sent to the server as the deadline.
    pub attempt: Duration,
    /// Timeout for a whole call, including all retries and backoff. For streams, the longest time without
    /// progress.
    pub call: Duration,
    /// Idle timeout of a tail, after which it resumes on another node. Heartbeats reset it.
    pub tail_silence: Duration,
}

impl Default for Timeouts {
    fn default() -> Self {
        Self {
            connect: Duration::from_secs(5),
            attempt: Duration::from_secs(10),
            call: Duration::from_secs(30),
            tail_silence: Duration::from_secs(30),
        }
    }
}

/// The settings for [`crate::Client::connect`].
#[derive(Clone, Debug)]
pub struct Context {
    /// The `host:port` addresses of the nodes' client services. An `https://` prefix is accepted.
    pub endpoints: Vec<String>,
    /// The CA certificates used to verify the nodes.
    pub ca: Pem,
    /// The caller's certificate. It is optional if there is a token. If both are set, the certificate's
    /// identity must cover the token's.
    pub certificate: Option<ClientCertificate>,
    /// The caller's token, sent with every call.
    pub token: Option<Token>,
    /// The tenant (data controller) on whose behalf calls are made.
    pub tenant: String,
    /// The name that every node's certificate must contain.
    pub server_name: String,
    /// The timeouts.
    pub timeouts: Timeouts,
}

impl Context {
    /// Creates a context that authenticates with a certificate. It uses the server name `localhost` and the
    /// default timeouts.
    pub fn new(
        endpoints: impl IntoIterator<Item = impl Into<String>>,
        ca: Pem,
        cert: Pem,
        key: Pem,
        tenant: impl Into<String>,
    ) -> Self {
        let certificate = Some(ClientCertificate { cert, key });
        Self {
            endpoints: endpoints.into_iter().map(Into::into).collect(),
            ca,
            certificate,
            token: None,
            tenant: tenant.into(),
            server_name: "localhost".to_owned(),
            timeouts: Timeouts::default(),
        }
    }

    /// Like [`Context::new`], but authenticates with a token instead of a certificate.
    pub fn with_token(
        endpoints: impl IntoIterator<Item = impl Into<String>>,
        ca: Pem,
        token: Token,
        tenant: impl Into<String>,
    ) -> Self {
        Self {
            endpoints: endpoints.into_iter().map(Into::into).collect(),
            ca,
            certificate: None,
            token: Some(token),
            tenant: tenant.into(),
            server_name: "localhost".to_owned(),
            timeouts: Timeouts::default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_and_certificates_that_a_windows_shell_saved_are_read() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("saved");
        let line = "a".repeat(TOKEN_BYTES_MAX - 1);
        let text = format!("\u{feff}{line}\r\n");
        let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for saved in [text.into_bytes(), utf16] {
            std::fs::write(&path, saved).unwrap();
            assert_eq!(Token::Path(path.clone()).read().unwrap(), line);
        }
        let pem = "-----BEGIN CERTIFICATE-----\nQUJD\n-----END CERTIFICATE-----\n";
        let text = format!("\u{feff}{}", pem.replace('\n', "\r\n"));
        let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for saved in [text.into_bytes(), utf16] {
            std::fs::write(&path, saved).unwrap();
            assert_eq!(
                Pem::Path(path.clone()).certificates(CHAIN).unwrap(),
                [CertificateDer::from(&b"ABC"[..])]
            );
        }
    }
}
