//! Residency reports, built from the transparency log: where nodes and copies of the data are located.

use eunoe_core::StateView;
use eunoe_core::control;
use eunoe_evidence::{ResidencyError, ResidencyReport, SignedCheckpoint};
use eunoe_types::Fault;

use super::inclusion::proof;

/// Builds the report for the log's last residency summary, if there is one and the checkpoint includes it.
pub(super) fn report(
    view: &dyn StateView,
    signed: &SignedCheckpoint,
    policy_sha256: [u8; 32],
) -> Result<Option<Result<ResidencyReport, ResidencyError>>, Fault> {
    let size = signed.checkpoint().size();
    let residency = control::summarised_residency(view)?;
    let Some(residency) = residency.filter(|residency| residency.summary < size) else {
        return Ok(None);
    };
    if residency.count > residency.entries.len() as u64 {
        return Ok(Some(Err(ResidencyError::TooLong)));
    }
    let missing = || Fault::broken("a leaf of the transparency log is missing");
    let leaf = |index: u64| control::event(view, index)?.ok_or_else(missing);
    let proof = proof(view, residency.summary, signed)?;
    let leaves = |indexes: &[u64]| {
        let leaves = indexes.iter().map(|index| leaf(*index));
        leaves.collect::<Result<Vec<_>, Fault>>()
    };
    let entries = (leaves(&residency.entries)?, leaves(&residency.measured)?);
    let report = ResidencyReport::assemble(policy_sha256, entries, (leaf(residency.summary)?, proof));
    Ok(Some(report))
}
