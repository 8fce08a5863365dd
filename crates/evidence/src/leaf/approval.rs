//! A node's signed approval of a joining node's certificate.

use super::{Signed, Statement};
use crate::json::{JsonError, Object};

/// How long an approval is valid, in milliseconds. The candidate must be admitted within one day.
pub const APPROVAL_VALIDITY_MS: u64 = 24 * 3_600_000;

/// A node's attestation that a certificate with this key names the candidate at this site and chains to the
/// node's trusted CAs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Approval {
    pub(crate) node: u64,
    pub(crate) candidate: u64,
    pub(crate) site: String,
    pub(crate) spki_sha256: [u8; 32],
    pub(crate) time_ms: u64,
    pub(crate) signed: Signed,
}

impl Approval {
    pub(crate) fn read(leaf: &Object<'_>) -> Result<Self, JsonError> {
        leaf.expect_only(&[
            "candidate",
            "certificate",
            "node",
            "sig",
            "site",
            "spki_sha256",
            "t",
            "time",
        ])?;
        leaf.array::<32>("certificate")?;
        Ok(Self {
            node: leaf.number("node")?,
            candidate: leaf.number("candidate")?,
            site: leaf.text("site")?.to_owned(),
            spki_sha256: leaf.array("spki_sha256")?,
            time_ms: leaf.number("time")?,
            signed: Signed::read(Statement::Judged, leaf)?,
        })
    }
}
