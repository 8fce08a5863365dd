//! A receipt with insufficient evidence of destruction is rejected.

use eunoe_evidence::{Clause, Failed, Grade, Kept, OWN_WORDS_LINE, Policy, Receipt, Verdict, verify};

use super::{refused, verdict};
use crate::log_fixture::{
    ORIGIN, REQUEST, Story, attest_key, attested, attested_by, commit, decommissioned, destroyed, erased,
    expired, expired_after, node_keys, policy_text, root_commit, switched, unsaid,
};

/// Fixtures with one defect each, and the clause that each fails. The commands in the auditor's guide must
/// detect them too.
pub(crate) fn forgeries() -> Vec<(Clause, Story)> {
    let story = Story::at_threshold;
    let switch = switched(1, "[1,2,3]", &[1, 2, 3, 4]);
    vec![
        // Another node's signature, and a key that is registered too late.
        (
            Clause::V5,
            story().put("attest2", attested_by(&attest_key(1), 2, Some(1), "file")),
        ),
        (
            Clause::V5,
            story().without("keys2").and(node_keys(2, &attest_key(2))),
        ),
        (Clause::P1, story().without("switch")),
        (Clause::P1, story().put("erased", erased(&[1; 32], 0))),
        // The new root key equals the old one.
        (
            Clause::P2,
            story().put("switch", switch.replace(&root_commit(1), &root_commit(0))),
        ),
        // A holder's attestation, or the log's summary, precedes the new epoch.
        (
            Clause::P2,
            story()
                .without("attest2")
                .before("switch", attested(2, 1))
                .and(expired(2, 1)),
        ),
        (
            Clause::P2,
            story().without("summary").before("switch", destroyed(1, 0)),
        ),
        // The wait for a lease is missing, slightly too short, or precedes the new epoch.
        (Clause::P3, story().without("lease4")),
        (Clause::P3, story().put("lease4", expired_after(4, 1, 32_299))),
        (
            Clause::P3,
            story().without("lease4").before("switch", expired(4, 1)),
        ),
    ]
}

#[test]
fn p3_one_thing_that_is_wrong_refuses_the_receipt() {
    for (clause, story) in forgeries() {
        assert_eq!(refused(&story), clause);
    }
}

#[test]
fn p3_without_the_key_s_life_nothing_is_proved() {
    let story = Story::at_threshold;
    assert_eq!(refused(&story().without("created")), Clause::P1);
    assert_eq!(refused(&story().without("erased")), Clause::P1);
    // The key is erased in a different epoch, created after its erasure, or erased twice.
    assert_eq!(refused(&story().put("erased", erased(&commit(), 1))), Clause::P1);
    let late = story()
        .without("created")
        .and(crate::log_fixture::created(&commit(), 0));
    assert_eq!(refused(&late), Clause::P1);
    assert_eq!(refused(&story().and(erased(&commit(), 0))), Clause::P1);
    // The next epoch started before the key was erased.
    let early = story()
        .without("switch")
        .before("erased", switched(1, "[1,2,3]", &[1, 2, 3, 4]));
    assert_eq!(refused(&early), Clause::P1);
}

#[test]
fn p3_too_few_holders_prove_nothing() {
    let story = Story::at_threshold;
    assert_eq!(refused(&story().without("genesis")), Clause::P2);
    // Only one holder of three attests; the second is replaced by lease expiry or by a non-holder's
    // attestation.
    let with_lease = |name| story().put(name, expired(2, 1));
    assert_eq!(refused(&with_lease("attest2")), Clause::P2);
    assert_eq!(
        refused(&story().put("attest2", attested(4, 1)).and(expired(2, 1))),
        Clause::P2
    );
    // The same holder attests twice.
    assert_eq!(
        refused(&story().put("attest2", attested(1, 1)).and(expired(2, 1))),
        Clause::P2
    );
    // An attestation for an older epoch.
    assert_eq!(
        refused(&story().put("attest2", attested(2, 0)).and(expired(2, 1))),
        Clause::P2
    );
}

#[test]
fn p3_older_roots_need_a_summary_after_the_switch() {
    let story = Story::at_threshold;
    assert_eq!(refused(&story().without("summary")), Clause::P2);
    assert_eq!(refused(&story().put("summary", destroyed(0, 0))), Clause::P2);
    // A summary does not replace the holders' attestations.
    let alone = story().without("attest1").without("attest2");
    assert_eq!(refused(&alone), Clause::P2);
}

