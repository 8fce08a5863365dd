//! A legal hold keeps data from erasure, change and expiry until it is released.

use eunoe_tests::cluster::{Cluster, Setup, instrumented};
use eunoe_tests::wait::{until, until_true};

use crate::common::scenario::{Scenario, in_seconds, string};
use crate::common::tenant::until_upgraded;
use crate::faults::partition::leader;
use crate::rights::{start_cluster, until_gauge};

const HELD: &str = "LEGAL_HOLD";
const REVIEW_DUE: &str = "eunoe_holds_review_due";
const MONTH_S: u64 = 30 * 86_400;
const RACES: u32 = 6;

#[tokio::test(flavor = "multi_thread")]
async fn a_hold_defers_erasures_and_refuses_changes_until_it_is_released() {
    let cluster = start_cluster().await;
    let tenant = |name| Scenario::new(&cluster, name);
    a_due_review_is_counted_and_ends_no_hold(&tenant("review")).await;
    edits_and_redactions_are_refused(&tenant("changes")).await;
    the_erasure_of_the_tenant_is_refused(&tenant("whole")).await;
    the_erasure_of_a_conversation_waits_for_the_last_hold(&tenant("conversation")).await;
    of_a_racing_hold_and_erasure_exactly_one_wins(&tenant("race")).await;
    // This one is last, because it kills a node.
    a_release_completes_an_erasure_after_a_leader_change(&tenant("failover")).await;
}

fn place_command(target: &str, review_in_s: u64) -> String {
    format!(
        "hold place {target} --ground legal-claims --review {}",
        in_seconds(review_in_s)
    )
}

/// Places a hold and returns its id.
async fn place(tenant: &Scenario<'_>, target: &str) -> String {
    string(&tenant.one(&place_command(target, MONTH_S)).await, "hold")
}

async fn release(tenant: &Scenario<'_>, hold: &str) {
    tenant.run(&format!("hold release {hold}")).await;
}

/// Returns the kinds of the tenant's erasures that are not deferred, newest first.
async fn erasures(tenant: &Scenario<'_>) -> Vec<String> {
    let listed = tenant.run("erasure list").await;
    let started = listed.iter().filter(|erasure| erasure["deferred"] != true);
    started.map(|erasure| string(erasure, "kind")).collect()
}

async fn a_due_review_is_counted_and_ends_no_hold(tenant: &Scenario<'_>) {
    let id = tenant.chat("anna", "evidence").await;
    tenant.chat("bert", "evidence").await;
    place(tenant, "--subject bert").await;
    until_gauge(tenant.cluster, REVIEW_DUE, 0.0).await;
    let hold = string(&tenant.one(&place_command("--subject anna", 2)).await, "hold");
    until_gauge(tenant.cluster, REVIEW_DUE, 1.0).await;

    let listed = tenant.run("hold list").await;
    let due = listed
        .iter()
        .map(|hold| (string(hold, "subject"), hold["review_due"] == true));
    assert_eq!(
        Vec::from_iter(due),
        [("anna".to_owned(), true), ("bert".to_owned(), false)]
    );
    tenant
        .assert_refused(&format!("redact --id {id} --seq 1 --reason other"), HELD)
        .await;
    release(tenant, &hold).await;
    until_gauge(tenant.cluster, REVIEW_DUE, 0.0).await;
}

async fn edits_and_redactions_are_refused(tenant: &Scenario<'_>) {
    let earlier = tenant.chat("anna", "original").await;
    let neighbour = tenant.chat("bert", "original").await;
    let hold = place(tenant, "--subject anna").await;
    let later = tenant.chat("anna", "original").await;
    let edit = |id: &str| format!("edit --id {id} --seq 1 --text changed");
    for id in [&earlier, &later] {
        tenant.assert_refused(&edit(id), HELD).await;
        tenant
            .assert_refused(&format!("redact --id {id} --seq 1 --reason other"), HELD)
            .await;
        tenant
            .assert_refused(&format!("subject rectify --id {id} --seq 1 --text changed"), HELD)
            .await;
        tenant.assert_reads(id, &["original"]).await;
    }
    tenant.run(&edit(&neighbour)).await;

    release(tenant, &hold).await;
    tenant.run(&edit(&earlier)).await;
    tenant.assert_reads(&earlier, &["changed"]).await;
}

async fn the_erasure_of_the_tenant_is_refused(tenant: &Scenario<'_>) {
    let id = tenant.chat("anna", "evidence").await;
    let hold = place(tenant, &format!("--conversation {id}")).await;
    tenant
        .assert_refused("tenant erase --request-id leaving", HELD)
        .await;
    tenant.assert_reads(&id, &["evidence"]).await;
    release(tenant, &hold).await;
    assert!(erasures(tenant).await.is_empty());
    tenant.run("tenant erase --request-id leaving").await;
    assert_eq!(erasures(tenant).await, ["TENANT"]);
}

