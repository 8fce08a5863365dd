//! Golden files that other teams can test against and that no release may change. Ed25519 is deterministic,
//! so the seeds (`world.rs`) and timestamps determine every byte.

use eunoe_evidence::{
    AddCheckpoint, Object, Policy, Proof, Receipt, RequesterProof, SignedCheckpoint, Ticket, verify,
};

use crate::log_fixture::{self, LogFixture};
use crate::world::{
    INDEX, checkpoint, leaf, log_key, policy, policy_text, proof, request, signed, signed_by,
};

#[test]
fn encodings_match_the_golden_files() {
    for (written, golden) in [
        (
            log_key().verifier().to_string() + "\n",
            include_str!("golden/log.vkey"),
        ),
        (signed().to_string(), include_str!("golden/checkpoint")),
        (
            signed_by(&checkpoint(0), &[]).to_string(),
            include_str!("golden/checkpoint-empty"),
        ),
        (proof().to_string(), include_str!("golden/leaf-257.tlog-proof")),
        (request().to_string(), include_str!("golden/add-checkpoint")),
        (policy_text(), include_str!("golden/policy")),
        (
            LogFixture::at_threshold().receipt("threshold"),
            include_str!("golden/threshold.eunoe-receipt"),
        ),
        (log_fixture::policy_text(), include_str!("golden/receipt-policy")),
        (log_fixture::ticket_text(), include_str!("golden/erasure-ticket")),
        (
            String::from_utf8(leaf(INDEX)).unwrap(),
            include_str!("golden/leaf-257.json"),
        ),
    ] {
        assert_eq!(written, golden);
    }
}

#[test]
fn golden_files_parse() {
    assert_eq!(
        SignedCheckpoint::parse(include_bytes!("golden/checkpoint")).unwrap(),
        signed()
    );
    assert_eq!(
        Proof::parse(include_bytes!("golden/leaf-257.tlog-proof")).unwrap(),
        proof()
    );
    assert_eq!(
        AddCheckpoint::parse(include_bytes!("golden/add-checkpoint")).unwrap(),
        request()
    );
    assert_eq!(Policy::parse(include_bytes!("golden/policy")).unwrap(), policy());
    let leaf = Object::parse(include_bytes!("golden/leaf-257.json")).unwrap();
    assert_eq!(leaf.number("epoch").unwrap(), INDEX);
}

#[test]
fn the_golden_proof_proves_its_leaf_to_the_golden_policy() {
    let agreement = proof()
        .verify(&policy(), include_bytes!("golden/leaf-257.json"))
        .unwrap();
    let cosigners: Vec<_> = agreement.cosigners.iter().map(|one| &*one.name).collect();
    assert_eq!(cosigners, ["n1", "n3", "w"]);
}

#[test]
fn golden_receipt_verifies() {
    let receipt = Receipt::parse(include_bytes!("golden/threshold.eunoe-receipt")).unwrap();
    let policy = Policy::parse(include_bytes!("golden/receipt-policy")).unwrap();
    let ticket = Ticket::parse(include_bytes!("golden/erasure-ticket")).unwrap();
    let requester_proof = RequesterProof {
        ticket: Some(&ticket),
        nonce: Some(&log_fixture::NONCE),
    };
    let verdict = verify(&receipt, &policy, requester_proof).unwrap();
    assert!(verdict.is_opened && verdict.is_claimed);
}
