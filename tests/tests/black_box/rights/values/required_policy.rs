//! `limits.require_policy` and `eunoe policy init`, as described in docs/dpo/policy.md.

use eunoe_tests::cluster::{Cluster, Setup};

use crate::rights::tenant::Tenant;

#[tokio::test(flavor = "multi_thread")]
async fn a_tenant_stores_nothing_until_it_applies_a_starting_policy() {
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        limits: "require_policy = true",
        ..Setup::default()
    })
    .await;
    cluster.until_newest_version(1).await;
    for kind in ["support", "assistant"] {
        let shop = Tenant::new(&cluster, kind);
        let create = "conversation create --ref t --visitor anna";
        for line in [create, "export"] {
            shop.assert_refused(line, "POLICY_REQUIRED").await;
        }
        shop.assert_refused("subject show anna", "NOT_FOUND").await;
        let init = format!("policy init {kind} -o {kind}.toml");
        shop.run(&init).await;
        assert!(
            shop.error(&init).await["message"]
                .as_str()
                .unwrap()
                .contains("exists")
        );
        shop.run(&format!("policy apply {kind}.toml")).await;
        shop.run(create).await;
        shop.append("t", "support", "4111111111111111").await;
        shop.assert_texts("--ref t", &["************1111"]).await;
        assert!(
            shop.run("policy show")
                .await
                .to_string()
                .contains("\"visitor_days\":90")
        );
    }
}
