//! A witness cosigns checkpoints that are consistent with its last one, and gives a reason for each
//! rejection.

use eunoe_evidence::merkle::VerifyError;
use eunoe_evidence::{
    AddCheckpoint, AddCheckpointError, AnswerError, Checkpoint, CheckpointError, Cosigner, KeyError, LogKey,
    NoteError, Refusal, SignedCheckpoint, TreeHead, Witness, WitnessAnswer, prove_consistency,
};

use crate::world::{
    OLD_SIZE, ORIGIN, SIZE, TIME_S, checkpoint, consistency, cosigner, leaf_hashes, log_key, name, request,
    signed_by,
};

fn witness() -> Witness {
    Witness::new(vec![log_key().verifier().clone()], cosigner("w")).unwrap()
}

fn head(size: u64) -> TreeHead {
    TreeHead {
        size,
        root: *checkpoint(size).root(),
    }
}

fn request_from(old_size: u64, new: &Checkpoint) -> AddCheckpoint {
    let proof = prove_consistency(&leaf_hashes(new.size())[..], old_size, new.size()).unwrap();
    AddCheckpoint::new(old_size, proof, signed_by(new, &[])).unwrap()
}

#[test]
fn growth_is_cosigned() {
    let mut last = TreeHead::empty();
    for size in [0, 1, 1, OLD_SIZE, SIZE] {
        let request = request_from(last.size, &checkpoint(size));
        let witnessed = witness().decide(&request, &last, TIME_S).unwrap();
        assert_eq!(witnessed.head, head(size));
        let mut cosigned = signed_by(&checkpoint(size), &[]);
        cosigned.add(witnessed.cosignature).unwrap();
        assert_eq!(cosigned, signed_by(&checkpoint(size), &["w"]));
        last = witnessed.head;
    }
}

/// A checkpoint with the same origin and size but different leaves.
fn forked(size: u64) -> Checkpoint {
    Checkpoint::new(ORIGIN, size, [7; 32], Vec::new()).unwrap()
}

#[test]
fn invalid_requests_are_rejected_with_the_right_status() {
    let old = head(OLD_SIZE);
    let other_log = LogKey::from_seed(name("other.example"), &[1; 32]).unwrap();
    let other = Checkpoint::new("other.example", SIZE, [0; 32], Vec::new()).unwrap();
    let other = SignedCheckpoint::new(other.clone(), vec![other_log.sign(&other).unwrap()]).unwrap();
    let impostor = LogKey::from_seed(name(ORIGIN), &[99; 32]).unwrap();
    let new = checkpoint(SIZE);
    let forged = SignedCheckpoint::new(new.clone(), vec![impostor.sign(&new).unwrap()]).unwrap();
    let with = |old_size, proof, checkpoint| AddCheckpoint::new(old_size, proof, checkpoint).unwrap();
    let conflict = |size| WitnessAnswer::Conflict { size };
    for (request, last, answer) in [
        (with(OLD_SIZE, consistency(), other), old, WitnessAnswer::NotFound),
        (
            with(OLD_SIZE, consistency(), forged),
            old,
            WitnessAnswer::Forbidden,
        ),
        (
            with(SIZE + 1, Vec::new(), signed_by(&new, &[])),
            old,
            WitnessAnswer::BadRequest,
        ),
        // The log starts from 0 to learn the witness's size, the log is behind, or the witness is behind.
        (request_from(0, &new), old, conflict(OLD_SIZE)),
        (request_from(OLD_SIZE, &new), head(SIZE), conflict(SIZE)),
        (request_from(OLD_SIZE, &new), TreeHead::empty(), conflict(0)),
        // Two trees of the same size.
        (
            with(OLD_SIZE, Vec::new(), signed_by(&forked(OLD_SIZE), &[])),
            old,
            conflict(OLD_SIZE),
        ),
        // A larger tree that does not extend the old one.
        (
            with(OLD_SIZE, consistency(), signed_by(&forked(SIZE), &[])),
            old,
            WitnessAnswer::Unprocessable,
        ),
        (
            with(OLD_SIZE, Vec::new(), signed_by(&new, &[])),
            old,
            WitnessAnswer::Unprocessable,
        ),
        (
            with(SIZE, consistency(), signed_by(&new, &[])),
            head(SIZE),
            WitnessAnswer::Unprocessable,
        ),
        (
            with(0, consistency(), signed_by(&new, &[])),
            TreeHead::empty(),
            WitnessAnswer::Unprocessable,
        ),
    ] {
        let refusal = witness().decide(&request, &last, TIME_S).unwrap_err();
        assert_eq!(refusal.answer(), Some(answer), "{refusal}");
    }
    // A state that no honest witness has.
    let root = [7; 32];
    let broken = TreeHead { size: 0, root };
    let refusal = witness()
        .decide(&request_from(0, &new), &broken, TIME_S)
        .unwrap_err();
    assert_eq!(refusal, Refusal::Inconsistent(VerifyError::Root));
    let late = witness().decide(&request(), &old, u64::MAX).unwrap_err();
    assert!(matches!(late, Refusal::Sign(_)) && late.answer().is_none());
}

