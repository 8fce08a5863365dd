//! Every cause for which data ends, against every obstacle, with the duties that it then has.

use eunoe_proto::accountability::GetHandlesRequest;
use eunoe_tests::cluster::{Cluster, Setup, instrumented};
use eunoe_tests::wait::until_true;
use futures::future::join_all;
use serde_json::{Value, json};

use crate::common::rights::hold;
use crate::common::scenario::string;
use crate::common::tenant::{POLICY, Tenant, until_upgraded};

/// Each is a tenant, in which it applies to every person.
const OBSTACLES: [&str; 4] = ["nothing", "case", "restriction", "hold"];

/// A person who is named after the cause. Then: whether their data ends under each obstacle, whether a recipient is
/// notified of that erasure, and the step that their open case gets.
#[rustfmt::skip]
const TABLE: [(&str, [bool; 4], bool, &str); 6] = [
    ("request",   [true, true,  true,  false], true,  "ERASURE_REQUESTED"),
    ("withdrawn", [true, true,  true,  false], false, "CONSENT_WITHDRAWN"),
    ("unused",    [true, false, false, false], true,  "OPENED"),
    ("idle",      [true, true,  false, false], false, "OPENED"),
    ("closed",    [true, true,  false, false], false, "OPENED"),
    ("old",       [true, true,  false, false], false, "OPENED"),
];

/// A tenant, and the handle and any case of each person.
struct Filled<'a>(Tenant<'a>, Vec<(String, Option<String>)>);

async fn fill<'a>(cluster: &'a Cluster, obstacle: &'static str) -> Filled<'a> {
    let tenant = Tenant::new(cluster, obstacle);
    let file = tenant.write(
        "policy.toml",
        &format!("{POLICY}[expiry]\nidle_days = 5\nvisitor_days = 1\n"),
    );
    tenant.run(&format!("policy apply {file}")).await;
    tenant.run("retention put brief --messages 2").await;
    tenant.run("retention put ticket --messages 90 --closed 1").await;
    for name in ["withdrawn", "unused"] {
        tenant.consent(name).await;
    }
    for (name, purpose, class) in [
        ("request", "support", "default"),
        ("withdrawn", "marketing", "default"),
        ("idle", "support", "default"),
        ("reopened", "support", "default"),
        ("closed", "support", "ticket"),
        ("old", "support", "brief"),
        ("bystander", "support", "brief"),
    ] {
        tenant.run(&format!("conversation create --ref {name} --visitor {name} --purpose {purpose} --retention-class {class}")).await;
        tenant.append(name, purpose, &format!("of-{name}")).await;
    }
    for name in ["closed", "reopened"] {
        tenant.run(&format!("conversation close --ref {name}")).await;
    }
    // These stay in use after their first conversation has ended.
    for name in ["withdrawn", "closed"] {
        tenant
            .run(&format!(
                "conversation create --ref more-{name} --visitor {name} --purpose support"
            ))
            .await;
    }
    let client = cluster.client(obstacle).await;
    let mut people = Vec::new();
    for (name, ..) in TABLE {
        let request = GetHandlesRequest {
            subject: name.into(),
            ..Default::default()
        };
        let handle = client.get_handles(request).await.unwrap().handles["workshop"].clone();
        let printed = match obstacle {
            "case" => tenant.run(&format!("case open {name} --kind access")).await,
            "restriction" => tenant.run(&format!("subject restrict {name}")).await,
            "hold" => tenant.run(&hold(name)).await,
            _ => Value::Null,
        };
        people.push((handle, printed["case"].as_str().map(str::to_owned)));
    }
    tenant.output("subject erase request").await;
    tenant.run("consent withdraw withdrawn --purpose marketing").await;
    Filled(tenant, people)
}

