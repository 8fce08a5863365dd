//! The list of tenants.

use eunoe_tests::cluster::connect;

use crate::cluster::run;
use crate::common::tenant::Tenant;

#[test]
fn a_credential_lists_the_tenants_that_it_covers() {
    run(async |cluster| {
        let chatting = Tenant::new(cluster, "listed-a");
        let ruled = Tenant::with_policy(cluster, "listed-b").await;
        chatting.chat("anna").await;
        for node in cluster.nodes() {
            let operator = connect(cluster.context("operator", "any", Some(node))).await;
            let mut names = operator.policies().tenants().await.unwrap();
            names.retain(|name| name.starts_with("listed-"));
            assert_eq!(names, ["listed-a", "listed-b"]);
        }
        let token = ruled.token("dpo", "officer").await;
        assert_eq!(
            ruled.lines(&format!("tenant list {token}")).await,
            [serde_json::json!({"tenant": "listed-b"})]
        );
        let token = ruled.token("agent", "otto").await;
        ruled
            .assert_refused(&format!("tenant list {token}"), "ROLE")
            .await;
    });
}
