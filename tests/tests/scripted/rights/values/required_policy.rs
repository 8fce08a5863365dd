//! `limits.require_policy` and `eunoe policy init`, as described in docs/dpo/policy.md.

use crate::cluster::{Setup, run_with};
use crate::common::tenant::Tenant;

#[test]
fn a_tenant_stores_nothing_until_it_applies_a_starting_policy() {
    let setup = Setup {
        protected: true,
        ..Setup::one_node()
    };
    run_with(setup, async |cluster| {
        for kind in ["support", "assistant"] {
            let shop = Tenant::new(cluster, kind);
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
    });
}
