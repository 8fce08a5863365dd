//! The settings that all blocking HTTP clients share.

use std::sync::Arc;
use std::time::Duration;

pub use eunoe_types::pem::PemError;
use eunoe_types::pem::{self, Contents};
use ureq::Agent;
use ureq::config::ConfigBuilder;
use ureq::tls::{Certificate, PemItem, RootCerts, TlsConfig, parse_pem};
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

/// Returns the certificates in a PEM file, and the file's contents, which state what else it has.
pub fn parse_certificates(file: &[u8]) -> Result<(Vec<Certificate<'static>>, Contents), PemError> {
    let (contents, mut certificates) = (pem::certificates(file)?, Vec::new());
    for item in parse_pem(&contents.pem) {
        if let PemItem::Certificate(certificate) = item.map_err(|_| PemError::Undecodable)? {
            certificates.push(certificate);
        }
    }
    Ok((certificates, contents))
}
