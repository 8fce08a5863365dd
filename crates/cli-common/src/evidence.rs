//! Reads tickets, policies and copies of the transparency log from files.

use std::path::Path;

use eunoe_evidence::{Agreement, AuditedLog, LogAudit, Policy, SignedCheckpoint, Ticket, decode_entries};
use eunoe_verifier::saved;

use crate::failure::Failure;
use crate::files;

/// Reads an erasure's ticket.
pub fn read_ticket(path: &Path) -> Result<Ticket, Failure> {
    Ok(saved::ticket(&files::read_bytes(path)?)?)
}

/// Reads a verification policy.
pub fn read_policy(path: &Path) -> Result<Policy, Failure> {
    saved::policy(&files::read_bytes(path)?)
        .map_err(|problem| Failure::usage(format!("{} {problem}", path.display())))
}

/// Reads the checkpoint of a log copy without verifying its signatures.
pub fn read_checkpoint(dir: &Path) -> Result<SignedCheckpoint, Failure> {
    let bytes = files::read_bytes(&dir.join("checkpoint"))?;
    SignedCheckpoint::parse(&bytes).map_err(|error| unproved("checkpoint", &error))
}

/// Reads a log copy and verifies its entries against the checkpoint, and the checkpoint against the policy.
/// The signer must be a key of the policy, or a successor of that key according to the entries. Calls `each`
/// with the index, type and bytes of every entry before the entry is verified.
pub fn read_log(
    dir: &Path,
    policy: &Path,
    signed: &SignedCheckpoint,
    mut each: impl FnMut(u64, &str, &[u8]) -> Result<(), Failure>,
) -> Result<(AuditedLog, Agreement), Failure> {
    let policy = read_policy(policy)?;
    let entries_error = |error: &dyn std::fmt::Display| unproved("entries", error);
    let mut audit = LogAudit::new(signed.checkpoint());
    while let Some(tile) = audit.wanted() {
        let bundle = files::read_bytes(&dir.join(tile.to_string()))?;
        let types = audit.add(&bundle).map_err(|error| entries_error(&error))?;
        let entries = decode_entries(&tile, &bundle).map_err(|error| entries_error(&error))?;
        for ((index, entry), kind) in (tile.first()..).zip(entries).zip(&types) {
            each(index, kind, entry)?;
        }
    }
    let log = audit.finish().map_err(|error| entries_error(&error))?;
    let agreement = policy.verify_log(signed, log.keys());
    Ok((log, agreement.map_err(|error| unproved("policy", &error))?))
}

/// Returns the failure for a check that did not pass.
pub fn unproved(clause: &'static str, error: &dyn std::fmt::Display) -> Failure {
    Failure::Unproved {
        clause,
        problem: error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_policy_keeps_its_hash_however_it_was_saved() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("policy");
        let clean = Policy::parse(b"# ours\nquorum none\n").unwrap();
        for saved in [
            "\u{feff}# ours\r\nquorum none\r\n",
            "# ours\nquorum none",
            "# ours\nquorum none\n\n",
        ] {
            std::fs::write(&path, saved).unwrap();
            assert_eq!(read_policy(&path).unwrap().sha256(), clean.sha256(), "{saved:?}");
        }
        std::fs::write(&path, "[controller]\n").unwrap();
        assert_eq!(read_policy(&path).err().unwrap().exit_code(), 2);
    }
}
