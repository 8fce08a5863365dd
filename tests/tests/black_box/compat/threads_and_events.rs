//! The threads, file numbers, quotas and audit events that a release wrote stay whole.

use std::fs;

use eunoe_tests::wait::until;
use serde_json::Value;

use super::data::ReleasedData;
use super::{Cli, Release, assert_same, shop, stdout_of};

const WRITES: &[&str] = &[
    "policy apply policy.toml",
    "conversation create --ref anna --visitor anna",
    "append --ref anna --from visitor --text question",
    "append --ref anna --from visitor --text details --parent $message_id",
    "annotate --ref anna --seq 1 --from visitor --name vote --value helpful",
    "case open anna --kind access --file-number DSR-7",
    "tenant quota 7MB",
];

/// Command lines, each with a text that it must print.
const READS: [(&str, &str); 3] = [
    ("read --ref anna --roots", "helpful"),
    ("read --ref anna --thread $id", "details"),
    ("case list", "DSR-7"),
];

async fn read(cli: &Cli) -> shop::Printed {
    assert_eq!(cli.run("tenant usage --last").await[0]["quota_bytes"], 7_000_000);
    shop::run_expecting(cli, &READS).await
}

pub(super) async fn threads_and_events_open(release: Release) {
    let mut data = ReleasedData::start(release).await;
    release.until_upgraded(&data.cluster).await;
    let [old, new] = Cli::both(release, &data.cluster).map(|cli| cli.with("--tenant shop"));
    fs::write(data.cluster.dir().join("policy.toml"), shop::POLICY).unwrap();
    shop::run_all(&old, WRITES).await;
    let events = until("the quota has an event", async || {
        let events = old.run("audit events").await;
        let has_quota = Value::from(events.clone()).to_string().contains("SetQuota");
        has_quota.then_some(events)
    })
    .await;
    data.write().await;
    let expected = read(&old).await;
    data.stop_and_copy().await;

    data.open_directories(&[1, 2, 3]).await;
    assert_same(&read(&new).await, &expected);
    assert_same(&&new.run("audit events").await[..events.len()], &events);
    assert_events_verify(&new.with("--role auditor")).await;

    data.return_to_copy().await;
    let node = data.restore(&[1, 2, 3]).await;
    let restored = new.with(&format!("--tenant shop --endpoint {}", node.endpoint()));
    restored.run("policy confirm-restore").await;
    assert_same(&read(&restored).await, &expected);
}

async fn assert_events_verify(auditor: &Cli) {
    auditor.run("audit fetch events.log").await;
    let events = stdout_of(&mut auditor.command("audit events")).await;
    fs::write(auditor.directory.join("events.jsonl"), events).unwrap();
    auditor
        .run("verify events events.jsonl --log events.log --policy erased.policy")
        .await;
}