async fn the_erasure_of_a_conversation_waits_for_the_last_hold(tenant: &Scenario<'_>) {
    let id = tenant.chat("anna", "evidence").await;
    let other = tenant.chat("anna", "kept").await;
    let first = place(tenant, &format!("--conversation {id}")).await;
    let second = place(tenant, "--subject anna").await;
    let erase = format!("conversation erase --id {id} --request-id once");
    tenant.assert_refused(&erase, HELD).await;
    release(tenant, &first).await;
    tenant.assert_refused(&erase, HELD).await;
    tenant.assert_reads(&id, &["evidence"]).await;

    release(tenant, &second).await;
    tenant.until_reads(&id, &["ERASED"]).await;
    assert_eq!(erasures(tenant).await, ["CONVERSATION"]);
    tenant.assert_reads(&other, &["kept"]).await;
}

async fn of_a_racing_hold_and_erasure_exactly_one_wins(tenant: &Scenario<'_>) {
    let nodes = tenant.cluster.nodes();
    let pairs = nodes.iter().cycle().zip(nodes.iter().cycle().skip(1));
    for (round, (holder, eraser)) in (0..RACES).zip(pairs) {
        let person = format!("person-{round}");
        let id = tenant.chat(&person, "canary-contested").await;
        let hold = place_command(&format!("--subject {person} --node {holder}"), MONTH_S);
        let erase = format!("subject erase {person} --node {eraser}");
        match tokio::join!(tenant.attempt(&hold), tenant.attempt(&erase)) {
            (Ok(_), Err(error)) => {
                assert_eq!(error["reason"], HELD, "{error}");
                tenant
                    .export(&person)
                    .await
                    .assert_texts(&["canary-contested"], &[]);
            }
            (Err(error), Ok(_)) => {
                assert_eq!(error["reason"], "ERASED", "{error}");
                tenant.assert_reads(&id, &["ERASED"]).await;
            }
            both => panic!("not exactly one call succeeded: {both:?}"),
        }
    }
    // A race may always end the same way, so also let the erasure come first.
    tenant.chat("early", "gone").await;
    tenant.run("subject erase early").await;
    tenant
        .assert_refused(&place_command("--subject early", MONTH_S), "ERASED")
        .await;
}

async fn a_release_completes_an_erasure_after_a_leader_change(tenant: &Scenario<'_>) {
    tenant.apply_policy().await;
    let held = tenant.chat("anna", "canary-held").await;
    tenant.chat("anna", "canary-unheld").await;
    let neighbour = tenant.chat("bert", "kept").await;
    tenant.run("subject set anna email=canary@mail.example").await;
    tenant
        .run("subject set anna --purpose security ip=203.0.113.7")
        .await;
    let hold = place(tenant, &format!("--conversation {held}")).await;

    tenant.assert_refused("subject erase anna", HELD).await;
    assert_eq!(tenant.one("subject show anna").await["erasure_deferred"], true);
    tenant.assert_reads(&held, &["RESTRICTED"]).await;
    assert_eq!(erasures(tenant).await, ["CONVERSATION"]);
    let export = tenant.export("anna").await;
    // Only the attribute by which a lookup finds her is kept.
    export.assert_texts(
        &["canary-held", "canary@mail.example"],
        &["canary-unheld", "203.0.113"],
    );

    let cluster = tenant.cluster;
    let old = until("the control group has a leader", async || {
        leader(cluster, 1).await
    })
    .await;
    cluster.kill(old).await;
    for node in cluster.alive() {
        until_true("the control group has a new leader", async || {
            leader(cluster, node).await.is_some_and(|new| new != old)
        })
        .await;
    }
    release(tenant, &hold).await;
    tenant.until_reads(&held, &["ERASED"]).await;
    until_true("the person's erasure has started", async || {
        erasures(tenant).await.iter().any(|kind| kind == "SUBJECT")
    })
    .await;
    tenant.assert_reads(&neighbour, &["kept"]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn held_messages_outlive_their_retention_period_while_a_neighbours_expire() {
    let failpoints = tempfile::tempdir().unwrap();
    let cluster = Cluster::start_with(Setup {
        arguments: &["--epoch-period", "1"],
        eunoed: instrumented::eunoed(),
        environment: vec![(instrumented::FAILPOINTS, failpoints.path().to_owned())],
        ..Setup::default()
    })
    .await;
    until_upgraded(&cluster).await;
    let tenant = Scenario::new(&cluster, "retention");
    tenant.run("retention put short --messages 5").await;
    let held = tenant.create("anna", " --retention-class short").await;
    let neighbour = tenant.create("bert", " --retention-class short").await;
    // The hold comes first, so the cluster must pin the day's key by itself.
    let hold = place(&tenant, "--subject anna").await;
    for id in [&held, &neighbour] {
        tenant.append(id, "visitor", "early").await;
    }
    instrumented::set_clocks_ahead(failpoints.path(), 10);
    for id in [&held, &neighbour] {
        tenant.append(id, "visitor", "late").await;
    }

    tenant.until_reads(&neighbour, &["REDACTED", "late"]).await;
    tenant.assert_reads(&held, &["early", "late"]).await;
    assert!(erasures(&tenant).await.is_empty(), "the day's key must wait");

    release(&tenant, &hold).await;
    tenant.until_reads(&held, &["ERASED", "late"]).await;
    assert_eq!(erasures(&tenant).await, ["RETENTION_BUCKET"]);
}
