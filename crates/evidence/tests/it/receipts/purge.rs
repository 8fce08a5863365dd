//! A receipt states a purge only if every node attested it for its own files.

use eunoe_evidence::{Clause, Failed, Receipt, RequesterProof, verify};

use super::assembled;
use crate::log_fixture::{LogFixture, attest_key, clean, clean_by, policy, purged, receipt_of};

fn is_purged(fixture: &LogFixture) -> bool {
    let receipt = assembled(fixture).unwrap();
    let verdict = verify(&receipt, &policy(), RequesterProof::default()).unwrap();
    assert_eq!(verdict.require_purged().is_ok(), verdict.facts.is_purged);
    assert_eq!(
        verdict.facts.is_purged,
        receipt.to_string().contains("\"status\":\"PURGED\"")
    );
    verdict.facts.is_purged
}

#[test]
fn purged_requires_attestations_from_all_nodes() {
    let fixture = LogFixture::until_purged;
    let receipt = assembled(&fixture()).unwrap();
    let verdict = verify(&receipt, &policy(), RequesterProof::default()).unwrap();
    assert_eq!(verdict.purged, [1, 2, 3, 4].into());
    assert!(is_purged(&fixture()));
    // More keys were erased since, and all files are purged of those too.
    let later = fixture()
        .put("clean1", clean(1, 7))
        .put("purged", purged(7, "[1,2,3,4]"));
    assert!(is_purged(&later));
    // One node does not attest, attests fewer keys, or attests after the summary; the summary is missing or
    // covers fewer keys.
    for less in [
        fixture().without("clean2"),
        fixture().put("clean2", clean(2, 0)),
        fixture().without("clean2").and(clean(2, 1)),
        fixture().without("purged"),
        fixture().put("purged", purged(0, "[1,2,3,4]")),
        LogFixture::in_full(),
    ] {
        assert!(!is_purged(&less));
    }
    let destroyed = verify(
        &assembled(&LogFixture::in_full()).unwrap(),
        &policy(),
        RequesterProof::default(),
    );
    let refused = destroyed.unwrap().require_purged().unwrap_err();
    assert_eq!(
        (refused.clone(), refused.clause()),
        (Failed::NotPurged, Clause::P6)
    );
}

#[test]
fn overstated_or_forged_purge_is_rejected() {
    let fixture = LogFixture::in_full();
    let entries = fixture.entries(&fixture.signed(&["n1", "n3", "w"]));
    let overstated = receipt_of("PURGED", "full", &entries);
    let receipt = Receipt::parse(overstated.as_bytes()).unwrap();
    assert_eq!(
        verify(&receipt, &policy(), RequesterProof::default()),
        Err(Failed::Overstated("status"))
    );
    let forged = LogFixture::until_purged().put("clean2", clean_by(&attest_key(1), 2, 1));
    assert_eq!(super::failed_clause(&forged), Clause::V5);
}
