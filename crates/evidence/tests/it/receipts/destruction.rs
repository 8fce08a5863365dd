//! A receipt with insufficient evidence of destruction is rejected.

use eunoe_evidence::{
    ATTESTATIONS_ONLY_LINE, Clause, Failed, Grade, Policy, Receipt, RequesterProof, Verdict, verify,
};

use super::{failed_clause, verdict};
use crate::log_fixture::{
    LogFixture, ORIGIN, REQUEST, attest_key, attested, attested_by, commit, decommissioned, destroyed,
    erased, expired, expired_after, node_keys, policy_text, root_commit, switched, with_unattested,
};

/// Fixtures with one defect each, and the clause that each fails. The commands in the auditor's guide must
/// detect them too.
pub(crate) fn forgeries() -> Vec<(Clause, LogFixture)> {
    let fixture = LogFixture::at_threshold;
    let switch = switched(1, "[1,2,3]", &[1, 2, 3, 4]);
    vec![
        // Another node's signature, and a key that is registered too late.
        (
            Clause::V5,
            fixture().put("attest2", attested_by(&attest_key(1), 2, Some(1), "file")),
        ),
        (
            Clause::V5,
            fixture().without("keys2").and(node_keys(2, &attest_key(2))),
        ),
        (Clause::P1, fixture().without("switch")),
        (Clause::P1, fixture().put("erased", erased(&[1; 32], 0))),
        // The new root key equals the old one.
        (
            Clause::P2,
            fixture().put("switch", switch.replace(&root_commit(1), &root_commit(0))),
        ),
        // A holder's attestation, or the log's summary, precedes the new epoch.
        (
            Clause::P2,
            fixture()
                .without("attest2")
                .before("switch", attested(2, 1))
                .and(expired(2, 1)),
        ),
        (
            Clause::P2,
            fixture().without("summary").before("switch", destroyed(1, 0)),
        ),
        // The wait for a lease is missing, slightly too short, or precedes the new epoch.
        (Clause::P3, fixture().without("lease4")),
        (Clause::P3, fixture().put("lease4", expired_after(4, 1, 32_299))),
        (
            Clause::P3,
            fixture().without("lease4").before("switch", expired(4, 1)),
        ),
    ]
}

#[test]
fn p3_any_single_defect_rejects_the_receipt() {
    for (clause, fixture) in forgeries() {
        assert_eq!(failed_clause(&fixture), clause);
    }
}

#[test]
fn p3_key_creation_and_erasure_are_required() {
    let fixture = LogFixture::at_threshold;
    assert_eq!(failed_clause(&fixture().without("created")), Clause::P1);
    assert_eq!(failed_clause(&fixture().without("erased")), Clause::P1);
    // The key is erased in a different epoch, created after its erasure, or erased twice.
    assert_eq!(
        failed_clause(&fixture().put("erased", erased(&commit(), 1))),
        Clause::P1
    );
    let late = fixture()
        .without("created")
        .and(crate::log_fixture::created(&commit(), 0));
    assert_eq!(failed_clause(&late), Clause::P1);
    assert_eq!(failed_clause(&fixture().and(erased(&commit(), 0))), Clause::P1);
    // The next epoch started before the key was erased.
    let early = fixture()
        .without("switch")
        .before("erased", switched(1, "[1,2,3]", &[1, 2, 3, 4]));
    assert_eq!(failed_clause(&early), Clause::P1);
}

#[test]
fn p3_too_few_holders_prove_nothing() {
    let fixture = LogFixture::at_threshold;
    assert_eq!(failed_clause(&fixture().without("genesis")), Clause::P2);
    // Only one holder of three attests; the second is replaced by lease expiry or by a non-holder's
    // attestation.
    let with_lease = |name| fixture().put(name, expired(2, 1));
    assert_eq!(failed_clause(&with_lease("attest2")), Clause::P2);
    assert_eq!(
        failed_clause(&fixture().put("attest2", attested(4, 1)).and(expired(2, 1))),
        Clause::P2
    );
    // The same holder attests twice.
    assert_eq!(
        failed_clause(&fixture().put("attest2", attested(1, 1)).and(expired(2, 1))),
        Clause::P2
    );
    // An attestation for an older epoch.
    assert_eq!(
        failed_clause(&fixture().put("attest2", attested(2, 0)).and(expired(2, 1))),
        Clause::P2
    );
}

#[test]
fn p3_older_roots_need_a_summary_after_the_switch() {
    let fixture = LogFixture::at_threshold;
    assert_eq!(failed_clause(&fixture().without("summary")), Clause::P2);
    assert_eq!(
        failed_clause(&fixture().put("summary", destroyed(0, 0))),
        Clause::P2
    );
    // A summary does not replace the holders' attestations.
    let alone = fixture().without("attest1").without("attest2");
    assert_eq!(failed_clause(&alone), Clause::P2);
}

