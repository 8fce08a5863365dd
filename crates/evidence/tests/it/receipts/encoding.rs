//! A receipt has exactly one encoding, and every bit of it is verified.

use std::assert_matches;

use eunoe_evidence::{AssembleError, Failed, Policy, Receipt, ReceiptError, Ticket, Verdict, verify};
use proptest::prelude::*;

use super::with_ticket;
use crate::log_fixture::{
    LogFixture, ORIGIN, REQUEST, base64, commit, policy, policy_text, receipt, ticket_text,
};

/// Verifies the three files as an auditor would.
fn check(receipt: &[u8], policy: &[u8], ticket: &[u8]) -> Option<Result<Verdict, Failed>> {
    let receipt = Receipt::parse(receipt).ok()?;
    let policy = Policy::parse(policy).ok()?;
    let ticket = Ticket::parse(ticket).ok()?;
    Some(verify(&receipt, &policy, with_ticket(&ticket)))
}

/// In each of the three files, flips every bit that `is_selected` accepts.
fn flip(is_selected: impl Fn(usize) -> bool) {
    let fixture = LogFixture::at_threshold();
    // One more cosigner than the policy requires.
    let entries = fixture.entries(&fixture.signed(&["n1", "n2", "n3", "w"]));
    let files = [receipt("threshold", &entries), policy_text(), ticket_text()];
    let files = files.map(String::into_bytes);
    assert!(check(&files[0], &files[1], &files[2]).unwrap().is_ok());
    for index in 0..files.len() {
        for bit in (0..files[index].len() * 8).filter(|bit| is_selected(*bit)) {
            let mut files = files.clone();
            files[index][bit / 8] ^= 1 << (bit % 8);
            let verdict = check(&files[0], &files[1], &files[2]);
            assert!(!matches!(verdict, Some(Ok(_))), "file {index}, bit {bit}");
        }
    }
}

#[test]
fn p2_sampled_bits_count() {
    // The step is prime, so every bit position within a byte is covered.
    flip(|bit| bit % 97 == 0);
}

#[test]
#[ignore = "slow: takes about 15 seconds"]
fn p2_every_bit_counts() {
    flip(|_| true);
}

fn parse_error(text: &str) -> ReceiptError {
    Receipt::parse(text.as_bytes()).unwrap_err()
}

#[test]
fn p2_malformed_receipt_is_rejected() {
    let good = LogFixture::at_threshold().receipt("threshold");
    for (from, to) in [
        ("erasure-receipt@v1", "erasure-receipt@v2"),
        ("DESTROYED", "REKEYED"),
        ("\"A9\"", "\"A8\""),
        (",\"A9\"", ""),
        ("\"next_epoch\":1", "\"next_epoch\":2"),
        ("SUBJECT", "PERSON"),
        ("\"realm\":\"07", "\"realm\":\"08"),
        ("\"strength\":\"file\"", "\"strength\":\"FILE\""),
    ] {
        let bad = good.replacen(from, to, 1);
        assert_matches!(
            parse_error(&bad),
            ReceiptError::Field(_),
            "{from}: {:?}",
            parse_error(&bad)
        );
    }
    assert_matches!(
        parse_error(&good.replacen(ORIGIN, "eunoe/0707", 1)),
        ReceiptError::Realm
    );
    for (from, to) in [
        ("{\"assumptions\"", "{ \"assumptions\""),
        ("\"epoch\":0", "\"epoch\":00"),
        ("\"strength\":\"file\"", "\"strength\":\"file\",\"zeal\":1"),
        ("\"status\":\"DESTROYED\",", ""),
        // The last base64 character of a commitment has two unused bits.
        (&base64(&commit())[..], &base64(&commit()).replace("=", "")[..]),
        (&base64(&REQUEST)[..], "CQkJCQkJCQkJCQkJCQkJCR=="),
        ("\"role\":\"genesis\"", "\"role\":\"genesis\",\"wit\":1"),
    ] {
        let bad = good.replacen(from, to, 1);
        assert_matches!(
            parse_error(&bad),
            ReceiptError::Json(_),
            "{from}: {:?}",
            parse_error(&bad)
        );
    }
    let role = good.replacen("\"role\":\"genesis\"", "\"role\":\"key-created\"", 1);
    assert_eq!(parse_error(&role), ReceiptError::Role(0));
    assert_eq!(parse_error(&" ".repeat(2 << 20)), ReceiptError::TooLong);
}

#[test]
fn p2_entries_must_be_unique_and_ordered() {
    let fixture = LogFixture::at_threshold();
    let entries = fixture.entries(&fixture.signed(&["n1", "n3", "w"]));
    let mut doubled = entries.clone();
    doubled.push(entries.last().unwrap().clone());
    assert_matches!(
        parse_error(&receipt("threshold", &doubled)),
        ReceiptError::Order(_)
    );
    let mut swapped = entries;
    swapped.swap(1, 2);
    assert_matches!(
        parse_error(&receipt("threshold", &swapped)),
        ReceiptError::Order(_)
    );
    assert_eq!(parse_error(&receipt("threshold", &[])), ReceiptError::Count);
    let assemble = |entries| Receipt::assemble(ORIGIN, *policy().sha256(), REQUEST, entries);
    // The issuer does not need to sort the entries.
    assert!(assemble(swapped).is_ok());
    assert_matches!(
        assemble(doubled),
        Err(AssembleError::Form(ReceiptError::Order(_)))
    );
}

proptest! {
    #[test]
    fn no_bytes_panic(at in any::<prop::sample::Index>(), cut in 0..40_usize, put in "[\\[\\]{}\",:0-9a-z+/=]{0,12}") {
        for text in [LogFixture::at_threshold().receipt("threshold"), ticket_text()] {
            let mut bytes = text.into_bytes();
            let at = at.index(bytes.len());
            let end = (at + cut).min(bytes.len());
            bytes.splice(at..end, put.bytes());
            if let Ok(receipt) = Receipt::parse(&bytes) {
                prop_assert_eq!(receipt.to_string().into_bytes(), bytes.clone());
            }
            if let Ok(ticket) = Ticket::parse(&bytes) {
                prop_assert_eq!(ticket.to_string().into_bytes(), bytes);
            }
        }
    }
}
