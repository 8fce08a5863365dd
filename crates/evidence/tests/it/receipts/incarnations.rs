//! Receipts for restored data: attestations from before the restore have limited effect.

use std::assert_matches;

use eunoe_evidence::{
    AssembleError, AttestationError, Checkpoint, Clause, Failed, Grade, LogKey, Policy, Proof, Receipt,
    RequesterProof, SignedCheckpoint, verify,
};

use crate::log_fixture::{
    LogFixture, ORIGIN, REQUEST, attest_key, attested_by, clean, log_key, node_keys, policy_text, purged,
    restored,
};
use crate::world::{TIME_S, cosigner, name};

/// The origin under which the log continues.
fn next_origin() -> String {
    format!("{ORIGIN}/2")
}

fn next_log_key() -> LogKey {
    LogKey::from_seed(name(&next_origin()), &[1; 32]).unwrap()
}

fn next_policy() -> Policy {
    let before = log_key();
    let next = next_log_key();
    let text = policy_text().replace(&before.verifier().to_string(), &next.verifier().to_string());
    Policy::parse(text.as_bytes()).unwrap()
}

/// Returns a receipt's entries from the log of the second incarnation.
fn entries(fixture: &LogFixture) -> Vec<(Vec<u8>, Proof)> {
    let tree = fixture.checkpoint();
    let checkpoint = Checkpoint::new(&next_origin(), tree.size(), *tree.root(), Vec::new()).unwrap();
    let mut lines = vec![next_log_key().sign(&checkpoint).unwrap()];
    for short in ["n1", "n3", "w"] {
        lines.push(cosigner(short).cosign(&checkpoint, TIME_S).unwrap());
    }
    fixture.entries(&SignedCheckpoint::new(checkpoint, lines).unwrap())
}

fn assembled(entries: Vec<(Vec<u8>, Proof)>) -> Result<Receipt, AssembleError> {
    let receipt = Receipt::assemble(&next_origin(), *next_policy().sha256(), REQUEST, entries)?;
    let read = Receipt::parse(receipt.to_string().as_bytes()).unwrap();
    let verdict = verify(&read, &next_policy(), RequesterProof::default()).unwrap();
    assert_eq!(verdict.facts, *receipt.facts());
    Ok(receipt)
}

/// The ciphertext was purged in the previous incarnation, and the restore may have brought it back.
#[test]
fn p3_purge_attestations_do_not_survive_a_restore() {
    let fixture = LogFixture::until_purged().and(restored(2));
    let receipt = assembled(entries(&fixture)).unwrap();
    assert!(!receipt.facts().is_purged);
    assert_eq!(receipt.facts().grade, Grade::Full);
    // A receipt that omits the restore is invalid, because the origin reveals it.
    let mut hidden = entries(&fixture);
    hidden.retain(|(leaf, _)| *leaf != restored(2).into_bytes());
    let failed = Failed::Lives(2);
    assert_eq!(failed.clause(), Clause::V2);
    assert_eq!(assembled(hidden), Err(AssembleError::Failed(failed)));
    // A node of the new incarnation attests that its own files are purged.
    let again = fixture.and(node_keys(5, &attest_key(5))).and(clean(5, 1));
    let again = again.and(purged(1, "[5]"));
    assert!(assembled(entries(&again)).unwrap().facts().is_purged);
}

/// The epoch without the key started after the restore. It reuses the number of a lost epoch, for which nodes
/// had attested.
#[test]
fn p3_epoch_attestations_do_not_carry_over_between_incarnations() {
    let fixture = LogFixture::in_full().before("erased", restored(2));
    let refused = assembled(entries(&fixture));
    assert_matches!(
        refused,
        Err(AssembleError::Failed(Failed::Attestation {
            node: 1,
            error: AttestationError::FormerLife,
            ..
        })),
        "{refused:?}"
    );
    // A permanent retirement applies to every incarnation.
    let retire = |fixture: LogFixture, node| {
        let attestation = attested_by(&attest_key(node), node, None, "file");
        fixture.put(&format!("attest{node}"), attestation)
    };
    let retired = (1..=4).fold(fixture, retire);
    assert_eq!(assembled(entries(&retired)).unwrap().facts().grade, Grade::Full);
}
