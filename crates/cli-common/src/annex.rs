//! Locates and parses the annex of a receipt, which states which recipients have acknowledged the erasure.

use std::path::{Path, PathBuf};

use eunoe_evidence::{Annex, Logged};

pub use eunoe_verifier::annex::AnnexReport;

use crate::failure::Failure;

/// Returns the path of the annex that accompanies a receipt file.
pub fn path_for(receipt: &Path) -> PathBuf {
    let mut path = receipt.as_os_str().to_owned();
    path.push(".annex");
    path.into()
}

/// Parses an annex without verifying it.
pub fn parse(bytes: &[u8]) -> Result<Logged<Annex>, Failure> {
    Ok(eunoe_verifier::annex::parse(bytes)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_annex_is_named_after_its_receipt() {
        assert_eq!(
            path_for(Path::new("anna.receipt")),
            Path::new("anna.receipt.annex")
        );
    }

    #[test]
    fn a_malformed_annex_fails_verification() {
        assert_eq!(parse(b"{}").unwrap_err().exit_code(), 3);
    }
}
