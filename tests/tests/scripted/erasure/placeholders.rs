//! What callers get of an erased conversation once its rows are deleted.

use eunoe_tests::wait::until_true;
use serde_json::{Value, json};

use crate::cluster::run;
use crate::common::desk::{assert_column, open};
use crate::common::tenant::Tenant;

#[test]
fn an_erased_conversation_keeps_its_positions_and_its_errors_without_its_rows() {
    run(async |cluster| {
        let tenant = Tenant::new(cluster, "deleted");
        let id = open(&tenant, "anna", "one").await;
        let file = tenant.write("letter.txt", "a letter");
        tenant
            .run(&format!("attach put --ref anna --from visitor {file}"))
            .await;
        tenant.run("redact --ref anna --seq 1 --reason other").await;
        tenant.append("anna", "support", "three").await;
        let read = format!("read --id {id}");
        let before = tenant.lines(&read).await;
        let attachment = before[1]["attachments"][0]["id"].as_str().unwrap();
        tenant.run("conversation erase --ref anna --urgent").await;
        for node in cluster.nodes() {
            until_true("the rows are deleted", async || {
                tenant.lines(&format!("{read} --node {node}")).await[0]["id"] != before[0]["id"]
            })
            .await;
        }
        assert_column(&tenant, &read, "seq", json!([1, 2, 3])).await;
        assert_column(&tenant, &read, "state", json!(["ERASED", "ERASED", "ERASED"])).await;
        assert_column(
            &tenant,
            &read,
            "time_ms",
            Value::from(vec![before[2]["time_ms"].clone(); 3]),
        )
        .await;
        tenant
            .assert_refused(&format!("attach get --id {id} {attachment}"), "ERASED")
            .await;
        tenant
            .assert_refused(
                &format!("append --id {id} --author anna --from visitor --text late"),
                "ERASED",
            )
            .await;
    });
}
