//! A receipt refers to one checkpoint, which the policy must trust.

use eunoe_evidence::{Clause, Policy, Receipt, RequesterProof, verify};

use crate::log_fixture::{LogFixture, expired, log_key, policy, policy_text, receipt};
use crate::world::{TIME_S, cosigner};

#[test]
fn p2_proofs_must_match_their_leaves_and_share_a_checkpoint() {
    let fixture = LogFixture::at_threshold();
    let signed = fixture.signed(&["n1", "n3", "w"]);
    let entries = fixture.entries(&signed);
    let clause = |entries: &[_]| {
        let receipt = Receipt::parse(receipt("threshold", entries).as_bytes()).unwrap();
        verify(&receipt, &policy(), RequesterProof::default())
            .unwrap_err()
            .clause()
    };
    // The leaf of a different entry.
    let mut other_leaf = entries.clone();
    other_leaf[2].0 = entries[3].0.clone();
    assert_eq!(clause(&other_leaf), Clause::V2);
    // The same tree with different cosigners, and a longer tree.
    let others = fixture.entries(&fixture.signed(&["n1", "n2", "w"]));
    let longer = LogFixture::at_threshold().and(expired(3, 1));
    let longer = longer.entries(&longer.signed(&["n1", "n3", "w"]));
    for swapped in [&others, &longer] {
        let mut mixed = entries.clone();
        mixed[4] = swapped[4].clone();
        assert_eq!(clause(&mixed), Clause::V3);
    }
}

#[test]
fn p2_the_policy_decides() {
    let fixture = LogFixture::at_threshold();
    let clause_of = |signed| {
        let entries = fixture.entries(&signed);
        let receipt = Receipt::parse(receipt("threshold", &entries).as_bytes()).unwrap();
        verify(&receipt, &policy(), RequesterProof::default())
            .unwrap_err()
            .clause()
    };
    // Without the witness, and with one node too few.
    assert_eq!(clause_of(fixture.signed(&["n1", "n2", "n3"])), Clause::P4);
    assert_eq!(clause_of(fixture.signed(&["n1", "w"])), Clause::P4);
    // A node that signs twice does not count twice.
    let checkpoint = fixture.checkpoint();
    let twice = [TIME_S, TIME_S + 1].map(|time| cosigner("n1").cosign(&checkpoint, time).unwrap());
    let mut lines = vec![log_key().sign(&checkpoint).unwrap()];
    lines.extend(twice);
    lines.push(cosigner("w").cosign(&checkpoint, TIME_S).unwrap());
    let doubled = eunoe_evidence::SignedCheckpoint::new(checkpoint, lines).unwrap();
    assert_eq!(clause_of(doubled), Clause::P4);
    // A policy other than the receipt's is rejected, even a more permissive one.
    let trusting = policy_text().replace("quorum both", "quorum none");
    let receipt = Receipt::parse(fixture.receipt("threshold").as_bytes()).unwrap();
    let trusting = Policy::parse(trusting.as_bytes()).unwrap();
    assert_eq!(
        verify(&receipt, &trusting, RequesterProof::default())
            .unwrap_err()
            .clause(),
        Clause::V1
    );
}
