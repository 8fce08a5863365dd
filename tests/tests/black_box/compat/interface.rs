//! JSON keys and metrics of the last release.

use std::collections::BTreeSet;

use eunoe_tests::cluster::{Cluster, Setup, programs};
use eunoe_tests::exposition;
use serde_json::Value;

use super::output::key_paths;
use super::{BASELINE, Cli, shop};
use crate::common::tenant::until_upgraded;
use crate::erasure::SHORT_LEASE;

fn printed_keys(printed: shop::Printed) -> BTreeSet<String> {
    printed
        .into_iter()
        .flat_map(|(line, output)| key_paths(&Value::Array(output), line))
        .collect()
}

fn assert_kept(old: &BTreeSet<String>, new: &BTreeSet<String>) {
    assert!(old.len() > 3, "too little to compare: {old:?}");
    let lost: Vec<_> = old.difference(new).collect();
    assert!(lost.is_empty(), "the release has {lost:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn the_released_cli_works_with_new_nodes_and_verifies_their_evidence() {
    let cluster = Cluster::start_with(Setup {
        arguments: SHORT_LEASE,
        ..Setup::default()
    })
    .await;
    let [old, new] = Cli::both(BASELINE, &cluster);
    old.store_chat("kept").await;
    new.store_chat("erased").await;
    new.erase_with_evidence("erased").await;
    let by_old = old.verify_evidence("erased").await;
    let by_new = new.verify_evidence("erased").await;
    assert_kept(&key_paths(&by_old, ""), &key_paths(&by_new, ""));
    assert_eq!(old.run("read --ref kept").await[0]["text"], "edited");
    for line in [
        "read --ref kept",
        "tail --ref kept --from-seq 1 --limit 1",
        "conversation show --ref kept",
        "conversation list --subject visitor/kept",
        "erasure list",
        "cluster status --role operator",
    ] {
        let by_old = old.run(line).await.into();
        let by_new = new.run(line).await.into();
        assert_kept(&key_paths(&by_old, line), &key_paths(&by_new, line));
    }

    // Each program writes the records of its own tenant, and both read the same ones.
    until_upgraded(&cluster).await;
    let written_by_old = shop::write(&old.with("--tenant other")).await;
    let [old, new] = [old, new].map(|cli| cli.with("--tenant shop"));
    let written_by_new = shop::write(&new).await;
    assert_kept(&printed_keys(written_by_old), &printed_keys(written_by_new));
    let by_old = shop::read(&old).await;
    let by_new = shop::read(&new).await;
    assert_kept(&printed_keys(by_old), &printed_keys(by_new));
    let line = shop::LEDGER;
    let by_old = old.run(line).await.into();
    let by_new = new.run(line).await.into();
    assert_kept(&key_paths(&by_old, line), &key_paths(&by_new, line));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn the_released_cli_reads_threads_and_reacts_in_them() {
    let cluster = Cluster::start().await;
    until_upgraded(&cluster).await;
    let [old, new] = Cli::both(BASELINE, &cluster);
    new.run("conversation create --ref t --visitor anna").await;
    let root = new.run("append --ref t --from visitor --text question").await;
    let root = root[0]["message_id"].as_str().unwrap();
    new.run(&format!(
        "append --ref t --from visitor --text more --parent {root}"
    ))
    .await;
    new.run("annotate --ref t --seq 1 --from visitor --name vote --value up")
        .await;
    old.run(&format!(
        "append --ref t --from visitor --reply-to {root} --react +1"
    ))
    .await;
    for line in ["read --ref t", "tail --ref t --from-seq 1 --limit 4"] {
        let mut read = old.run(line).await;
        read.retain(|it| it.get("seq").is_some());
        assert_eq!(Vec::from_iter(read.iter().map(|it| &it["seq"])), [1, 2, 3, 4]);
        assert_eq!([&read[1]["text"], &read[3]["reaction"]], ["more", "+1"]);
        assert_eq!(
            read[2]["parts"][0]["data"]["text"],
            r#"{"name":"vote","value":"up"}"#
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn every_released_metric_exists() {
    let mut names = Vec::new();
    for eunoed in [BASELINE.program("eunoed"), programs::eunoed()] {
        let cluster = Cluster::start_with(Setup {
            nodes: 1,
            eunoed,
            ..Setup::default()
        })
        .await;
        let [old, _] = Cli::both(BASELINE, &cluster);
        old.store_chat("erased").await;
        old.erase_with_evidence("erased").await;
        let families = exposition::parse(&cluster.metrics(1).await).unwrap();
        names.push(families.into_keys().collect());
    }
    assert_kept(&names[0], &names[1]);
}
