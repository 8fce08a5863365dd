//! A valid receipt states no more than its entries support.

use eunoe_evidence::{
    ASSUMPTIONS, Failed, Grade, Kind, Object, Receipt, RequesterProof, VaultClass, attested_message, verify,
};

use super::{assembled, verdict};
use crate::log_fixture::{
    LogFixture, REQUEST, attest_key, attested, attested_by, base64, commit, decommissioned, destroyed,
    expired, policy,
};

#[test]
fn receipt_facts_match_its_entries() {
    let verdict = verdict(&LogFixture::at_threshold(), "threshold").unwrap();
    assert_eq!(verdict.facts.grade, Grade::Threshold);
    assert_eq!((verdict.facts.epoch, verdict.facts.kind), (0, Kind::Subject));
    assert_eq!((verdict.facts.commit, verdict.facts.request), (commit(), REQUEST));
    assert_eq!(verdict.facts.strength, VaultClass::File);
    assert_eq!(verdict.attested, [1, 2].into());
    assert_eq!(verdict.by_lease, [3, 4].into());
    assert_eq!(verdict.silent, [3].into());
    assert!(!verdict.is_opened);
    assert_eq!(verdict.assumptions, ASSUMPTIONS);
    assert_eq!(verdict.agreement.cosigners.len(), 3);
    let receipt = assembled(&LogFixture::at_threshold()).unwrap();
    assert_eq!(
        receipt.to_string(),
        LogFixture::at_threshold().receipt("threshold")
    );
}

#[test]
fn full_grade_requires_attestations_from_all_nodes() {
    let full = verdict(&LogFixture::in_full(), "full").unwrap();
    assert_eq!(full.facts.grade, Grade::Full);
    assert!(full.silent.is_empty() && full.by_lease.is_empty());
    assert_eq!(
        assembled(&LogFixture::in_full()).unwrap().to_string(),
        LogFixture::in_full().receipt("full")
    );
    // Lease expiry, evidence or a weaker summary does not give the full grade.
    let retired = attested_by(&attest_key(3), 3, None, "hsm");
    let with_retirement = LogFixture::in_full().put("attest3", retired);
    assert_eq!(assembled(&with_retirement).unwrap().facts().grade, Grade::Full);
    for less in [
        LogFixture::in_full().put("attest4", expired(4, 1)),
        // The other holders suffice, and lease expiry covers the root key in node 3's memory.
        LogFixture::in_full()
            .put("attest3", decommissioned(3))
            .before("summary", expired(3, 1)),
        LogFixture::in_full().put("summary", destroyed(1, 0)),
    ] {
        assert_eq!(assembled(&less).unwrap().facts().grade, Grade::Threshold);
        assert_eq!(verdict(&less, "full"), Err(Failed::Overstated("grade")));
    }
}

#[test]
fn strength_is_the_weakest_vault_class() {
    for (first, second, weakest) in [
        ("hsm", "tpm", VaultClass::Tpm),
        ("hsm", "test", VaultClass::Test),
        ("delegated", "hsm", VaultClass::Delegated),
    ] {
        let fixture = LogFixture::at_threshold()
            .put("attest1", attested_by(&attest_key(1), 1, Some(1), first))
            .put("attest2", attested_by(&attest_key(2), 2, Some(1), second));
        assert_eq!(assembled(&fixture).unwrap().facts().strength, weakest);
    }
}

/// A day of a tenant's messages has no name and no fence, whereas a conversation and a tenant have both.
#[test]
fn every_kind_of_key_has_receipts() {
    for (tag, kind) in (1..).zip([Kind::Subject, Kind::Conv, Kind::Bucket, Kind::Tenant]) {
        let entries = LogFixture::at_threshold().0.into_iter().map(|(name, leaf)| {
            let leaf = leaf.replace("\"kind\":1", &format!("\"kind\":{tag}"));
            (name, leaf)
        });
        let fixture = LogFixture(entries.collect());
        let without_fence = fixture.clone().without("fenced");
        for fixture in [fixture, without_fence] {
            let receipt = assembled(&fixture).unwrap();
            assert_eq!(receipt.facts().kind, kind);
            let read = Receipt::parse(receipt.to_string().as_bytes()).unwrap();
            assert_eq!(
                verify(&read, &policy(), RequesterProof::default())
                    .unwrap()
                    .facts
                    .kind,
                kind
            );
        }
    }
}

#[test]
fn attested_message_is_the_entry_without_its_signature() {
    let leaf = attested(1, 1);
    let message = attested_message(
        &crate::log_fixture::REALM,
        &Object::parse(leaf.as_bytes()).unwrap(),
    )
    .unwrap();
    assert!(message.starts_with(b"eunoe/holder-attest/v1\0\x07"));
    assert!(!String::from_utf8(message).unwrap().contains("sig"));
    let other = destroyed(1, 1);
    assert_eq!(
        attested_message(
            &crate::log_fixture::REALM,
            &Object::parse(other.as_bytes()).unwrap()
        ),
        None
    );
}

#[test]
fn p2_stated_facts_are_checked_against_the_entries() {
    let good = LogFixture::at_threshold().receipt("threshold");
    for (field, from, to) in [
        ("grade", "\"grade\":\"threshold\"", "\"grade\":\"full\""),
        ("strength", "\"strength\":\"file\"", "\"strength\":\"hsm\""),
        ("kind", "SUBJECT", "TENANT"),
        ("epoch", "\"epoch\":0,\"format\"", "\"epoch\":1,\"format\""),
        ("commit", &base64(&commit())[..], &base64(&[0; 32])[..]),
    ] {
        let bad = good.replacen(from, to, 1);
        let bad = if field == "epoch" {
            bad.replacen("\"next_epoch\":1", "\"next_epoch\":2", 1)
        } else {
            bad
        };
        let receipt = Receipt::parse(bad.as_bytes()).unwrap();
        assert_eq!(
            verify(&receipt, &policy(), RequesterProof::default()),
            Err(Failed::Overstated(field))
        );
    }
}
