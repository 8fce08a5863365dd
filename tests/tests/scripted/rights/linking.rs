//! A person's requests cover their linked visitors, but a visitor gets nothing of the person.

use crate::cluster::{Cluster, run};
use crate::common::tenant::{POLICY, Tenant};

#[test]
fn a_link_needs_a_purpose_that_allows_it() {
    run(async |cluster| {
        let tenant = Tenant::new(cluster, "no-linking");
        let file = tenant.write("policy.toml", &POLICY.replace("linking = true", ""));
        tenant.run(&format!("policy apply {file}")).await;
        tenant.chat("guest").await;
        tenant
            .assert_refused("subject link guest anna", "LINKING_NOT_DECLARED")
            .await;
        assert_eq!(tenant.run("subject show guest").await["linked"], false);
    });
}

#[test]
fn one_erasure_fences_both() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "linked-erasure").await;
        let anna = tenant.chat("anna").await;
        let guest = tenant.chat("guest").await;
        let other = tenant.chat("other").await;
        tenant.run("subject link guest anna").await;
        tenant.run("subject link other anna").await;
        tenant.run("subject erase other").await;
        tenant.assert_texts(&other, &["ERASED"]).await;
        for which in [&anna, &guest] {
            tenant.assert_texts(which, &["help"]).await;
        }
        tenant.run("subject erase anna").await;
        for which in [&anna, &guest] {
            tenant.assert_texts(which, &["ERASED"]).await;
        }
    });
}

#[test]
fn a_withdrawal_by_the_person_binds_both() {
    run(async |cluster| a_withdrawal_binds_both(cluster, "by-person", "anna").await);
}

#[test]
fn a_withdrawal_by_the_visitor_binds_both() {
    run(async |cluster| a_withdrawal_binds_both(cluster, "by-visitor", "guest").await);
}

async fn a_withdrawal_binds_both(cluster: &Cluster, name: &'static str, who: &'static str) {
    let tenant = Tenant::with_policy(cluster, name).await;
    let chats = [
        tenant.marketing_chat("anna").await,
        tenant.marketing_chat("guest").await,
    ];
    tenant.run("subject link guest anna").await;
    tenant
        .run(&format!("consent withdraw {who} --purpose marketing"))
        .await;
    for which in &chats {
        tenant
            .assert_refused_everywhere(&format!("read {which} --purpose marketing"), "PURPOSE_ENDED")
            .await;
        tenant.assert_texts(which, &["help", "-"]).await;
    }
}

#[test]
fn a_visitor_exports_nothing_of_the_person() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "linked-export").await;
        for subject in ["anna", "guest"] {
            tenant.chat(subject).await;
            tenant
                .append(subject, "support", &format!("written-by-{subject}"))
                .await;
        }
        tenant.run("subject set anna email=anna@nord.example").await;
        tenant.run("subject link guest anna").await;
        let token = tenant.token("subject", "guest").await;
        let own = tenant.export("guest", "guest", &token).await;
        assert!(own.contains("written-by-guest") && !own.contains("anna"), "{own}");
        tenant
            .assert_refused(
                &format!("subject export anna -o linked-export-refused {token}"),
                "SUBJECT",
            )
            .await;
        for (directory, options) in [("access", ""), ("portable", "--portable")] {
            let both = tenant.export("anna", directory, options).await;
            assert!(
                both.contains("written-by-guest") && both.contains("written-by-anna"),
                "{both}"
            );
        }
    });
}

#[test]
fn a_persons_consent_outlasts_only_an_earlier_withdrawal_of_their_visitor() {
    run(async |cluster| {
        for (name, withdraws_again, offer) in [("earlier", false, "offer"), ("repeated", true, "-")] {
            let tenant = Tenant::with_policy(cluster, name).await;
            let guest = tenant.marketing_chat("guest").await;
            let withdraw = "consent withdraw guest --purpose marketing";
            tenant.run(withdraw).await;
            let anna = tenant.marketing_chat("anna").await;
            if withdraws_again {
                tenant.run(withdraw).await;
            }
            tenant.run("subject link guest anna").await;
            tenant.assert_texts(&anna, &["help", offer]).await;
            tenant.assert_texts(&guest, &["help", "-"]).await;
        }
    });
}
