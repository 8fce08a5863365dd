//! A DPO undoes one requester's redactions and deletions, and nothing else.

use eunoe_tests::wait::until;
use serde_json::{Value, json};

use crate::common::tenant::{POLICY, Tenant};
use crate::erasure::SHORT_LEASE;
use crate::rights::restore::{back_up, restore, start};

const PEOPLE: [&str; 9] = [
    "corrected",
    "edited",
    "loop",
    "early",
    "late",
    "withdrawn",
    "own",
    "both",
    "named",
];

fn redact(who: &str) -> String {
    format!("redact --ref {who} --purpose support --seq 1 --reason sensitive")
}

/// Returns a time between the calls before and after it.
async fn now() -> jiff::Timestamp {
    let millisecond = std::time::Duration::from_millis(1);
    tokio::time::sleep(millisecond).await;
    let now = jiff::Timestamp::now();
    tokio::time::sleep(millisecond).await;
    now
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_changes_of_one_requester_in_one_period_are_left_out() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = start(directory.path(), SHORT_LEASE).await;
    let mut shop = Tenant::new(&cluster, "mistaken");
    let tokens = "[tokens]\npurposes = [\"support\"]\nown_changes = true\n";
    let policy = shop.write("policy.toml", &format!("{POLICY}{tokens}"));
    shop.run(&format!("policy apply {policy}")).await;
    for who in PEOPLE {
        shop.marketing_chat(who).await;
        shop.run(&format!("subject set {who} email={who}@x.eu")).await;
        shop.run(&format!("conversation update --ref {who} --label urgent"))
            .await;
    }
    let erased = shop.marketing_chat("erased").await;
    let data = back_up(&cluster).await;

    shop.run(&redact("early")).await;
    shop.run("edit --ref edited --seq 1 --text new").await;
    let since = now().await;
    for line in [
        redact("loop"),
        redact("loop"),
        redact("early"),
        redact("both"),
        redact("erased"),
        redact("edited"),
        "subject set corrected email=right@x.eu".into(),
        "subject set late email=".into(),
        "conversation update --ref late --unlabel urgent".into(),
        format!("{} {}", redact("both"), shop.token("subject", "both").await),
        format!("{} {}", redact("own"), shop.token("subject", "own").await),
        "redact --ref withdrawn --seq 1 --reason withdrawn".into(),
        "subject set loop email=".into(),
        "conversation update --ref loop --unlabel urgent".into(),
        "consent withdraw loop --purpose marketing".into(),
        "subject erase erased --role platform".into(),
    ] {
        shop.run(&line).await;
    }
    let end = now().await;
    shop.run(&redact("late")).await;
    shop.run("subject set late email=").await;
    shop.run("conversation update --ref late --unlabel urgent").await;
    let script = shop.token("platform", "script").await;
    shop.run(&format!("{} {script}", redact("named"))).await;
    let confirm = format!("policy confirm-restore --leave-out-role platform --since {since} --until {end}");
    shop.assert_refused(&confirm, "NO_RESTORE").await;
    assert_eq!(shop.run("policy await-backup").await["saved"], true);
    cluster.kill_all().await;

    let node = restore(&cluster, &data).await;
    shop.endpoint = Some(node.endpoint());
    let preview = shop.output(&confirm).await;
    assert!(!preview.status.success());
    let preview: Value = serde_json::from_slice(&preview.stdout).unwrap();
    let by_name = shop
        .output(&format!(
            "policy confirm-restore --leave-out-user script --since {since}"
        ))
        .await;
    let by_name: Value = serde_json::from_slice(&by_name.stdout).unwrap();
    assert_eq!(by_name["selected"]["redaction_count"], 1);
    shop.assert_refused("read --ref loop", "RESTORE_UNCONFIRMED")
        .await;
    let left_out = shop.run(&format!("{confirm} --yes")).await["left_out"].take();
    let shown = shop.run("conversation show --ref loop").await;
    let redactions = json!([{"conversation": shown["id"], "seq": 1}]);
    for report in [&preview["selected"], &left_out] {
        assert_eq!(report["redactions"], redactions);
        assert_eq!([&report["redaction_count"], &report["value_count"]], [1, 2]);
    }
    for who in ["corrected", "late"] {
        assert!(shop.run(&format!("subject get {who}")).await["attributes"]["email"].is_null());
    }

    assert_eq!(shown["labels"], json!(["urgent"]));
    assert_eq!(
        shop.run("subject get loop").await["attributes"]["email"],
        "loop@x.eu"
    );
    shop.assert_texts("--ref loop", &["help", "-"]).await;
    for who in ["early", "late", "withdrawn", "own", "both", "named", "edited"] {
        shop.assert_texts(&format!("--ref {who}"), &["REDACTED", "offer"])
            .await;
    }

    shop.assert_texts(&erased, &["REDACTED", "-"]).await;
    let event = until("the audit event", async || {
        let mut events = shop.lines("audit events").await.into_iter();
        events.find(|it| {
            it["event.action"] == "LeaveOutChanges"
                && it["event.outcome"] == "success"
                && it["eunoe.values.dry_run"].is_null()
        })
    })
    .await;
    assert_eq!(event["eunoe.values.requester_role"], "platform");
    assert_eq!(event["eunoe.values.result.redaction_count"], "1");
}