#[test]
fn p3_a_forged_word_refuses_the_receipt() {
    let story = Story::at_threshold;
    // Rejected even though enough other holders attest.
    let forged = attested_by(&attest_key(1), 2, Some(1), "file");
    assert_eq!(refused(&Story::in_full().put("attest2", forged)), Clause::V5);
    // A stronger vault class than was signed, an unknown key, and a replaced key.
    let better = attested(2, 1).replace("\"vault\":\"file\"", "\"vault\":\"hsm\"");
    assert_eq!(refused(&story().put("attest2", better)), Clause::V5);
    assert_eq!(refused(&story().without("keys2")), Clause::V5);
    let replaced = story().before("attest2", node_keys(2, &attest_key(3)));
    assert_eq!(refused(&replaced), Clause::V5);
    // A retirement with a signature that was made for a single epoch.
    let boot = attested(2, 1)
        .replacen("\"epoch\":1,", "", 1)
        .replace("holder-attest", "holder-retired");
    assert_eq!(refused(&story().put("attest2", boot)), Clause::V5);
}

#[test]
fn p3_each_memory_is_accounted_for() {
    let story = Story::at_threshold;
    assert_eq!(refused(&story().without("lease3")), Clause::P3);
    // Lease expiry for an older epoch, for a different node, and without a wait.
    assert_eq!(refused(&story().put("lease4", expired(4, 0))), Clause::P3);
    let other_node = expired(5, 1);
    assert_eq!(refused(&story().put("lease4", other_node)), Clause::P3);
    let too_early = expired_after(4, 1, 0);
    assert_eq!(refused(&story().put("lease4", too_early)), Clause::P3);
    // The node's attestation can replace lease expiry.
    assert!(verdict(&story().put("lease4", attested(4, 1)), "threshold").is_ok());
}

#[test]
fn p3_who_ceased_for_good_need_not_say_it_again() {
    let retired = attested_by(&attest_key(2), 2, None, "file");
    let story = Story::at_threshold().without("attest2").before("erased", retired);
    assert_eq!(verdict(&story, "threshold").unwrap().attested, [1, 2].into());
}

/// An operator's evidence for a node that did not attest is not equivalent to an attestation.
#[test]
fn what_an_operator_recorded_is_set_apart() {
    let story = Story::at_threshold;
    // Evidence for a required holder, and for a node that had the root key in memory.
    for (node, gone) in [
        (2, story().put("attest2", decommissioned(2))),
        (4, story().put("lease4", decommissioned(4))),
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
        assert_eq!(by_own_words(&gone).unwrap_err().clause(), Clause::P5);
    }
    // If the other attestations suffice, nothing relies on the evidence. A node that attested earlier is not
    // listed.
    let spare = story().and(decommissioned(3));
    assert_eq!(
        verdict(&spare, "threshold").unwrap().facts.grade,
        Grade::Threshold
    );
    assert!(by_own_words(&spare).is_ok());
    let spoke = Story::in_full().and(decommissioned(3));
    assert!(verdict(&spoke, "full").unwrap().decommissioned.is_empty());
}

/// The holder was replaced long before the erasure and never attested, so no list for the key's last epoch
/// includes it.
#[test]
fn evidence_for_a_holder_of_an_older_root_is_set_apart_too() {
    let story = |evidence| {
        let summary = unsaid(&destroyed(1, 1), 1, evidence);
        let story = Story::in_full().put("summary", summary);
        story.before("genesis", decommissioned(5))
    };
    // The other nodes' attestations are sufficient.
    let spare = verdict(&story(0), "threshold").unwrap();
    assert!(spare.decommissioned.contains_key(&5));
    assert!(by_own_words(&story(0)).is_ok());
    // The other nodes' attestations are insufficient.
    assert_eq!(verdict(&story(1), "full"), Err(Failed::Overstated("grade")));
    assert!(verdict(&story(1), "evidence").is_ok());
    assert_eq!(by_own_words(&story(1)).unwrap_err().clause(), Clause::P5);
    assert_eq!(refused(&story(1).without("before genesis")), Clause::P2);
    // The node may have attested for the last root key.
    let spoke = story(1).put("before genesis", decommissioned(3));
    assert!(by_own_words(&spoke).is_err_and(|failed| failed.clause() == Clause::P5));
}

/// Verifies with a policy that accepts only attestations, not an operator's evidence.
fn by_own_words(story: &Story) -> Result<Verdict, Failed> {
    let strict = format!("{OWN_WORDS_LINE}\n{}", policy_text());
    let strict = Policy::parse(strict.as_bytes()).unwrap();
    let entries = story.entries(&story.signed(&["n1", "n3", "w"]));
    let receipt = Receipt::assemble(ORIGIN, *strict.sha256(), REQUEST, entries).unwrap();
    verify(&receipt, &strict, Kept::default())
}
