//! After a log key rotation, only verifiers that trust an earlier key in the chain accept the log.

use std::assert_matches;

use eunoe_evidence::{
    AuditedLog, LogAudit, LogError, LogKeyError, Monitor, Problem, Refused, SignedCheckpoint, encode_entries,
};

use crate::log_fixture::{LogFixture, ORIGIN, log_key, log_key_of, next_log_key, policy};

const COSIGNERS: [&str; 3] = ["n1", "n3", "w"];

/// The key changes twice: at the epoch switch, and once more afterwards.
fn changed_twice() -> LogFixture {
    let fixture = LogFixture::until_switch();
    fixture.and(next_log_key(1, 1, 21)).and(next_log_key(2, 21, 22))
}

fn audited(fixture: &LogFixture, signed: &SignedCheckpoint) -> Result<AuditedLog, LogError> {
    let mut audit = LogAudit::new(signed.checkpoint());
    audit.add(&encode_entries(&fixture.leaves()).unwrap())?;
    audit.finish()
}

/// Whether the policy, which lists the first key, trusts the log when it is signed by the key from this seed.
fn trusts(fixture: &LogFixture, seed: u8) -> Result<(), Refused> {
    let signed = fixture.signed_by(&log_key_of(seed), &COSIGNERS);
    let log = audited(fixture, &signed).unwrap();
    policy().verify_log(&signed, log.keys()).map(drop)
}

#[test]
fn only_the_current_successor_of_a_trusted_key_is_accepted() {
    let first = LogFixture::until_switch();
    let last = changed_twice();
    let second = first.clone().and(next_log_key(1, 1, 21));
    for (fixture, signing) in [(first, 1), (second, 21), (last, 22)] {
        for seed in [1, 21, 22, 23] {
            let verdict = trusts(&fixture, seed);
            if seed == signing {
                assert_eq!(verdict, Ok(()));
            } else {
                // This includes a previous key, which a removed node may still have.
                assert_eq!(verdict, Err(Refused::NoLogSignature), "{seed} for {signing}");
            }
        }
    }
}

#[test]
fn key_chain_is_one_way_and_the_quorum_still_applies() {
    let fixture = changed_twice();
    let signed = fixture.signed_by(&log_key_of(22), &COSIGNERS);
    let log = audited(&fixture, &signed).unwrap();
    assert_eq!(
        log.keys().of(signed.checkpoint()).as_ref(),
        Some(log_key_of(22).verifier())
    );
    // The policy alone does not list the key.
    assert_eq!(policy().verify(&signed), Err(Refused::NoLogSignature));
    let few = fixture.signed_by(&log_key_of(22), &["n1", "w"]);
    assert_matches!(policy().verify_log(&few, log.keys()), Err(Refused::Quorum { .. }));
    // A verifier that trusts only a later key rejects checkpoints signed before it.
    let later = crate::log_fixture::policy_text().replace(
        &log_key().verifier().to_string(),
        &log_key_of(22).verifier().to_string(),
    );
    let later = eunoe_evidence::Policy::parse(later.as_bytes()).unwrap();
    assert!(later.verify_log(&signed, log.keys()).is_ok());
    let before = LogFixture::until_switch();
    let signed = before.signed(&COSIGNERS);
    let log = audited(&before, &signed).unwrap();
    assert_eq!(later.verify_log(&signed, log.keys()), Err(Refused::OtherKey));
    // This log's entries give no key for a different log.
    assert_eq!(log.keys().of(&crate::world::checkpoint(30)), None);
}

#[test]
fn fork_signed_by_any_log_key_is_recognised() {
    let fixture = changed_twice();
    let signed = fixture.signed_by(&log_key_of(22), &COSIGNERS);
    let log = audited(&fixture, &signed).unwrap();
    let other = LogFixture::until_switch().and(next_log_key(1, 1, 24));
    for (seed, is_of_log) in [(1, true), (21, true), (22, true), (24, false)] {
        // The fork has no cosignatures.
        let shown = other.signed_by(&log_key_of(seed), &[]);
        assert_eq!(log.keys().have_signed(&shown), is_of_log, "{seed}");
    }
    assert!(!log.keys().have_signed(&crate::world::signed()));
}

#[test]
fn key_not_signed_by_its_predecessor_is_detected() {
    let forged = LogFixture::until_switch().and(next_log_key(1, 23, 21));
    let index = forged.leaves().len() as u64 - 1;
    let signed = forged.signed(&COSIGNERS);
    let refused = audited(&forged, &signed).err();
    assert_matches!(
        refused,
        Some(LogError::LogKey { index: at, error: LogKeyError::Unsigned(_) }) if at == index
    );

    let mut monitor = Monitor::new(ORIGIN).unwrap();
    let alarms = (0..).zip(forged.leaves());
    let alarms: Vec<_> = alarms
        .flat_map(|(index, leaf)| monitor.feed(index, &leaf).unwrap())
        .collect();
    assert_eq!(alarms.len(), 1);
    assert_eq!(alarms[0].index, index);
    assert_matches!(alarms[0].problem, Problem::LogKey(_));
    assert!(alarms[0].to_string().contains("key of the log"));
}
