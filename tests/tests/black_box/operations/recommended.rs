//! `eunoe setup cluster --recommended`, as described in docs/operations/install.md.

use std::fs;
use std::path::Path;

use eunoe_tests::wait::until_true;
use serde_json::Value;

use super::setup::{
    OPERATOR, PLATFORM, eunoe, free_ports, install, is_refused, start, succeeds, until_succeeds,
};

const SITES: [&str; 4] = ["de/fra/fra1", "nl/ams/ams1", "fr/par/par1", "de/ber/ber1"];

async fn voters(dir: &Path) -> Vec<u64> {
    let output = eunoe(dir, &format!("{OPERATOR} cluster status")).await;
    let status: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    let nodes = status["nodes"].as_array().into_iter().flatten();
    let voters = nodes.filter(|node| node["state"] == "VOTER");
    voters.map(|node| node["id"].as_u64().unwrap()).collect()
}

#[tokio::test]
async fn four_nodes_get_a_replica_table_and_heal_after_losing_a_voter() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    let at = free_ports(29_000).into_iter().zip(SITES);
    let at = Vec::from_iter(at.map(|(port, site)| format!("127.0.0.1:{port}={site}"))).join(" ");
    let root = dir.display();
    fs::create_dir(dir.join("backup")).unwrap();
    let backup = format!("\u{feff}[backup]\r\nsite = \"fr/par/par9\"\r\ndirectory = \"{root}/backup\"\r\n");
    fs::write(dir.join("backup.toml"), backup).unwrap();
    let paths = format!("--config-dir {root}/etc-{{id}} --data-dir {root}/data-{{id}}");
    let created = succeeds(
        dir,
        &format!("setup cluster c {at} {paths} --recommended --backup backup.toml"),
    )
    .await;
    let mut nodes = Vec::new();
    for id in 1..=4 {
        install(dir, id).await;
        nodes.push(start(dir, id));
    }
    let addition = created["add_spares"][0].as_str().unwrap();
    until_succeeds(dir, &addition.replacen("eunoe", OPERATOR, 1)).await;
    until_true("the cluster has a replica table", async || {
        let printed = eunoe(dir, &format!("{OPERATOR} cluster status --output json"))
            .await
            .stdout;
        serde_json::from_slice::<Value>(&printed).is_ok_and(|status| status["replication"].is_object())
    })
    .await;
    assert_eq!(voters(dir).await, [1, 2, 3]);
    succeeds(dir, "setup client c --role platform --tenant acme").await;
    let create = format!("{PLATFORM} conversation create --ref t --visitor visitor/1");
    is_refused(dir, &create, "POLICY_REQUIRED").await;

    until_succeeds(
        dir,
        &format!("{OPERATOR} cluster set-replicas 3 --replace-after 3"),
    )
    .await;
    nodes[1].kill().await.unwrap();
    until_true("the spare has the lost vote", async || {
        voters(dir).await == [1, 3, 4]
    })
    .await;
}

#[tokio::test]
async fn the_switch_is_refused_without_three_nodes_or_a_destination() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    let two = "setup cluster c --recommended 10.0.0.1=de/fra/fra1 10.0.0.2=nl/ams/ams1";
    let three = format!("{two} 10.0.0.3=fr/par/par1");
    is_refused(dir, &three, "--backup").await;
    for (command, content, reason) in [
        (
            two,
            "[backup]\nsite = \"de/fra/fra9\"\ndirectory = \"/b\"",
            "at least three nodes",
        ),
        (&three, "", "missing field `backup`"),
        (
            &three,
            "[backup]\nsite = \"de/fra/fra9\"",
            "either `directory` or [backup.s3]",
        ),
        (&three, "[vault]\n[backup]", "unknown field `vault`"),
    ] {
        fs::write(dir.join("backup.toml"), content).unwrap();
        is_refused(dir, &format!("{command} --backup backup.toml"), reason).await;
        assert!(!dir.join("c").exists());
    }
}
