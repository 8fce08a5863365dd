//! Cases have the deadlines of GDPR Art. 12(3), and name no person after an erasure.

use serde_json::Value;

use crate::common::scenario::{Scenario, string};
use crate::rights::{start_cluster, until_gauge};

const OVERDUE: &str = "eunoe_cases_overdue";
const DAY_MS: u64 = 86_400_000;

#[tokio::test(flavor = "multi_thread")]
async fn cases_keep_their_deadlines_and_outlast_the_person() {
    let cluster = start_cluster().await;
    late_cases_and_late_extensions_stay_late(&Scenario::new(&cluster, "late")).await;
    a_deadline_is_extended_once(&Scenario::new(&cluster, "extended")).await;
    a_refusal_needs_a_ground(&Scenario::new(&cluster, "refused")).await;
    an_export_is_recorded_in_its_case(&Scenario::new(&cluster, "recorded")).await;
    after_an_erasure_the_case_closes_and_names_no_person(&Scenario::new(&cluster, "erased")).await;
}

async fn late_cases_and_late_extensions_stay_late(tenant: &Scenario<'_>) {
    tenant.run("case open carl --kind access").await;
    until_gauge(tenant.cluster, OVERDUE, 0.0).await;
    let mut ids = Vec::new();
    // The deadlines are the ends of 28 February 2025 in UTC, and of 29 February 2024 at UTC-1.
    for (received, due_ms) in [
        ("2025-01-31", 1_740_787_199_999_u64),
        ("2024-01-31 --time-zone Atlantic/Azores", 1_709_254_799_999),
    ] {
        let case = tenant
            .one(&format!("case open anna --kind access --received {received}"))
            .await;
        assert_eq!(case["due_at_ms"], due_ms, "{received}");
        assert_eq!(case["overdue"], true);
        ids.push(string(&case, "case"));
    }
    until_gauge(tenant.cluster, OVERDUE, 2.0).await;

    let before = tenant.run("case list").await;
    assert_eq!(before.len(), 3);
    assert_eq!([string(&before[1], "case"), string(&before[0], "case")], ids[..]);
    let extend = format!("case extend {} --reason complex", ids[0]);
    let extended = tenant.one(&extend).await;
    assert_eq!([&extended["extended_late"], &extended["overdue"]], [true, true]);
    let unknown_zone = tenant
        .refused("case open anna --kind access --time-zone Berlin")
        .await;
    assert_eq!(unknown_zone["field"], "time_zone");

    for id in &ids {
        let closed = tenant.one(&format!("case close {id} --outcome fulfilled")).await;
        assert_eq!(closed["overdue"], true, "a late answer stays late");
    }
    until_gauge(tenant.cluster, OVERDUE, 0.0).await;
}

async fn a_deadline_is_extended_once(tenant: &Scenario<'_>) {
    let opened = tenant.one("case open anna --kind portability").await;
    let id = string(&opened, "case");
    let extended = tenant.one(&format!("case extend {id} --reason complex")).await;
    let due = |case: &Value| case["due_at_ms"].as_u64().unwrap();
    let days = (due(&extended) - due(&opened)) / DAY_MS;
    assert!((59..=62).contains(&days), "{days} days are not two months");
    assert_eq!(extended["extension_reason"], "complex");
    assert!(extended["extended_late"].is_null());

    let again = format!("case extend {id} --reason other");
    tenant.assert_refused(&again, "ALREADY_EXTENDED").await;
    assert_eq!(tenant.run("case list").await, [extended]);
}

async fn a_refusal_needs_a_ground(tenant: &Scenario<'_>) {
    let id = string(&tenant.one("case open anna --kind erasure").await, "case");
    let close = format!("case close {id} --outcome refused");
    let error = tenant.refused(&close).await;
    assert_eq!(error["code"], "INVALID_ARGUMENT");
    assert_eq!(error["field"], "ground");
    assert_eq!(tenant.one("case list").await["state"], "OPEN");

    let closed = tenant.one(&format!("{close} --ground unfounded")).await;
    assert_eq!(closed["outcome"], "REFUSED");
    assert_eq!(closed["ground"], "unfounded");
    assert!(tenant.run("case list").await.is_empty());
}

async fn an_export_is_recorded_in_its_case(tenant: &Scenario<'_>) {
    tenant.chat("anna", "hello").await;
    let opened = tenant.one("case open anna --kind access").await;
    assert!(opened["acted_at_ms"].is_null());
    let id = string(&opened, "case");
    let export = tenant.export(&format!("anna --case {id}")).await;
    assert_eq!(string(&export.items("case")[0], "id"), id);
    assert!(tenant.one("case list").await["acted_at_ms"].is_u64());
}

async fn after_an_erasure_the_case_closes_and_names_no_person(tenant: &Scenario<'_>) {
    tenant.chat("canary-anna", "hello").await;
    let opened = tenant
        .one("case open canary-anna --kind erasure --note canary-note")
        .await;
    assert_eq!(opened["subject"], "canary-anna");
    assert_eq!(opened["note"], "canary-note");
    let id = string(&opened, "case");
    tenant
        .run(&format!("case extend {id} --reason canary-reason"))
        .await;
    tenant.run("subject erase canary-anna").await;

    tenant
        .run(&format!(
            "case close {id} --outcome fulfilled --ground canary-ground"
        ))
        .await;
    for node in tenant.cluster.nodes() {
        let case = tenant.one(&format!("case list --closed --node {node}")).await;
        assert!(!case.to_string().contains("canary"), "{case}");
        assert_eq!(case["kind"], "ERASURE");
        assert_eq!(case["outcome"], "FULFILLED");
        assert_eq!(case["received_at_ms"], opened["received_at_ms"]);
    }
}
