//! A tenant's expiry ends idle conversations, unused visitors and closed cases.

use eunoe_tests::cluster::{Cluster, Setup, instrumented};
use eunoe_tests::wait::until_true;

use crate::common::rights::hold;
use crate::common::scenario::string;
use crate::common::tenant::{POLICY, Tenant, until_upgraded};

const EXPIRY: &str = "[expiry]\nidle_days = 5\nvisitor_days = 5\ncase_days = 5\n";

async fn fill(tenant: &Tenant<'_>, expiry: &str) {
    let file = tenant.write("policy.toml", &format!("{POLICY}{expiry}"));
    tenant.run(&format!("policy apply {file}")).await;
    for name in ["idle", "busy", "held", "left"] {
        tenant.chat(name).await;
    }
    for name in ["unused", "returning", "objector", "held-visitor", "asking"] {
        tenant.consent(name).await;
    }
    tenant.run("subject object objector --purpose marketing").await;
    tenant.run("case open asking --kind access").await;
    for name in ["idle", "held"] {
        let case = string(
            &tenant.run(&format!("case open {name} --kind access")).await,
            "case",
        );
        tenant
            .run(&format!("case close {case} --outcome fulfilled"))
            .await;
    }
    for name in ["held", "held-visitor"] {
        tenant.run(&hold(name)).await;
    }
}

async fn is_closed(tenant: &Tenant<'_>, name: &str) -> bool {
    tenant.run(&format!("conversation show --ref {name}")).await["state"] == "CLOSED"
}

async fn is_known(tenant: &Tenant<'_>, name: &str) -> bool {
    tenant
        .output(&format!("consent list {name}"))
        .await
        .status
        .success()
}

async fn closed_cases(tenant: &Tenant<'_>) -> Vec<String> {
    tenant
        .lines("case list --closed")
        .await
        .iter()
        .map(|case| string(case, "subject"))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn only_what_is_unused_and_not_held_expires() {
    let failpoints = tempfile::tempdir().unwrap();
    let cluster = Cluster::start_with(Setup {
        arguments: &["--epoch-period", "1"],
        eunoed: instrumented::eunoed(),
        environment: vec![(instrumented::FAILPOINTS, failpoints.path().to_owned())],
        ..Setup::default()
    })
    .await;
    until_upgraded(&cluster).await;
    let off = Tenant::new(&cluster, "off");
    let on = Tenant::new(&cluster, "on");
    fill(&off, "").await;
    fill(&on, EXPIRY).await;
    for (tenant, severities) in [(&off, vec!["WARNING"; 3]), (&on, vec!["OK"])] {
        let printed = String::from_utf8(tenant.output("doctor --gdpr").await.stdout).unwrap();
        let findings = printed
            .lines()
            .map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
        let found = findings
            .filter(|it| it["check"] == "expiry")
            .map(|it| string(&it, "severity"));
        assert_eq!(Vec::from_iter(found), severities);
    }

    instrumented::set_clocks_ahead(failpoints.path(), 3);
    on.append("busy", "support", "later").await;
    instrumented::set_clocks_ahead(failpoints.path(), 7);
    until_true("the idle conversation is closed", async || {
        is_closed(&on, "idle").await
    })
    .await;
    assert!(!is_closed(&on, "busy").await && is_known(&on, "unused").await);
    assert_eq!(closed_cases(&on).await, ["held"]);

    on.run("consent withdraw returning --purpose marketing").await;
    // The leader has read all keys by now, and must learn of these changes in other ways.
    on.chat("late").await;
    on.consent("late-visitor").await;
    on.run("conversation erase --ref left --urgent --wait destroyed")
        .await;
    instrumented::set_clocks_ahead(failpoints.path(), 13);
    until_true("the conversation that became idle is closed", async || {
        is_closed(&on, "busy").await && is_closed(&on, "late").await
    })
    .await;
    assert!(!is_known(&on, "unused").await && !is_closed(&on, "held").await);
    for name in [
        "idle",
        "returning",
        "objector",
        "held-visitor",
        "asking",
        "left",
        "late-visitor",
    ] {
        assert!(is_known(&on, name).await, "{name}");
    }
    assert!(is_known(&off, "unused").await && !is_closed(&off, "idle").await);
    assert_eq!(closed_cases(&off).await.len(), 2);

    instrumented::set_clocks_ahead(failpoints.path(), 19);
    until_true("the people who were found later are erased", async || {
        !is_known(&on, "left").await && !is_known(&on, "late-visitor").await
    })
    .await;
}
