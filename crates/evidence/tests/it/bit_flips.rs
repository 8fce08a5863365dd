//! Each bit of a verifier's input either affects the result or is in an ignored line (README, *What a flipped
//! bit does*).

use std::assert_matches;
use std::ops::Range;

use eunoe_evidence::{
    AddCheckpoint, Agreement, Object, Policy, Proof, Refused, SignedCheckpoint, TreeHead, Unproved, Witness,
};

use crate::world::{
    INDEX, OLD_SIZE, SIZE, TIME_S, checkpoint, cosigner, leaf, log_key, policy, policy_text, proof, request,
    signed, signed_by,
};

/// Yields each bit index together with a copy of `bytes` in which that bit is flipped.
fn flips(bytes: &[u8]) -> impl Iterator<Item = (usize, Vec<u8>)> {
    (0..bytes.len() * 8).map(|bit| {
        let mut flipped = bytes.to_vec();
        flipped[bit / 8] ^= 1 << (bit % 8);
        (bit, flipped)
    })
}

/// Returns the range of the name, space and key id in the signature line for `name`. A flip there makes the
/// key unknown. The id is five and a third base64 characters; the sixth also contains signature bits.
fn key_name_range(text: &str, name: &str) -> Range<usize> {
    let start = text.find(&format!("\u{2014} {name} ")).unwrap() + "\u{2014} ".len();
    start..start + name.len() + 1 + 6
}

/// Returns the verdict on a checkpoint with only these cosigners.
fn verdict_of(cosigners: &[&str]) -> Result<Agreement, Refused> {
    policy().verify(&signed_by(&checkpoint(SIZE), cosigners))
}

#[test]
fn every_bit_of_a_checkpoint_counts() {
    let policy = policy();
    let text = signed().to_string();
    for (bit, flipped) in flips(text.as_bytes()) {
        let verdict = SignedCheckpoint::parse(&flipped).map(|flipped| policy.verify(&flipped));
        // With two of three nodes and the only witness, no cosignature is redundant.
        assert!(!matches!(verdict, Ok(Ok(_))), "bit {bit}: {verdict:?}");
    }
}

#[test]
fn tolerated_bit_flips_only_affect_lines_of_unknown_keys() {
    // One redundant node, and a witness that is not in the policy.
    let mut redundant = signed_by(&checkpoint(SIZE), &["n1", "n2", "n3", "w"]);
    let unknown =
        eunoe_evidence::Cosigner::from_seed(crate::world::name("unknown.example"), &[9; 32]).unwrap();
    redundant
        .add(unknown.cosign(&checkpoint(SIZE), TIME_S).unwrap())
        .unwrap();
    let policy = policy();
    let text = redundant.to_string();
    let whole = policy.verify(&redundant).unwrap();
    let unknown_line = text.find("\u{2014} unknown").unwrap();
    let nodes = ["n1", "n2", "n3"];
    let mut without_effect = [0; 4];
    for (bit, flipped) in flips(text.as_bytes()) {
        let Ok(Ok(agreement)) = SignedCheckpoint::parse(&flipped).map(|flipped| policy.verify(&flipped))
        else {
            continue;
        };
        let at = bit / 8;
        let node = nodes
            .iter()
            .position(|node| key_name_range(&text, &format!("{node}.eunoe.example")).contains(&at));
        if let Some(node) = node {
            let others: Vec<&str> = nodes
                .iter()
                .copied()
                .filter(|name| *name != nodes[node])
                .collect();
            let expected = verdict_of(&[others[0], others[1], "w"]).unwrap();
            assert_eq!(agreement, expected, "bit {bit}");
            without_effect[node] += 1;
        } else {
            assert!(at > unknown_line, "bit {bit}");
            assert_eq!(agreement, whole, "bit {bit}");
            without_effect[3] += 1;
        }
    }
    assert!(
        without_effect.iter().all(|count| *count > 50),
        "{without_effect:?}"
    );
}

#[test]
fn every_bit_of_a_proof_counts() {
    let policy = policy();
    let text = proof().to_string();
    let leaf = leaf(INDEX);
    assert!(proof().verify(&policy, &leaf).is_ok());
    for (bit, flipped) in flips(text.as_bytes()) {
        let verdict = Proof::parse(&flipped).map(|flipped| flipped.verify(&policy, &leaf));
        assert!(!matches!(verdict, Ok(Ok(_))), "bit {bit}");
    }
}

#[test]
fn every_bit_of_a_leaf_counts() {
    let policy = policy();
    let proof = proof();
    for (bit, flipped) in flips(&leaf(INDEX)) {
        let verdict = proof.verify(&policy, &flipped);
        assert_matches!(verdict, Err(Unproved::Inclusion(_)), "bit {bit}");
        // If the result still parses, it is a different document.
        if let Ok(object) = Object::parse(&flipped) {
            assert_eq!(object.to_string().into_bytes(), flipped, "bit {bit}");
        }
    }
}

#[test]
fn every_bit_of_a_policy_counts() {
    let policy = policy();
    let text = policy_text();
    // The newline belongs to the comment, because without it the next line becomes part of the comment.
    let comment = 0..=text.find('\n').unwrap();
    for (bit, flipped) in flips(text.as_bytes()) {
        let Ok(flipped) = Policy::parse(&flipped) else {
            continue;
        };
        assert_ne!(flipped.sha256(), policy.sha256(), "bit {bit}");
        let at = bit / 8;
        let threshold = text.find("nodes 2").unwrap() + "nodes ".len();
        // The only changes that still parse are in the comment, or give a threshold from 1 to 3.
        assert!(comment.contains(&at) || at == threshold, "bit {bit}: {flipped:?}");
    }
}

#[test]
fn every_bit_of_a_request_counts() {
    let witness = Witness::new(vec![log_key().verifier().clone()], cosigner("w")).unwrap();
    let head = TreeHead {
        size: OLD_SIZE,
        root: *checkpoint(OLD_SIZE).root(),
    };
    let text = request().to_string();
    assert!(witness.decide(&request(), &head, TIME_S).is_ok());
    for (bit, flipped) in flips(text.as_bytes()) {
        let verdict = AddCheckpoint::parse(&flipped).map(|flipped| witness.decide(&flipped, &head, TIME_S));
        assert!(!matches!(verdict, Ok(Ok(_))), "bit {bit}");
    }
}
