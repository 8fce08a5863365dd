//! The node's side of revocation (ADR 28): the file `tls.revoked`, and the check of each call.

mod callers;
pub(crate) mod file;

pub use callers::RevokedCallers;
pub(crate) use callers::scoped_name;
pub use file::{RevokedFile, RevokedFileError};
