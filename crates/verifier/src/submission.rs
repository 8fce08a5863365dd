//! What an auditor gives to the console's verifier, and the choice of checks for it.

use std::path::Path;

use eunoe_evidence::Policy;
use serde_json::Value;

use crate::receipt::{ReceiptChecks, VerifiedReceipt};
use crate::residency::VerifiedResidency;
use crate::saved;
use crate::statement::Statement;
use crate::unproved::Unproved;

/// The largest file that the page reads. A residency report without pages fits even if it is saved as UTF-16.
pub const FILE_BYTES_MAX: usize = 64 * 1024 * 1024;

const RESIDENCY_FORMAT: &[u8] = br#""format":"eunoe/residency-report@"#;

/// The files as they were saved, and the options of `eunoe verify`.
#[derive(Clone, Default)]
pub struct Submission {
    /// A receipt or a residency report.
    pub evidence: Vec<u8>,
    /// The verification policy.
    pub policy: Vec<u8>,
    /// `--ticket`
    pub ticket: Option<Vec<u8>>,
    /// `--nonce`
    pub nonce: Option<Vec<u8>>,
    /// `--annex`
    pub annex: Option<Vec<u8>>,
    /// `--purged`
    pub require_purged: bool,
    /// `--require-complete`
    pub require_complete: bool,
    /// `--within`
    pub within_km: Option<u64>,
}

impl Submission {
    /// Verifies the evidence, and returns the statement that the page shows.
    pub fn check(&self) -> Value {
        let document = saved::document(&self.evidence);
        let mut parts = document.windows(RESIDENCY_FORMAT.len());
        let checked = match (
            saved::policy(&self.policy),
            parts.any(|part| part == RESIDENCY_FORMAT),
        ) {
            (Err(problem), _) => Ok(Statement::unusable(&format!("The policy file {problem}."))),
            (Ok(policy), true) => self.residency(&policy),
            (Ok(policy), false) => self.receipt(&policy),
        };
        checked
            .unwrap_or_else(|unproved| Statement::invalid(&unproved))
            .json()
    }

    fn receipt(&self, policy: &Policy) -> Result<Statement, Unproved> {
        // Ignoring a requirement would make the verdict look stronger than it is.
        if self.within_km.is_some() {
            return Ok(Statement::unusable(
                "A distance applies only to a residency report. Remove it to verify a receipt.",
            ));
        }
        let nonce = self.nonce.as_deref().map(saved::secret);
        if nonce == Some(None) {
            return Ok(Statement::unusable(&format!(
                "The nonce file {}.",
                saved::NOT_A_SECRET
            )));
        }
        let checks = ReceiptChecks {
            ticket: self.ticket.as_deref().map(saved::ticket).transpose()?,
            nonce: nonce.flatten(),
            annex: self.annex.as_deref().map(|saved| (Path::new("file"), saved)),
            require_purged: self.require_purged,
            require_complete: self.require_complete,
        };
        let verified = VerifiedReceipt::of(&self.evidence, policy, checks)?;
        Ok(Statement::of_receipt(&verified, policy))
    }

    fn residency(&self, policy: &Policy) -> Result<Statement, Unproved> {
        let has_files = self.ticket.is_some() || self.nonce.is_some() || self.annex.is_some();
        if has_files || self.require_purged || self.require_complete {
            return Ok(Statement::unusable(
                "This is a residency report. Remove the further checks that apply only to a receipt.",
            ));
        }
        let verified = VerifiedResidency::of(&self.evidence, policy, self.within_km)?;
        Ok(Statement::of_residency(&verified, policy, self.within_km))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_kind_of_policy_gives_no_verdict() {
        let submission = Submission {
            policy: b"[controller]\nname = \"Shop\"\n".to_vec(),
            ..Submission::default()
        };
        let statement = submission.check();
        assert_eq!(statement["status"], "unusable");
        assert!(
            statement["summary"]
                .as_str()
                .unwrap()
                .contains("eunoe audit policy")
        );
    }
}
