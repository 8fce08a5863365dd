//! An auditor finds each privileged call by its person or its object.

use eunoe_tests::wait::until_true;
use serde_json::{Value, json};

use crate::cluster::run;
use crate::common::tenant::Tenant;

/// Waits until the events that match a filter have exactly these values of a key.
async fn until_listed(tenant: &Tenant<'_>, filter: &str, key: &str, expected: Value) {
    until_true(&format!("`{filter}` lists {expected}"), async || {
        let mut events = tenant.lines(&format!("audit events {filter} --role dpo")).await;
        // A read that names a person is an event about them too.
        events.retain(|event| event["event.action"] != "ListAuditEvents");
        let found = Value::from_iter(events.iter().map(|event| event[key].clone()));
        eprintln!("{found}");
        found == expected
    })
    .await;
}

#[test]
fn a_call_about_a_person_is_found_by_each_name_whose_data_it_covers() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "events-names").await;
        for name in ["Anna", "anna", "guest"] {
            shop.chat(name).await;
        }
        shop.run("policy references case-folded").await;
        shop.run("subject link guest anna").await;
        shop.export("Anna", "events-names-anna", "").await;
        shop.run("subject find anna").await;
        let all = json!(["ExportSubject", "FindSubjects"]);
        for name in ["Anna", "anna", "ANNA"] {
            until_listed(&shop, &format!("--subject {name}"), "event.action", all.clone()).await;
        }
    });
}

#[test]
fn a_linked_visitors_events_include_the_export_of_their_person() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "events-linked").await;
        shop.chat("anna").await;
        shop.chat("guest").await;
        shop.export("anna", "events-linked-before", "").await;
        shop.run("subject link guest anna").await;
        shop.export("anna", "events-linked-after", "").await;
        let exports = |name| format!("--subject {name} --action exportsubject");
        until_listed(&shop, &exports("anna"), "eunoe.count", json!([1, 1])).await;
        until_listed(&shop, &exports("guest"), "eunoe.count", json!([1])).await;
        shop.assert_refused("audit events --action Export --role dpo", "INVALID_FIELD")
            .await;
    });
}

#[test]
fn a_deferred_erasure_is_found_by_its_id() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "events-deferred").await;
        let chat = shop.chat("anna").await;
        shop.run("hold place --subject anna --ground legal-claims --review 2099-01-01")
            .await;
        shop.assert_refused(&format!("conversation erase {chat}"), "LEGAL_HOLD")
            .await;
        let deferred = shop.run("hold deferred").await;
        let id = deferred["request"].as_str().unwrap().to_uppercase();
        until_listed(
            &shop,
            &format!("--object {id}"),
            "event.reason",
            json!(["LEGAL_HOLD"]),
        )
        .await;
    });
}

#[test]
fn a_revocation_for_all_tenants_is_found_in_its_persons_tenant() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "events-revoked").await;
        shop.chat("revoked/anna").await;
        shop.run("cluster revoke --token-subject revoked/anna --role operator")
            .await;
        until_listed(
            &shop,
            "--subject revoked/anna",
            "event.action",
            json!(["RevokeTokens"]),
        )
        .await;
    });
}

#[test]
fn a_bulk_action_is_found_by_each_of_its_people() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "events-bulk").await;
        let people = Vec::from_iter((0..70).map(|number| format!("p{number}")));
        let line = |name: &String| format!("{name},marketing,withdrawn,2020-01-01T00:00:00Z\n");
        let file = format!(
            "subject,purpose,state,time\n{}",
            String::from_iter(people.iter().map(line))
        );
        shop.run(&format!(
            "consent import {}",
            shop.write("withdrawals.csv", &file)
        ))
        .await;
        shop.run("cluster set-erasure-brake --per-hour 0").await;
        for name in &people {
            shop.run(&format!("subject erase {name} --role platform")).await;
        }
        shop.run("erasure cancel-braked --requester-role platform").await;
        for name in ["p9", "p63", "p69"] {
            for action in ["ImportConsents", "DecideBrakedErasures"] {
                until_true(&format!("{name} has the event {action}"), async || {
                    let events = shop
                        .lines(&format!("audit events --subject {name} --role dpo"))
                        .await;
                    events.iter().any(|event| event["event.action"] == action)
                })
                .await;
            }
        }
    });
}
