//! A DPO can end every state that blocks a person, and no other call ends one.

use crate::cluster::{Cluster, run};
use crate::common::scenario::string;
use crate::common::tenant::Tenant;

/// Creates a conversation named after its visitor, with the message "score" for the purpose fraud.
async fn scored_chat(tenant: &Tenant<'_>, name: &str) {
    tenant
        .run(&format!(
            "conversation create --ref {name} --visitor {name} --purpose fraud --purpose support"
        ))
        .await;
    tenant.append(name, "fraud", "score").await;
}

/// A tenant with the person anna and the visitor anon, who are not linked yet.
async fn with_visitor<'a>(cluster: &'a Cluster, name: &'static str) -> Tenant<'a> {
    let tenant = Tenant::with_policy(cluster, name).await;
    scored_chat(&tenant, "anna").await;
    scored_chat(&tenant, "anon").await;
    tenant
}

/// Objects to the purpose fraud, and returns the start of the command that closes the case.
async fn object(tenant: &Tenant<'_>, name: &str) -> String {
    let objection = tenant
        .run(&format!("subject object {name} --purpose fraud"))
        .await;
    format!("case close {} --outcome", string(&objection, "case"))
}

/// Requests a review, and returns the command that closes its case.
async fn review(tenant: &Tenant<'_>, name: &str) -> String {
    let case = string(&tenant.run(&format!("subject review {name}")).await, "case");
    format!(
        "case close {case} --outcome fulfilled {}",
        tenant.token("dpo", "dora").await
    )
}

const READ_ANNA: &str = "read --ref anna --purpose fraud";
const DECIDE: &str = "subject decision anna --purpose fraud --outcome accepted --logic score";

#[test]
fn closing_an_erased_visitors_cases_frees_the_person() {
    run(async |cluster| {
        let tenant = with_visitor(cluster, "erased-objector").await;
        tenant.run("subject link anon anna").await;
        let close = object(&tenant, "anon").await;
        let close_review = review(&tenant, "anon").await;
        tenant.run("subject erase anon").await;
        tenant.assert_refused(READ_ANNA, "PURPOSE_ENDED").await;
        tenant.run(&format!("{close} withdrawn")).await;
        tenant
            .assert_texts("--ref anna --purpose fraud", &["score"])
            .await;
        tenant.assert_refused(DECIDE, "REVIEW_PENDING").await;
        tenant.run(&close_review).await;
        tenant.run(DECIDE).await;
    });
}

#[test]
fn each_of_two_linked_objections_binds_both_references() {
    run(async |cluster| {
        let tenant = with_visitor(cluster, "two-objections").await;
        let first = object(&tenant, "anna").await;
        let second = object(&tenant, "anon").await;
        tenant.run("subject link anon anna").await;
        tenant.run(&format!("{first} refused --ground compelling")).await;
        tenant.assert_refused(READ_ANNA, "PURPOSE_ENDED").await;
        tenant.run(&format!("{second} fulfilled")).await;
        tenant
            .assert_texts("--ref anna --purpose support", &["REDACTED"])
            .await;
    });
}

#[test]
fn an_erased_visitors_cases_outlast_those_of_the_person() {
    run(async |cluster| {
        let tenant = with_visitor(cluster, "outlasting").await;
        let close_own = object(&tenant, "anna").await;
        let close_visitors = object(&tenant, "anon").await;
        let close_own_review = review(&tenant, "anna").await;
        let close_visitors_review = review(&tenant, "anon").await;
        tenant.run("subject link anon anna").await;
        tenant.run("subject erase anon").await;
        tenant.run(&format!("{close_own} withdrawn")).await;
        tenant.assert_refused(READ_ANNA, "PURPOSE_ENDED").await;
        tenant.run(&format!("{close_visitors} withdrawn")).await;
        tenant.run(&close_own_review).await;
        tenant.assert_refused(DECIDE, "REVIEW_PENDING").await;
        tenant.run(&close_visitors_review).await;
        tenant.run(DECIDE).await;
    });
}

/// Starts an erasure that stays FENCED, and returns the command that cancels it.
async fn fence(tenant: &Tenant<'_>, name: &str) -> String {
    let erasure = tenant.run(&format!("subject erase {name} --hold 86400")).await;
    format!("erasure cancel {}", string(&erasure, "request"))
}

#[test]
fn a_reinstated_person_gets_the_outcome_of_their_cases() {
    run(async |cluster| {
        let tenant = with_visitor(cluster, "reinstated").await;
        let close = object(&tenant, "anna").await;
        let close_review = review(&tenant, "anna").await;
        let cancel = fence(&tenant, "anna").await;
        for line in [format!("{close} withdrawn"), close_review, cancel] {
            tenant.run(&line).await;
        }
        tenant
            .assert_texts("--ref anna --purpose fraud", &["score"])
            .await;
        tenant.run(DECIDE).await;
    });
}

#[test]
fn a_reinstated_visitor_gets_the_decisions_that_they_missed() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "missed").await;
        tenant.chat("anna").await;
        tenant.run("subject complete anna --purpose claims").await;
        tenant.marketing_chat("anon").await;
        for line in ["subject link anon anna", "subject restrict anna"] {
            tenant.run(line).await;
        }
        let cancel = fence(&tenant, "anon").await;
        for line in [
            "subject lift anna --informed",
            "consent withdraw anna --purpose marketing",
            "subject complete anna --purpose fraud",
        ] {
            tenant.run(line).await;
        }
        tenant.consent("anna").await;
        tenant.run(&cancel).await;

        tenant.append("anon", "marketing", "again").await;
        tenant
            .assert_texts("--ref anon --purpose marketing", &["help", "-", "again"])
            .await;
        tenant
            .assert_refused(
                "conversation create --visitor anon --purpose fraud",
                "PURPOSE_ENDED",
            )
            .await;
        // This one was completed before the link.
        tenant
            .run("conversation create --visitor anon --purpose claims")
            .await;
    });
}

#[test]
fn only_a_dpo_resumes_a_purpose_after_an_objection() {
    run(async |cluster| {
        let tenant = with_visitor(cluster, "resumed").await;
        let resume = |name: &str, role: &str| {
            format!("subject complete {name} --purpose fraud --resume --role {role}")
        };
        tenant.run("subject complete anon --purpose fraud").await;
        let close = object(&tenant, "anna").await;
        tenant.run("subject link anon anna").await;
        for name in ["anon", "anna"] {
            tenant.assert_refused(&resume(name, "dpo"), "NOT_COMPLETED").await;
        }
        tenant.run(&format!("{close} fulfilled")).await;
        assert_eq!(
            tenant.run("subject complete anon --purpose fraud").await["state"],
            "OBJECTION_UPHELD"
        );
        for (name, role) in [("anon", "dpo"), ("anna", "platform")] {
            tenant.assert_refused(&resume(name, role), "NOT_COMPLETED").await;
        }
        tenant.assert_refused(READ_ANNA, "PURPOSE_ENDED").await;

        tenant.run(&resume("anna", "dpo")).await;
        for name in ["anna", "anon"] {
            tenant.append(name, "fraud", "new").await;
            tenant
                .assert_texts(&format!("--ref {name} --purpose fraud"), &["REDACTED", "new"])
                .await;
        }
    });
}
