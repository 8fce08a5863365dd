//! The settings and trusted authorities that the CLI's HTTP clients share.

use std::path::Path;

pub use eunoe_http::agent;
use eunoe_types::text_file;
use ureq::tls::Certificate;

use crate::failure::Failure;
use crate::files;

/// Several times the size of a system's bundle.
const AUTHORITIES_BYTES_MAX: u64 = 1 << 20;

/// Reads the authorities to trust from a PEM file.
pub fn file_roots(path: &Path) -> Result<Vec<Certificate<'static>>, Failure> {
    let pem = text_file::normalize(&files::read_at_most(path, AUTHORITIES_BYTES_MAX)?);
    let invalid = |problem: &str| Failure::usage(format!("{} {problem}", path.display()));
    let roots = eunoe_http::parse_certificates(&pem).map_err(|_| invalid("is not valid PEM"))?;
    match roots.is_empty() {
        true => Err(invalid("contains no PEM certificate")),
        false => Ok(roots),
    }
}

/// Returns the authorities that the system trusts.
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
