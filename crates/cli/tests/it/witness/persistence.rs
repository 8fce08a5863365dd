//! A witness retains what it cosigned when it is killed, and refuses to start if its state is lost.

use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use eunoe_evidence::WitnessAnswer;

use super::world::{Log, NAME, ORIGIN, Witness, startup_error};

/// Returns the size of the log that the witness reports.
fn cosigned_size(witness: &Witness, log: &Log) -> u64 {
    let answer = witness.post(&log.request(0, 1_000).to_string());
    let answer = WitnessAnswer::parse(answer.status, answer.body.as_bytes()).unwrap();
    let WitnessAnswer::Conflict { size } = answer else {
        panic!("{answer:?}");
    };
    size
}

#[test]
fn issued_cosignatures_survive_a_kill_at_any_moment() {
    let temp_dir = tempfile::tempdir().unwrap();
    let log = Log::new(ORIGIN);
    let mut witness = Witness::start(temp_dir.path(), &[&log]);
    let key = witness.key.clone();
    let issued = AtomicU64::new(1);
    log.request_cosignature(&witness.client(), 1).unwrap();
    for round in 1..=10 {
        let client = witness.client();
        let killed = AtomicBool::new(false);
        let last = issued.load(Ordering::SeqCst);
        std::thread::scope(|scope| {
            scope.spawn(|| {
                for size in last + 1..last + 90 {
                    match log.request_cosignature(&client, size) {
                        Ok(_) => issued.store(size, Ordering::SeqCst),
                        // The kill is the only acceptable cause of an error.
                        Err(error) => return assert!(killed.load(Ordering::SeqCst), "{error}"),
                    }
                }
            });
            while issued.load(Ordering::SeqCst) < last + round {
                std::thread::yield_now();
            }
            killed.store(true, Ordering::SeqCst);
            witness.kill();
        });
        witness = Witness::start(temp_dir.path(), &[&log]);
        assert_eq!(witness.key, key);
        let known = cosigned_size(&witness, &log);
        let issued = issued.load(Ordering::SeqCst);
        // The last cosignature may have been persisted but not sent.
        assert!(known == issued || known == issued + 1, "{known}, {issued}");
        // At that size, it accepts only the tree that it cosigned.
        let fork = Log::forked(ORIGIN, "fork", 0);
        assert_eq!(witness.post(&fork.request(known, known).to_string()).status, 409);
        assert_eq!(
            witness.post(&fork.request(known, known + 1).to_string()).status,
            422
        );
    }
}

#[test]
fn temporarily_unconfigured_log_keeps_its_head() {
    let temp_dir = tempfile::tempdir().unwrap();
    let log = Log::new(ORIGIN);
    let other = Log::new("other.example");
    let witness = Witness::start(temp_dir.path(), &[&log]);
    log.request_cosignature(&witness.client(), 300).unwrap();
    witness.terminate();
    let witness = Witness::start(temp_dir.path(), &[&other]);
    other.request_cosignature(&witness.client(), 7).unwrap();
    assert_eq!(witness.post(&log.request(300, 301).to_string()).status, 404);
    witness.terminate();
    let witness = Witness::start(temp_dir.path(), &[&other, &log]);
    assert_eq!(
        (cosigned_size(&witness, &log), cosigned_size(&witness, &other)),
        (300, 7)
    );
}

fn create_heads(dir: &Path, log: &Log) {
    let witness = Witness::start(dir, &[log]);
    log.request_cosignature(&witness.client(), 300).unwrap();
    witness.kill();
}

#[test]
fn damaged_state_prevents_start() {
    let temp_dir = tempfile::tempdir().unwrap();
    let log = Log::new(ORIGIN);
    create_heads(temp_dir.path(), &log);
    let file = temp_dir.path().join("heads");
    let good = fs::read(&file).unwrap();
    for damage in [
        |bytes: &mut Vec<u8>| bytes.truncate(bytes.len() / 2),
        |bytes: &mut Vec<u8>| bytes.clear(),
        |bytes: &mut Vec<u8>| bytes[60] ^= 1,
        |bytes: &mut Vec<u8>| bytes.fill(0),
    ] {
        let mut bytes = good.clone();
        damage(&mut bytes);
        fs::write(&file, bytes).unwrap();
        let stderr = startup_error(temp_dir.path(), NAME, &[&log]);
        assert!(stderr.contains("heads is damaged"), "{stderr}");
    }
    fs::remove_file(&file).unwrap();
    let stderr = startup_error(temp_dir.path(), NAME, &[&log]);
    assert!(stderr.contains("heads is damaged: it is missing"), "{stderr}");
    fs::write(&file, good).unwrap();
    assert_eq!(
        cosigned_size(&Witness::start(temp_dir.path(), &[&log]), &log),
        300
    );
}

#[test]
fn directory_belongs_to_one_process_and_one_name() {
    let temp_dir = tempfile::tempdir().unwrap();
    let log = Log::new(ORIGIN);
    let witness = Witness::start(temp_dir.path(), &[&log]);
    let stderr = startup_error(temp_dir.path(), NAME, &[&log]);
    assert!(stderr.contains("another witness is running"), "{stderr}");
    witness.kill();
    let stderr = startup_error(temp_dir.path(), "other.example", &[&log]);
    assert!(stderr.contains(&format!("named {NAME}")), "{stderr}");
}
