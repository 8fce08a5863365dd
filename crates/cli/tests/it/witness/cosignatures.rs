//! The witness cosigns a growing log, and third-party libraries verify its cosignatures.

use std::assert_matches;
use std::os::unix::fs::PermissionsExt as _;

use eunoe_evidence::{KeyName, Policy, SignatureType, VerifierKey};
use eunoe_witness::CosignRequestError;
use signed_note::{StandardVerifier, Verifier as _};

use super::world::{Log, NAME, ORIGIN, Witness};

#[test]
fn growth_is_cosigned_and_satisfies_a_policy() {
    let temp_dir = tempfile::tempdir().unwrap();
    let log = Log::new(ORIGIN);
    let witness = Witness::start(&temp_dir.path().join("w"), &[&log]);
    let client = witness.client();
    let text = format!("log {}\nwitness w {}\nquorum w\n", log.vkey(), witness.key);
    let policy = Policy::parse(text.as_bytes()).unwrap();
    for size in [0, 1, 1, 5, 256, 257, 1_000] {
        let mut signed = log.signed(size);
        assert!(policy.verify(&signed).is_err());
        let cosignature = log.request_cosignature(&client, size).unwrap();
        signed.add(cosignature.line).unwrap();
        let agreement = policy.verify(&signed).unwrap();
        assert_eq!(agreement.cosigners[0].time_s, cosignature.time_s);
    }
    // A new client starts at size 0 and learns the witness's size from the response.
    log.request_cosignature(&witness.client(), 1_000).unwrap();
    let behind = log.request_cosignature(&witness.client(), 257).unwrap_err();
    assert_matches!(behind, CosignRequestError::Ahead(1_000), "{behind}");
    assert!(witness.terminate().status.success());
}

#[test]
fn logs_are_witnessed_independently() {
    let temp_dir = tempfile::tempdir().unwrap();
    let logs = [Log::new("a.example"), Log::new("b.example")];
    let witness = Witness::start(temp_dir.path(), &[&logs[0], &logs[1]]);
    let clients = [witness.client(), witness.client()];
    for size in [3, 9, 10] {
        for (log, client) in logs.iter().zip(&clients) {
            log.request_cosignature(client, size).unwrap();
        }
    }
}

#[test]
fn other_programs_verify_its_cosignature() {
    let temp_dir = tempfile::tempdir().unwrap();
    let log = Log::new(ORIGIN);
    let witness = Witness::start(temp_dir.path(), &[&log]);
    let answer = witness.post(&log.request(0, 300).to_string());
    assert_eq!(answer.status, 200, "{answer:?}");

    // The log's checkpoint followed by the response forms a signed note.
    let bytes = format!("{}{}", log.signed(300), answer.body);
    let note = signed_note::Note::from_bytes(bytes.as_bytes()).unwrap();
    let read = tlog_tiles::Checkpoint::from_bytes(note.text()).unwrap();
    assert_eq!((read.origin(), read.size()), (ORIGIN, 300));
    let line = answer.body.trim_end().as_bytes();
    let line = signed_note::Signature::from_bytes(line).unwrap();
    let typed = [&[4][..], witness.key.public_key()].concat();
    assert_eq!(
        (line.name(), line.id()),
        (NAME, signed_note::key_id(NAME, &typed))
    );
    // Their plain Ed25519 verifier, over the message that the spec defines.
    let (time, signature) = line.signature().split_first_chunk::<8>().unwrap();
    let name = KeyName::new(NAME).unwrap();
    let plain = VerifierKey::new(name, SignatureType::Ed25519, witness.key.public_key()).unwrap();
    let verifier = StandardVerifier::new(&plain.to_string()).unwrap();
    let time = u64::from_be_bytes(*time);
    let text = std::str::from_utf8(note.text()).unwrap();
    let message = format!("cosignature/v1\ntime {time}\n{text}");
    assert!(verifier.verify(message.as_bytes(), signature));
}

#[test]
fn public_key_is_served_and_secret_key_is_owner_only() {
    let temp_dir = tempfile::tempdir().unwrap();
    let dir = temp_dir.path().join("w");
    let log = Log::new(ORIGIN);
    let witness = Witness::start(&dir, &[&log]);
    let answer = witness.call("GET", "/key", "");
    assert_eq!((answer.status, answer.body), (200, format!("{}\n", witness.key)));
    for (path, mode) in [(dir.clone(), 0o700), (dir.join("key"), 0o600)] {
        let found = std::fs::metadata(path).unwrap().permissions().mode();
        assert_eq!(found & 0o777, mode);
    }
}
