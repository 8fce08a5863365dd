//! The life of one ticket.

use serde_json::json;

use crate::common::desk::{assert_column, open};
use crate::common::tenant::Tenant;
use crate::rights::start_cluster;

#[tokio::test(flavor = "multi_thread")]
async fn a_ticket_is_taken_handed_over_reopened_found_and_erased() {
    let cluster = start_cluster().await;
    let tenant = &Tenant::new(&cluster, "desk");
    open(tenant, "bert", "Klingel").await;
    open(tenant, "anna", "Bremse-quietscht").await;
    let ida = tenant.token("agent", "ida").await;
    let jon = tenant.token("agent", "jon").await;
    assert_column(tenant, "inbox --unassigned", "ref", json!(["anna", "bert"])).await;
    assert_column(tenant, &format!("inbox {ida}"), "ref", json!([])).await;

    tenant.run("conversation assign --ref anna ida").await;
    assert_column(
        tenant,
        &format!("inbox {ida}"),
        "preview",
        json!(["Bremse-quietscht"]),
    )
    .await;
    tenant.run("append --ref anna --private --text Rückruf").await;
    tenant
        .run("conversation update --ref anna --label CANARY-urgent --field order=CANARY-17")
        .await;
    tenant
        .run("conversation assign --ref anna jon --remove-previous")
        .await;
    assert_column(tenant, "inbox --assignee jon", "ref", json!(["anna"])).await;
    assert_column(tenant, &format!("inbox {ida}"), "ref", json!([])).await;
    assert_column(tenant, &format!("search bremse {ida}"), "text", json!([])).await;
    tenant
        .assert_refused_everywhere(&format!("read --ref anna {ida}"), "NOT_FOUND")
        .await;
    tenant
        .assert_texts(&format!("--ref anna {jon}"), &["Bremse-quietscht", "Rückruf"])
        .await;

    tenant.run("conversation close --ref anna").await;
    let again = "append --ref anna --from visitor --text BREMSE";
    tenant.assert_refused(again, "CONVERSATION_CLOSED").await;
    assert_column(tenant, "inbox --state closed", "ref", json!(["anna"])).await;
    let reopened = tenant.run("conversation reopen --ref anna").await;
    assert_eq!(reopened.get("close_time_ms"), None);
    tenant.run(again).await;
    assert_column(
        tenant,
        "search bremse",
        "text",
        json!(["BREMSE", "Bremse-quietscht"]),
    )
    .await;
    assert_column(tenant, &format!("search RUCKRUF {jon}"), "author", json!(["ida"])).await;
    let fields = json!([{"order": "CANARY-17"}]);
    assert_column(tenant, "inbox --label CANARY-urgent", "fields", fields).await;

    tenant.run("subject erase anna").await;
    assert_column(tenant, "inbox", "ref", json!(["bert"])).await;
    for line in [
        "inbox --assignee jon",
        "inbox --label CANARY-urgent",
        "search bremse",
        "search ruckruf",
    ] {
        assert_column(tenant, line, "ref", json!([])).await;
    }
    assert_column(tenant, &format!("inbox {jon}"), "ref", json!([])).await;
    assert_column(tenant, "search klingel", "ref", json!(["bert"])).await;
}
