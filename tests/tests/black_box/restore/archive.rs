//! A restore undoes no decision that the archive has saved, and the archive costs nothing without one.

use std::collections::BTreeSet;
use std::fs;
use std::hash::{BuildHasher as _, RandomState};
use std::path::{Path, PathBuf};

use eunoe_tests::cluster::Cluster;
use eunoe_tests::wait::until_true;
use futures::future::join_all;
use serde_json::Value;

use super::operator;
use crate::common::tenant::Tenant;
use crate::erasure::SHORT_LEASE;
use crate::rights::restore::{back_up, restore, start};

const PEOPLE: [&str; 3] = ["anna", "bert", "cleo"];

/// Calls that take access away. `WHO` stands for a person, and `NEW` for a text that no other call has.
const DECISIONS: [&str; 12] = [
    "subject erase WHO",
    "subject erase WHO --hold 86400",
    "conversation erase --ref WHO --hold 86400",
    "consent withdraw WHO --purpose marketing",
    "subject object WHO --purpose support",
    "subject restrict WHO",
    "subject complete WHO --purpose support",
    "redact --ref WHO --seq 1 --reason other",
    "edit --ref WHO --seq 1 --text NEW",
    "subject set WHO email=NEW@x.eu",
    "subject set WHO email=",
    "conversation update --ref WHO --unlabel urgent",
];

/// Returns the directory of the segments, if the destination has a series.
fn segments_dir(directory: &Path) -> Option<PathBuf> {
    let realm = fs::read_dir(directory.join("sets/series")).ok()?.next()?;
    Some(realm.unwrap().path().join("keys/log"))
}

/// Leaves the destination as if the archive had saved nothing after the last key trees.
pub(crate) fn lose_segments(directory: &Path) {
    if let Some(segments) = segments_dir(directory).filter(|it| it.exists()) {
        fs::remove_dir_all(segments).unwrap();
    }
}

pub(crate) fn segments(directory: &Path) -> BTreeSet<PathBuf> {
    let entries = segments_dir(directory).and_then(|dir| fs::read_dir(dir).ok());
    entries
        .into_iter()
        .flatten()
        .map(|it| it.unwrap().path())
        .collect()
}

async fn unsaved(cluster: &Cluster) -> Value {
    cluster.cli(&operator(&["status"])).await.remove(0)["backups"]["unsaved_decisions"].take()
}

async fn until_saved(cluster: &Cluster) {
    until_true("all decisions are saved", async || unsaved(cluster).await == 0).await;
}

/// Returns each text, attribute and label that a tenant serves, with its person.
async fn served(tenant: &Tenant<'_>) -> BTreeSet<(&'static str, String)> {
    let mut values = BTreeSet::new();
    for who in PEOPLE {
        for (line, pointer) in [
            (format!("read --ref {who} --purpose support"), "/text"),
            (format!("read --ref {who} --purpose marketing"), "/text"),
            (format!("subject get {who}"), "/attributes/email"),
            (format!("conversation show --ref {who}"), "/labels/0"),
        ] {
            let printed = String::from_utf8(tenant.output(&line).await.stdout).unwrap();
            for object in printed
                .lines()
                .map(|it| serde_json::from_str::<Value>(it).unwrap())
            {
                values.extend(
                    object
                        .pointer(pointer)
                        .and_then(Value::as_str)
                        .map(|it| (who, it.to_owned())),
                );
            }
        }
    }
    values
}

async fn fill(tenant: &Tenant<'_>) {
    for who in PEOPLE {
        tenant.marketing_chat(who).await;
        tenant.run(&format!("subject set {who} email={who}@x.eu")).await;
        tenant
            .run(&format!("conversation update --ref {who} --label urgent"))
            .await;
    }
}

