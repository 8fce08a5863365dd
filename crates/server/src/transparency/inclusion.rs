//! Inclusion proofs for entries of the transparency log.

use eunoe_core::StateView;
use eunoe_core::control::LogTree;
use eunoe_evidence::merkle::inclusion_proof;
use eunoe_evidence::{Proof, SignedCheckpoint};
use eunoe_types::Fault;

/// Proves an entry that precedes a checkpoint.
pub(super) fn proof(view: &dyn StateView, index: u64, signed: &SignedCheckpoint) -> Result<Proof, Fault> {
    let hashes = inclusion_proof(&LogTree(view), index, signed.checkpoint().size()).ok();
    let proof = hashes.and_then(|hashes| Proof::new(index, hashes, signed.clone()).ok());
    proof.ok_or_else(|| Fault::broken("an entry of the transparency log cannot be proven"))
}
