//! The settings that all blocking HTTP clients share.

use std::sync::Arc;
use std::time::Duration;

use eunoe_types::pem;
pub use eunoe_types::pem::PemError;
use ureq::Agent;
use ureq::config::ConfigBuilder;
use ureq::tls::{Certificate, RootCerts, TlsConfig};
use ureq::typestate::AgentScope;

/// Returns the settings of a client that trusts only `roots` and treats no status as an error. `timeout`
/// covers a whole exchange.
pub fn agent(roots: Vec<Certificate<'static>>, timeout: Duration) -> ConfigBuilder<AgentScope> {
    let tls = TlsConfig::builder()
        .unversioned_rustls_crypto_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()))
        .root_certs(RootCerts::from(roots))
        .build();
    Agent::config_builder()
        .tls_config(tls)
        .timeout_global(Some(timeout))
        .http_status_as_error(false)
        // A redirect or a proxy from the environment would send personal data or a credential to an address
        // that the operator did not configure.
        .max_redirects(0)
        .proxy(None)
}

/// Returns the certificates in a PEM file.
pub fn parse_certificates(file: &[u8]) -> Result<Vec<Certificate<'static>>, PemError> {
    let found = pem::certificates(file)?;
    Ok(found
        .iter()
        .map(|der| Certificate::from_der(der).to_owned())
        .collect())
}

/// Returns the authorities that the system trusts.
pub fn system_roots() -> Vec<Certificate<'static>> {
    let found = rustls_native_certs::load_native_certs().certs;
    found
        .iter()
        .map(|der| Certificate::from_der(der).to_owned())
        .collect()
}

/// Why a document cannot be fetched. It never quotes the address or the response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FetchError {
    /// There was no complete response in time, or TLS failed.
    Connection,
    /// The response has this status, and not 200.
    Status(u16),
    /// The document is larger than the limit.
    TooLarge,
}

/// Fetches a public document. Blocks for at most `timeout`.
pub fn fetch(
    url: &str,
    roots: Vec<Certificate<'static>>,
    timeout: Duration,
    bytes_max: u64,
) -> Result<Vec<u8>, FetchError> {
    let client: Agent = agent(roots, timeout).build().into();
    let mut response = client.get(url).call().map_err(|_| FetchError::Connection)?;
    if response.status() != 200 {
        return Err(FetchError::Status(response.status().as_u16()));
    }
    let body = response.body_mut().with_config().limit(bytes_max).read_to_vec();
    body.map_err(|error| match matches!(error, ureq::Error::BodyExceedsLimit(_)) {
        true => FetchError::TooLarge,
        false => FetchError::Connection,
    })
}