#[test]
fn responses_round_trip() {
    let lines = vec![
        cosigner("w").cosign(&checkpoint(SIZE), TIME_S).unwrap(),
        cosigner("n1").cosign(&checkpoint(SIZE), TIME_S).unwrap(),
    ];
    for (answer, status) in [
        (WitnessAnswer::Cosigned(lines), 200),
        (WitnessAnswer::BadRequest, 400),
        (WitnessAnswer::Forbidden, 403),
        (WitnessAnswer::NotFound, 404),
        (WitnessAnswer::Conflict { size: 20_852_014 }, 409),
        (WitnessAnswer::Unprocessable, 422),
    ] {
        assert_eq!(answer.status(), status);
        assert_eq!(WitnessAnswer::parse(status, answer.body().as_bytes()), Ok(answer));
    }
    for (status, body, error) in [
        (500, "", AnswerError::Status(500)),
        (201, "", AnswerError::Status(201)),
        (409, "", AnswerError::Size),
        (409, "12", AnswerError::Size),
        (409, "012\n", AnswerError::Size),
        (409, "12\n\n", AnswerError::Size),
        (200, "", AnswerError::Cosignatures(NoteError::Lines)),
        (200, "ok\n", AnswerError::Cosignatures(NoteError::Line)),
    ] {
        assert_eq!(
            WitnessAnswer::parse(status, body.as_bytes()),
            Err(error),
            "{status} {body:?}"
        );
    }
    assert_eq!(WitnessAnswer::parse(409, b"\xff\n"), Err(AnswerError::Size));
    let long = vec![b'x'; 256 * 1024 + 1];
    let error = AnswerError::Cosignatures(NoteError::TooLong);
    assert_eq!(WitnessAnswer::parse(200, &long), Err(error));
    // The body of a third-party witness's rejection is ignored.
    assert_eq!(
        WitnessAnswer::parse(422, b"bad proof"),
        Ok(WitnessAnswer::Unprocessable)
    );
}

#[test]
fn malformed_requests_are_rejected() {
    let good = request().to_string();
    let hash = good.lines().nth(1).unwrap();
    let size = AddCheckpointError::Checkpoint(CheckpointError::Size);
    for (bad, error) in [
        (String::new(), AddCheckpointError::NoSeparator),
        (good.replace("old 259", "old 0259"), AddCheckpointError::OldSize),
        (good.replace("old 259", "old  259"), AddCheckpointError::OldSize),
        (good.replace("old 259\n", ""), AddCheckpointError::OldSize),
        (good.replace("old 259", "old -1"), AddCheckpointError::OldSize),
        (good.replacen(hash, "AAAA", 1), AddCheckpointError::Hash),
        (
            good.replacen(hash, &[hash; 64].join("\n"), 1),
            AddCheckpointError::Hash,
        ),
        (good.replacen("\n\n", "\n\n\n", 1), size),
    ] {
        assert_eq!(AddCheckpoint::parse(bad.as_bytes()), Err(error), "{bad}");
    }
}

#[test]
fn last_of_two_keys_for_a_log_is_used() {
    let next = LogKey::from_seed(name(ORIGIN), &[50; 32]).unwrap();
    let other = LogKey::from_seed(name("other.example"), &[52; 32]).unwrap();
    let logs = [&log_key(), &next, &other].map(|key| key.verifier().clone());
    let own = Cosigner::from_seed(name("w"), &[51; 32]).unwrap();
    let witness = Witness::new(logs.into(), own).unwrap();
    let new = checkpoint(SIZE);
    let decide = |log: &LogKey| {
        let signed = SignedCheckpoint::new(new.clone(), vec![log.sign(&new).unwrap()]).unwrap();
        let request = AddCheckpoint::new(OLD_SIZE, consistency(), signed).unwrap();
        witness.decide(&request, &head(OLD_SIZE), TIME_S)
    };
    assert!(decide(&next).is_ok());
    // A removed node may still have this key.
    let refusal = decide(&log_key()).unwrap_err();
    assert_eq!(refusal.answer(), Some(WitnessAnswer::Forbidden));
}

#[test]
fn cosigner_key_is_rejected_as_a_log_key() {
    let node = cosigner("n1").verifier().clone();
    let refused = Witness::new(vec![node], cosigner("w")).map(|_| ());
    assert_eq!(refused, Err(KeyError::Role));
    let own = LogKey::from_seed(name(ORIGIN), &[51; 32]).unwrap();
    let witness = Cosigner::from_seed(name("w"), &[51; 32]).unwrap();
    let refused = Witness::new(vec![own.verifier().clone()], witness).map(|_| ());
    assert_eq!(refused, Err(KeyError::Role));
}

#[test]
fn only_the_valid_line_of_a_response_is_added() {
    let new = checkpoint(SIZE);
    let right = cosigner("w");
    let other = cosigner("n1");
    let right_line = right.cosign(&new, TIME_S).unwrap();
    let wrong_line = right.cosign(&checkpoint(OLD_SIZE), TIME_S).unwrap();
    let other_line = other.cosign(&new, TIME_S).unwrap();
    let mut signed = signed_by(&new, &[]);
    let nothing = [wrong_line.clone(), other_line.clone()];
    assert_eq!(signed.add_verified(&nothing, right.verifier()), Ok(false));
    assert_eq!(signed, signed_by(&new, &[]));
    let answer = [wrong_line, other_line, right_line];
    assert_eq!(signed.add_verified(&answer, right.verifier()), Ok(true));
    assert_eq!(signed, signed_by(&new, &["w"]));
}
