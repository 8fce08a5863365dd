//! The settings and trusted authorities that the CLI's HTTP clients share.

use std::path::Path;

pub use eunoe_http::agent;
use ureq::tls::Certificate;

use crate::failure::Failure;
use crate::files;
use crate::output::{self, Output};

/// Several times the size of a system's bundle.
const AUTHORITIES_BYTES_MAX: u64 = 1 << 20;

/// Reads the authorities to trust from a PEM file, and warns about its other contents.
pub fn file_roots(path: &Path, format: Output) -> Result<Vec<Certificate<'static>>, Failure> {
    let parsed = eunoe_http::parse_certificates(&files::read_at_most(path, AUTHORITIES_BYTES_MAX)?);
    let (roots, contents) =
        parsed.map_err(|problem| Failure::usage(format!("{} {problem}", path.display())))?;
    for warning in contents.warnings(path.display()) {
        output::warn(format, &warning);
    }
    Ok(roots)
}

/// Returns the authorities that the system trusts.
pub fn system_roots() -> Result<Vec<Certificate<'static>>, Failure> {
    let found = Some(eunoe_http::system_roots()).filter(|found| !found.is_empty());
    found.ok_or_else(|| Failure::usage("the system has no CA certificates: give --ca-file"))
}
