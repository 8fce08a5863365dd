//! Rectification, restriction, objection and the review of automated decisions.

use eunoe_client::TailEvent;

use crate::cluster::run;
use crate::common::tenant::{Tenant, assert_ends, caught_up, next_event};

#[test]
fn a_closed_conversation_is_rectified() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "rectification").await;
        tenant.chat("anna").await;
        tenant.run("conversation close --ref anna").await;
        tenant
            .assert_refused("edit --ref anna --seq 1 --text edited", "CONVERSATION_CLOSED")
            .await;
        tenant
            .run("subject rectify --ref anna --seq 1 --text corrected")
            .await;
        tenant.assert_texts("--ref anna", &["corrected"]).await;
    });
}

#[test]
fn restricted_data_is_refused_until_lifted() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "restriction").await;
        tenant.chat("anna").await;
        tenant.chat("bert").await;
        let client = cluster.client_of(3, tenant.name).await;
        let mut tail = caught_up(&client, "anna", "support", 1).await;
        assert_eq!(tenant.run("subject restrict anna").await["restricted"], true);
        for line in [
            "read --ref anna",
            "append --ref anna --from visitor --text more",
            "subject get anna",
        ] {
            tenant.assert_refused_everywhere(line, "RESTRICTED").await;
        }
        assert_ends(&mut tail, "RESTRICTED").await;
        tenant.assert_texts("--ref bert", &["help"]).await;
        tenant.error("subject lift anna").await;
        tenant.assert_refused("read --ref anna", "RESTRICTED").await;
        assert_eq!(
            tenant.run("subject lift anna --informed").await["restricted"],
            false
        );
        tenant.assert_texts("--ref anna", &["help"]).await;
    });
}

#[test]
fn only_the_parts_of_a_restricted_second_visitor_are_withheld() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "second-visitor").await;
        tenant
            .run("conversation create --ref two --visitor anna --visitor bert")
            .await;
        let append = "append --ref two --from visitor --author";
        tenant.run(&format!("{append} anna --text first")).await;
        tenant.run(&format!("{append} bert --text second")).await;
        let client = cluster.client_of(2, tenant.name).await;
        let mut tail = caught_up(&client, "two", "support", 2).await;
        tenant.run("subject restrict bert").await;
        tenant.assert_texts("--ref two", &["first", "WITHHELD"]).await;
        assert!(matches!(next_event(&mut tail).await, Ok(TailEvent::Withheld)));
        tenant
            .assert_refused(&format!("{append} bert --text refused"), "RESTRICTED")
            .await;
        tenant.run(&format!("{append} anna --text third")).await;
        loop {
            let event = next_event(&mut tail).await.unwrap();
            if !matches!(event, TailEvent::Withheld) {
                assert!(matches!(event, TailEvent::Message(message) if message.seq == 3));
                break;
            }
        }
        tenant.run("subject lift bert --informed").await;
        tenant
            .assert_texts("--ref two", &["first", "second", "third"])
            .await;
    });
}

fn overrule(case: &str) -> String {
    format!("case close {case} --outcome refused --ground compelling")
}

#[test]
fn an_objection_to_marketing_cannot_be_overruled() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "binding").await;
        tenant.marketing_chat("anna").await;
        let objection = tenant.run("subject object anna --purpose marketing").await;
        assert_eq!(objection["state"], "OBJECTION_UPHELD");
        tenant
            .assert_refused(
                &overrule(objection["case"].as_str().unwrap()),
                "OBJECTION_BINDING",
            )
            .await;
        tenant
            .assert_refused_everywhere("read --ref anna --purpose marketing", "PURPOSE_ENDED")
            .await;
        tenant.assert_texts("--ref anna", &["help", "-"]).await;
    });
}

#[test]
fn another_objection_blocks_until_it_is_overruled() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "overruled").await;
        tenant
            .run("conversation create --ref anna --visitor anna --purpose fraud")
            .await;
        tenant.append("anna", "fraud", "claim").await;
        let objection = tenant.run("subject object anna --purpose fraud").await;
        assert_eq!(objection["state"], "OBJECTED");
        tenant
            .assert_refused_everywhere("read --ref anna --purpose fraud", "PURPOSE_ENDED")
            .await;
        tenant.run(&overrule(objection["case"].as_str().unwrap())).await;
        tenant
            .assert_texts("--ref anna --purpose fraud", &["claim"])
            .await;
    });
}

#[test]
fn only_a_named_person_closes_a_review() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "review").await;
        tenant.chat("anna").await;
        let decide = "subject decision anna --purpose fraud --outcome blocked --logic score";
        tenant.run(decide).await;
        tenant.run("subject review anna").await;
        let status = tenant.run("subject show anna").await;
        let close = format!(
            "case close {} --outcome fulfilled",
            status["review_case"].as_str().unwrap()
        );
        tenant.assert_refused(&close, "PERSON_REQUIRED").await;
        tenant.assert_refused_everywhere(decide, "REVIEW_PENDING").await;
        let reviewer = tenant.token("dpo", "eva").await;
        tenant.run(&format!("{close} {reviewer}")).await;
        tenant.run(decide).await;
    });
}

#[test]
fn a_deferred_erasure_restricts_the_person() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "deferred").await;
        tenant.chat("anna").await;
        let placed = tenant
            .run("hold place --subject anna --ground legal-claims --review 2099-01-31")
            .await;
        tenant.assert_texts("--ref anna", &["help"]).await;
        tenant.assert_refused("subject erase anna", "LEGAL_HOLD").await;
        tenant
            .assert_refused_everywhere("read --ref anna", "RESTRICTED")
            .await;
        tenant
            .run(&format!("hold release {}", placed["hold"].as_str().unwrap()))
            .await;
        assert!(tenant.lines("hold list").await.is_empty());
    });
}
