//! Tenants' usage and quotas.

use eunoe_tests::cluster::Cluster;
use eunoe_tests::wait::until_true;
use serde_json::{Value, json};

use crate::common::tenant::{Tenant, until_upgraded};
use crate::erasure::{URGENT_REKEYS_ONLY, start};

/// Calls that store something once, and must succeed again when nothing new is admitted.
const REPEATABLE: [&str; 7] = [
    "notice shown anna --notice chat",
    "notice shown bert --notice chat",
    "consent give anna --purpose marketing --notice chat --method checkbox",
    "conversation create --ref anna --visitor anna",
    "conversation create --ref bert --visitor bert",
    "append --ref anna --from visitor --text help --request-id first",
    "conversation update --ref anna --label open",
];

/// Creates a tenant with a policy, two conversations and one message.
pub(crate) async fn shop<'a>(cluster: &'a Cluster, name: &'static str) -> Tenant<'a> {
    let shop = Tenant::with_policy(cluster, name).await;
    for line in REPEATABLE {
        shop.run(line).await;
    }
    shop
}

/// Returns the command that uploads this many bytes.
pub(crate) fn upload(tenant: &Tenant<'_>, chat: &str, bytes: usize) -> String {
    let file = tenant.write(&format!("file-{bytes}"), &"x".repeat(bytes));
    format!("attach put {file} --ref {chat} --from visitor")
}

/// Tries each kind of call on a [`shop`].
pub(crate) async fn assert_only_growth_is_refused(shop: &Tenant<'_>, reason: &str) {
    shop.assert_refused_everywhere("append --ref anna --from visitor --text more", reason)
        .await;
    let consents =
        "subject,purpose,state,time,notice,method\ncleo,marketing,consented,2020-01-01T00:00:00Z,chat,form";
    for line in [
        "conversation create --ref cleo --visitor cleo",
        "append --ref anna --from agent --author cleo --text more",
        "edit --ref anna --seq 1 --text other",
        &upload(shop, "anna", 1),
        "conversation assign --ref anna --agent cleo",
        "conversation update --ref anna --label urgent",
        "notice shown cleo --notice chat",
        "consent give bert --purpose marketing --notice chat --method checkbox",
        &format!("consent import {}", shop.write("consents.csv", consents)),
        "subject set cleo --purpose support email=cleo@example.org",
        "subject decision cleo --purpose fraud --outcome declined --logic score",
    ] {
        shop.assert_refused(line, reason).await;
    }
    shop.assert_refused("subject restrict cleo", "NOT_FOUND").await;
    for line in REPEATABLE {
        shop.run(line).await;
    }
    shop.assert_texts("--ref anna", &["help"]).await;
    for line in [
        "conversation update --ref anna --unlabel open",
        "subject rectify --ref anna --seq 1 --text hello",
        "consent withdraw anna --purpose marketing",
        "redact --ref anna --seq 1 --reason other",
        "conversation close --ref anna",
        "subject restrict anna",
        "subject erase bert",
    ] {
        shop.run(line).await;
    }
}

fn counts(usage: &Value) -> Value {
    json!([usage["conversations"], usage["messages"], usage["quota_bytes"]])
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quota_refuses_one_tenants_new_data_until_it_erases_some() {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    until_upgraded(&cluster).await;
    let shop = shop(&cluster, "shop").await;
    let noisy = Tenant::new(&cluster, "noisy");
    assert_eq!(shop.run("tenant usage --last").await["measured"], Value::Null);
    assert_eq!(counts(&shop.run("tenant usage").await), json!([2, 1, null]));
    shop.assert_refused("tenant quota none --role platform", "ROLE")
        .await;
    assert_eq!(counts(&shop.run("tenant quota 0").await), json!([2, 1, 0]));
    assert_only_growth_is_refused(&shop, "STORAGE_QUOTA").await;

    noisy.run("tenant quota 1MB").await;
    noisy.chat("flood").await;
    noisy.chat("quiet").await;
    noisy.run(&upload(&noisy, "flood", 1_200_000)).await;
    let bytes = async |line| noisy.run(line).await["bytes"].as_u64().unwrap();
    until_true("the upload is reported", async || {
        bytes("tenant usage --last").await > 1_200_000
    })
    .await;
    let measured = bytes("tenant usage").await;
    // Padding adds a thirty-second to a full chunk.
    assert!((1_230_000..1_240_000).contains(&measured), "{measured}");
    let append = "append --ref quiet --from visitor --text more";
    noisy.assert_refused_everywhere(append, "STORAGE_QUOTA").await;
    noisy.run("subject erase flood --urgent").await;
    until_true("writes resume", async || {
        noisy.output(append).await.status.success()
    })
    .await;
    assert_eq!(counts(&noisy.run("tenant usage").await), json!([1, 2, 1_000_000]));

    let clerk = shop.client_of("platform", "clerk").await;
    let listed = clerk.policies().usage(false).await.unwrap().tenants;
    assert_eq!(Vec::from_iter(listed.iter().map(|it| &it.tenant)), ["shop"]);
    shop.run("tenant quota none").await;
    shop.chat("dora").await;
}
