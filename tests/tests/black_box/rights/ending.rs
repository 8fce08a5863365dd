//! What is stored for a purpose ends with it.

use eunoe_tests::cluster::Cluster;
use futures::FutureExt as _;

use super::Scenario;
use super::tenant::Tenant;

pub(super) fn scenarios(cluster: &Cluster) -> Vec<Scenario<'_>> {
    vec![automated_decisions_end_with_their_purpose_unless_held(cluster).boxed_local()]
}

async fn automated_decisions_end_with_their_purpose_unless_held(cluster: &Cluster) {
    let tenant = Tenant::with_policy(cluster, "decided").await;
    for name in ["anna", "bert"] {
        tenant.chat(name).await;
        tenant
            .run(&format!(
                "subject decision {name} --purpose fraud --outcome declined --logic score"
            ))
            .await;
    }
    tenant.run("subject complete anna --purpose support").await;
    assert!(tenant.export("anna", "before", "").await.contains("declined"));
    tenant.run("subject complete anna --purpose fraud").await;
    assert!(!tenant.export("anna", "after", "").await.contains("declined"));

    tenant.run(&hold("bert")).await;
    assert_eq!(
        tenant.run("subject complete bert --purpose fraud").await["pending"],
        true
    );
    assert!(tenant.export("bert", "held", "").await.contains("declined"));
}

fn hold(subject: &str) -> String {
    format!("hold place --subject {subject} --ground legal-claims --review 2099-01-31")
}
