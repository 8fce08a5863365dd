//! The settings and trusted authorities that the CLI's HTTP clients share.

use std::path::Path;

pub use eunoe_http::agent;
use ureq::tls::Certificate;

use crate::failure::Failure;
use crate::files;

/// Several times the size of a system's bundle.
const AUTHORITIES_BYTES_MAX: u64 = 1 << 20;

/// Reads the authorities to trust from a PEM file.
pub fn file_roots(path: &Path) -> Result<Vec<Certificate<'static>>, Failure> {
    let parsed = eunoe_http::parse_certificates(&files::read_at_most(path, AUTHORITIES_BYTES_MAX)?);
    parsed.map_err(|problem| Failure::usage(format!("{} {problem}", path.display())))
}

/// Returns the authorities that the system trusts.
pub fn system_roots() -> Result<Vec<Certificate<'static>>, Failure> {
    let found = Some(eunoe_http::system_roots()).filter(|found| !found.is_empty());
    found.ok_or_else(|| Failure::usage("the system has no CA certificates: give --ca-file"))
}
