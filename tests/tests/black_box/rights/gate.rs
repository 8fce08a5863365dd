//! Nothing is served past the policy gate. `security::blocked` covers every RPC, and these cover the commands.

use eunoe_tests::cluster::Cluster;
use futures::FutureExt as _;

use super::Scenario;
use super::tenant::Tenant;

pub(super) fn scenarios(cluster: &Cluster) -> Vec<Scenario<'_>> {
    vec![an_exception_applies_only_if_the_caller_names_it(cluster).boxed_local()]
}

/// Runs a command that must succeed, and returns all that it prints.
async fn printed(tenant: &Tenant<'_>, line: &str) -> String {
    let output = tenant.output(line).await;
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.success(), "{line}: {text}");
    text
}

async fn an_exception_applies_only_if_the_caller_names_it(cluster: &Cluster) {
    let tenant = Tenant::with_policy(cluster, "exception").await;
    for (reference, people, purposes) in [
        ("own", "--visitor anna", "--purpose support --purpose claims"),
        (
            "shared",
            "--visitor bert --visitor anna",
            "--purpose claims --purpose support",
        ),
        ("claim", "--visitor bert --visitor anna", "--purpose claims"),
    ] {
        tenant
            .run(&format!(
                "conversation create --ref {reference} {people} {purposes}"
            ))
            .await;
        tenant
            .run(&format!(
                "append --ref {reference} --purpose claims --from visitor --author anna --text SECRET"
            ))
            .await;
    }
    tenant
        .run("append --ref shared --from visitor --author bert --text question")
        .await;
    tenant
        .run("conversation create --ref other --visitor carl --purpose claims")
        .await;
    tenant.append("other", "claims", "demand").await;
    tenant.run("subject restrict anna").await;

    for line in ["inbox", "export"] {
        let text = printed(&tenant, line).await;
        assert!(
            !text.contains("SECRET") && !text.contains("anna"),
            "{line}: {text}"
        );
        assert!(
            text.contains("question") && text.contains("demand"),
            "{line}: {text}"
        );
    }
    let exported = printed(&tenant, "export").await;
    assert!(exported.contains("--purpose claims"), "{exported}");
    let named = printed(&tenant, "export --purpose claims").await;
    assert_eq!(named.matches("SECRET").count(), 3, "{named}");
    assert_eq!(tenant.lines("inbox --purpose claims").await.len(), 4);
}
