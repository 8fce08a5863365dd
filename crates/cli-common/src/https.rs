//! The settings and trusted authorities that the CLI's HTTP clients share.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use eunoe_types::text_file;
use ureq::Agent;
use ureq::config::ConfigBuilder;
use ureq::tls::{Certificate, PemItem, RootCerts, TlsConfig, parse_pem};
use ureq::typestate::AgentScope;

use crate::failure::Failure;
use crate::files;

/// Several times the size of a system's bundle.
const AUTHORITIES_BYTES_MAX: u64 = 1 << 20;

/// Returns the settings of a client that trusts `roots`. `timeout` covers a whole exchange.
pub fn agent(roots: Vec<Certificate<'static>>, timeout: Duration) -> ConfigBuilder<AgentScope> {
    let tls = TlsConfig::builder()
        .unversioned_rustls_crypto_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()))
        .root_certs(RootCerts::from(roots))
        .build();
    Agent::config_builder()
        .tls_config(tls)
        .timeout_global(Some(timeout))
        .http_status_as_error(false)
        // A redirect would send personal data or a credential to an address that the operator did not configure.
        .max_redirects(0)
}

pub fn file_roots(path: &Path) -> Result<Vec<Certificate<'static>>, Failure> {
    let pem = text_file::normalize(&files::read_at_most(path, AUTHORITIES_BYTES_MAX)?);
    let invalid = |problem: &str| Failure::usage(format!("{} {problem}", path.display()));
    let mut roots = Vec::new();
    for item in parse_pem(&pem) {
        if let PemItem::Certificate(root) = item.map_err(|_| invalid("is not valid PEM"))? {
            roots.push(root);
        }
    }
    match roots.is_empty() {
        true => Err(invalid("contains no PEM certificate")),
        false => Ok(roots),
    }
}

pub fn system_roots() -> Result<Vec<Certificate<'static>>, Failure> {
    let found = rustls_native_certs::load_native_certs().certs;
    if found.is_empty() {
        return Err(Failure::usage(
            "the system has no CA certificates: give --ca-file",
        ));
    }
    Ok(found
        .iter()
        .map(|der| Certificate::from_der(der).to_owned())
        .collect())
}