/// Makes one decision for the first person, and random ones for the others. Returns those that were not refused.
async fn decide(tenant: &Tenant<'_>, first: &str) -> Vec<String> {
    let mut made = vec![first.replace("WHO", PEOPLE[0]).replace("NEW", "first")];
    tenant.run(&made[0]).await;
    for step in 0..4 {
        let choice = RandomState::new().hash_one(step) as usize;
        let line = DECISIONS[choice % DECISIONS.len()].replace("WHO", PEOPLE[1 + step % 2]);
        let line = line.replace("NEW", &format!("new{step}"));
        made.extend(tenant.output(&line).await.status.success().then_some(line));
    }
    made
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_of_older_data_serves_nothing_that_was_not_served_before_the_loss() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = start(directory.path(), SHORT_LEASE).await;
    let names = (0..DECISIONS.len()).map(|number| &*format!("decides-{number}").leak());
    let mut tenants = join_all(names.map(|name| Tenant::with_policy(&cluster, name))).await;
    tenants.push(Tenant::with_policy(&cluster, "untouched").await);
    join_all(tenants.iter().map(fill)).await;
    let mut plain = Tenant::new(&cluster, "plain");
    plain.chat("anna").await;
    let data = back_up(&cluster).await;

    let made = join_all(
        tenants
            .iter()
            .zip(DECISIONS)
            .map(|(tenant, first)| decide(tenant, first)),
    )
    .await;
    plain.run("redact --ref anna --seq 1 --reason other").await;
    let before = join_all(tenants.iter().map(served)).await;
    plain.run("policy await-backup").await;
    cluster.kill_all().await;

    let node = restore(&cluster, &data).await;
    for tenant in tenants.iter_mut().chain([&mut plain]) {
        tenant.endpoint = Some(node.endpoint());
        assert_eq!(tenant.run("policy confirm-restore").await["confirmed"], true);
    }
    plain.assert_texts("--ref anna", &["REDACTED"]).await;
    let after = join_all(tenants.iter().map(served)).await;
    for ((before, after), made) in before.iter().zip(&after).zip(made) {
        assert!(after.is_subset(before), "{made:?}: {after:?} after {before:?}");
    }
    assert_eq!(after.last().map(BTreeSet::len), Some(4 * PEOPLE.len()));
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_that_stop_together_save_their_last_decision() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = start(directory.path(), SHORT_LEASE).await;
    let mut shop = Tenant::with_policy(&cluster, "stopped").await;
    shop.chat("anna").await;
    let data = back_up(&cluster).await;
    shop.run("redact --ref anna --seq 1 --reason other").await;
    cluster.stop().await;

    let node = restore(&cluster, &data).await;
    shop.endpoint = Some(node.endpoint());
    shop.run("policy confirm-restore").await;
    shop.assert_texts("--ref anna", &["REDACTED"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_decision_is_archived_and_a_failing_destination_refuses_none() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = start(directory.path(), SHORT_LEASE).await;
    let shop = Tenant::with_policy(&cluster, "archived").await;
    shop.chat("anna").await;
    back_up(&cluster).await;
    shop.run("subject restrict anna").await;
    until_true("the restriction is saved", async || {
        shop.run("subject show anna").await["backed_up"] == true
    })
    .await;
    until_saved(&cluster).await;
    let saved = segments(directory.path());
    assert!(!saved.is_empty());
    shop.marketing_chat("bert").await;
    assert_eq!(unsaved(&cluster).await, 0);
    assert!(segments(directory.path()).is_subset(&saved));

    let log = segments_dir(directory.path()).unwrap();
    let away = log.with_extension("away");
    fs::rename(&log, &away).unwrap();
    fs::write(&log, "no directory").unwrap();
    shop.run("subject restrict bert").await;
    until_true("a node reports the failure", async || {
        let status = cluster.cli(&operator(&["status"])).await.remove(0);
        let mut nodes = status["nodes"].as_array().unwrap().iter();
        nodes.any(|node| node["backup_failure"].as_str().is_some_and(|it| !it.is_empty()))
    })
    .await;
    assert_eq!(unsaved(&cluster).await, 1);
    let waiting = async {
        shop.run("policy await-backup").await;
        assert_eq!(shop.run("subject show bert").await["backed_up"], true);
    };
    let repair = async {
        assert_eq!(shop.run("subject show bert").await["backed_up"], false);
        fs::remove_file(&log).unwrap();
        fs::rename(&away, &log).unwrap();
    };
    tokio::join!(waiting, repair);
    until_saved(&cluster).await;

    back_up(&cluster).await;
    until_true("the key trees replace the segments", async || {
        segments(directory.path()).is_empty()
    })
    .await;
}