/// Reads the person's export, which no obstacle prevents.
async fn has_ended(tenant: &Tenant<'_>, name: &str) -> bool {
    let directory = tempfile::tempdir().unwrap();
    let export = directory.path().join("export");
    if !tenant
        .output(&format!("subject export {name} -o {}", export.display()))
        .await
        .status
        .success()
    {
        return true;
    }
    let data = std::fs::read_to_string(export.join("data.jsonl")).unwrap();
    match name {
        "unused" => false,
        "idle" | "reopened" => data.contains("CLOSED"),
        _ => !data.contains(&format!("of-{name}")),
    }
}

async fn is_notified(tenant: &Tenant<'_>, handle: &str) -> bool {
    let outbox = tenant.lines("recipient pull --recipient workshop").await;
    outbox
        .iter()
        .any(|it| it["kind"] == "ERASURE" && it["handle"] == handle)
}

async fn check(at: usize, Filled(tenant, people): &Filled<'_>) {
    // This person's message has the same day key as one that is kept.
    until_true("what nothing keeps ends", async || {
        has_ended(tenant, "bystander").await
    })
    .await;
    for ((name, _, notifies, _), (handle, _)) in TABLE.iter().zip(people).filter(|(row, _)| row.1[at]) {
        let what = format!("{name} ends despite {}", tenant.name);
        until_true(&what, async || has_ended(tenant, name).await).await;
        until_true(&what, async || !notifies || is_notified(tenant, handle).await).await;
    }
    for ((name, ends, notifies, step), (handle, case)) in TABLE.iter().zip(people) {
        let actual = (has_ended(tenant, name).await, is_notified(tenant, handle).await);
        assert_eq!(
            actual,
            (ends[at], ends[at] && *notifies),
            "{name} with {}",
            tenant.name
        );
        if let Some(case) = case {
            let shown = tenant.run(&format!("case show {case}")).await;
            let steps = shown["steps"]
                .as_array()
                .unwrap()
                .iter()
                .map(|it| string(it, "kind"));
            let (exports, others): (Vec<_>, Vec<_>) = steps.partition(|kind| kind == "EXPORTED");
            assert_eq!(
                (exports.is_empty(), others.last().unwrap().as_str()),
                (*name == "request", *step),
                "{name}"
            );
        }
    }
    assert!(!has_ended(tenant, "reopened").await);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn every_cause_waits_for_its_obstacles_and_keeps_its_duties() {
    let failpoints = tempfile::tempdir().unwrap();
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        arguments: &["--epoch-period", "1"],
        eunoed: instrumented::eunoed(),
        environment: vec![(instrumented::FAILPOINTS, failpoints.path().to_owned())],
        ..Setup::default()
    })
    .await;
    until_upgraded(&cluster).await;
    let tenants = join_all(OBSTACLES.map(|obstacle| fill(&cluster, obstacle))).await;

    // The first pass marks the unused people, and the second erases them.
    instrumented::set_clocks_ahead(failpoints.path(), 4);
    for Filled(tenant, _) in &tenants {
        until_true("a day expires", async || has_ended(tenant, "bystander").await).await;
        tenant.run("conversation reopen --ref reopened").await;
    }
    tokio::time::sleep(std::time::Duration::from_secs(3)).await;
    instrumented::set_clocks_ahead(failpoints.path(), 7);
    for (at, filled) in tenants.iter().enumerate() {
        Box::pin(check(at, filled)).await;
    }

    let restricted = &tenants[2].0;
    for name in ["closed", "old"] {
        restricted.run(&format!("subject lift {name} --informed")).await;
    }
    until_true("the kept data expires", async || {
        has_ended(restricted, "closed").await && has_ended(restricted, "old").await
    })
    .await;
    for Filled(tenant, _) in &tenants {
        let erase = "tenant erase --role dpo --request-id end";
        match tenant.name {
            "hold" => tenant.assert_refused(erase, "LEGAL_HOLD").await,
            _ => assert_eq!(tenant.run(erase).await["recipients"], json!(["workshop"])),
        }
    }
}