#[test]
fn p3_forged_attestation_rejects_the_receipt() {
    let fixture = LogFixture::at_threshold;
    // Rejected even though enough other holders attest.
    let forged = attested_by(&attest_key(1), 2, Some(1), "file");
    assert_eq!(
        failed_clause(&LogFixture::in_full().put("attest2", forged)),
        Clause::V5
    );
    // A stronger vault class than was signed, an unknown key, and a replaced key.
    let better = attested(2, 1).replace("\"vault\":\"file\"", "\"vault\":\"hsm\"");
    assert_eq!(failed_clause(&fixture().put("attest2", better)), Clause::V5);
    assert_eq!(failed_clause(&fixture().without("keys2")), Clause::V5);
    let replaced = fixture().before("attest2", node_keys(2, &attest_key(3)));
    assert_eq!(failed_clause(&replaced), Clause::V5);
    // A retirement with a signature that was made for a single epoch.
    let boot = attested(2, 1)
        .replacen("\"epoch\":1,", "", 1)
        .replace("holder-attest", "holder-retired");
    assert_eq!(failed_clause(&fixture().put("attest2", boot)), Clause::V5);
}

#[test]
fn p3_each_memory_is_accounted_for() {
    let fixture = LogFixture::at_threshold;
    assert_eq!(failed_clause(&fixture().without("lease3")), Clause::P3);
    // Lease expiry for an older epoch, for a different node, and without a wait.
    assert_eq!(failed_clause(&fixture().put("lease4", expired(4, 0))), Clause::P3);
    let other_node = expired(5, 1);
    assert_eq!(failed_clause(&fixture().put("lease4", other_node)), Clause::P3);
    let too_early = expired_after(4, 1, 0);
    assert_eq!(failed_clause(&fixture().put("lease4", too_early)), Clause::P3);
    // The node's attestation can replace lease expiry.
    assert!(verdict(&fixture().put("lease4", attested(4, 1)), "threshold").is_ok());
}

#[test]
fn p3_retired_holder_need_not_attest_again() {
    let retired = attested_by(&attest_key(2), 2, None, "file");
    let fixture = LogFixture::at_threshold()
        .without("attest2")
        .before("erased", retired);
    assert_eq!(verdict(&fixture, "threshold").unwrap().attested, [1, 2].into());
}

/// An operator's evidence for a node that did not attest is not equivalent to an attestation.
#[test]
fn operator_evidence_is_reported_separately() {
    let fixture = LogFixture::at_threshold;
    // Evidence for a required holder, and for a node that had the root key in memory.
    for (node, gone) in [
        (2, fixture().put("attest2", decommissioned(2))),
        (4, fixture().put("lease4", decommissioned(4))),
    ] {
        assert_eq!(verdict(&gone, "threshold"), Err(Failed::Overstated("grade")));
        let verdict = verdict(&gone, "evidence").unwrap();
        assert_eq!(verdict.facts.grade, Grade::Evidence);
        let evidence = &verdict.decommissioned[&node];
        assert_eq!(
            (&*evidence.recorded_by, &*evidence.kind, evidence.sha256),
            ("acme operations", "vault-reset", [0xe5; 32])
        );
        assert!(!verdict.attested.contains(&node));
        assert_eq!(verify_attestations_only(&gone).unwrap_err().clause(), Clause::P5);
    }
    // If the other attestations suffice, nothing relies on the evidence. A node that attested earlier is not
    // listed.
    let redundant = fixture().and(decommissioned(3));
    assert_eq!(
        verdict(&redundant, "threshold").unwrap().facts.grade,
        Grade::Threshold
    );
    assert!(verify_attestations_only(&redundant).is_ok());
    let already_attested = LogFixture::in_full().and(decommissioned(3));
    assert!(
        verdict(&already_attested, "full")
            .unwrap()
            .decommissioned
            .is_empty()
    );
}

/// The holder was replaced long before the erasure and never attested, so no list for the key's last epoch
/// includes it.
#[test]
fn evidence_for_a_holder_of_an_older_root_is_reported_separately() {
    let fixture = |evidence| {
        let summary = with_unattested(&destroyed(1, 1), 1, evidence);
        let fixture = LogFixture::in_full().put("summary", summary);
        fixture.before("genesis", decommissioned(5))
    };
    // The other nodes' attestations are sufficient.
    let redundant = verdict(&fixture(0), "threshold").unwrap();
    assert!(redundant.decommissioned.contains_key(&5));
    assert!(verify_attestations_only(&fixture(0)).is_ok());
    // The other nodes' attestations are insufficient.
    assert_eq!(verdict(&fixture(1), "full"), Err(Failed::Overstated("grade")));
    assert!(verdict(&fixture(1), "evidence").is_ok());
    assert_eq!(
        verify_attestations_only(&fixture(1)).unwrap_err().clause(),
        Clause::P5
    );
    assert_eq!(failed_clause(&fixture(1).without("before genesis")), Clause::P2);
    // The node may have attested for the last root key.
    let already_attested = fixture(1).put("before genesis", decommissioned(3));
    assert!(verify_attestations_only(&already_attested).is_err_and(|failed| failed.clause() == Clause::P5));
}

/// Verifies with a policy that accepts only attestations, not an operator's evidence.
fn verify_attestations_only(fixture: &LogFixture) -> Result<Verdict, Failed> {
    let strict = format!("{ATTESTATIONS_ONLY_LINE}\n{}", policy_text());
    let strict = Policy::parse(strict.as_bytes()).unwrap();
    let entries = fixture.entries(&fixture.signed(&["n1", "n3", "w"]));
    let receipt = Receipt::assemble(ORIGIN, *strict.sha256(), REQUEST, entries).unwrap();
    verify(&receipt, &strict, RequesterProof::default())
}
