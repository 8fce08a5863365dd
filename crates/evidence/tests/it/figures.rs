//! The figures in the auditor's guide. Sizes come from the test vectors. Verification time is printed as a
//! multiple of one signature check in the same run, and is not asserted, because machines and builds differ.

use std::time::{Duration, Instant};

use eunoe_evidence::{Attester, Receipt, RequesterProof, Statement, verify};

use crate::log_fixture::{LogFixture, REALM, policy};

const GUIDE: &str = include_str!("../../../../docs/audit/receipts.md");

/// Formats a number with a thousands separator: 20,135.
fn format_number(number: usize) -> String {
    match number / 1_000 {
        0 => number.to_string(),
        thousands => format!("{thousands},{:03}", number % 1_000),
    }
}

#[test]
fn the_guide_has_the_sizes_of_the_test_vectors() {
    let fixture = LogFixture::at_threshold();
    let of = |names: &[&str]| -> usize {
        let entries = fixture.0.iter().filter(|(name, _)| names.contains(&&**name));
        entries.map(|(_, leaf)| leaf.len()).sum()
    };
    let key = ["fenced", "erased"];
    let epoch = [
        "new1", "new2", "new3", "new4", "switch", "attest1", "attest2", "lease3", "lease4", "summary",
    ];
    for (what, bytes) in [
        ("a receipt", fixture.receipt("threshold").len()),
        ("the log's entries of one erased key", of(&key)),
        ("those of its epoch", of(&epoch)),
    ] {
        println!("{what}: {} bytes", format_number(bytes));
        let line = GUIDE.lines().find(|line| line.starts_with(&format!("| {what}")));
        let line = line.unwrap_or_else(|| panic!("the guide does not mention {what}"));
        let ends = format!("| {} |", format_number(bytes));
        assert!(
            line.ends_with(&ends),
            "{line} does not give the size {}",
            format_number(bytes)
        );
    }
}

/// Returns the median of many runs.
fn time(mut work: impl FnMut()) -> Duration {
    let mut times: Vec<Duration> = (0..99)
        .map(|_| {
            let started_at = Instant::now();
            work();
            started_at.elapsed()
        })
        .collect();
    times.sort_unstable();
    times[times.len() / 2]
}

#[test]
fn print_verification_time() {
    let key = Attester::from_seed(&[1; 32]);
    let signature = key.sign(Statement::Destroyed, &REALM, b"{}");
    let signed = || Statement::Destroyed.verify((&REALM, b"{}"), &key.public_key(), &signature);
    let one = time(|| assert!(signed().is_ok()));
    let text = LogFixture::at_threshold().receipt("threshold");
    let policy = policy();
    let receipt = time(|| {
        let receipt = Receipt::parse(text.as_bytes()).unwrap();
        assert!(verify(&receipt, &policy, RequesterProof::default()).is_ok());
    });
    println!(
        "a signature: {} µs; a receipt: {} µs, {:.0} times as long",
        one.as_micros(),
        receipt.as_micros(),
        receipt.as_secs_f64() / one.as_secs_f64()
    );
}
