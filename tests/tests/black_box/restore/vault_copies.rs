//! Restores from the backup destination and the key server alone, with a real OpenBao and with SoftHSM.

use std::fs;
use std::path::Path;

use eunoe_attack::args::Args;
use eunoe_attack::{KeyBackends, Report};
use eunoe_client::erasure_types::ErasureState;
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::{WAIT_TIMEOUT, until_true};
use serde_json::json;
use sha2::{Digest as _, Sha256};

use super::world::NewNode;
use super::{World, operator, to_directory};
use crate::erasure::{
    SHORT_LEASE, TENANT, assert_erased, assert_intact, create_chat, erase, subject, until_full_grade,
    wait_for,
};
use crate::operations::key_servers::policy_for_all_nodes;
use crate::operations::vaults::openbao::OpenBao;
use crate::operations::vaults::softhsm::with_token;
use crate::operations::vaults::{server_config, token_config};
use crate::security::attack::is_read;
use crate::transparency::receipts::{offline, path};

const RUNBOOK: &str = include_str!("../../../../docs/operations/restore.md");
/// What the name of a claim has in place of an epoch.
const CLAIM: &str = "-7164208212674438177-";

/// The arguments of the runbook's `eunoed restore`, without those that locate the node's files.
fn runbook_arguments() -> Vec<&'static str> {
    let (_, section) = RUNBOOK.split_once("## Restore from the bucket").unwrap();
    let command = "runuser -u eunoe -- eunoed restore --staged /etc/eunoe/new ";
    let line = section.lines().find_map(|line| line.trim().strip_prefix(command));
    line.unwrap().split(' ').collect()
}

fn shared_server() -> OpenBao {
    let server = OpenBao::start();
    server.request("PUT", "sys/policies/acl/node", &policy_for_all_nodes());
    server
}

impl World {
    async fn with_copies(vault: &str) -> Self {
        let temp_dir = tempfile::tempdir().unwrap();
        let backup = to_directory(&temp_dir.path().join("sets"));
        let cluster = Cluster::start_with(Setup {
            arguments: SHORT_LEASE,
            tables: format!("{backup}vault_copies = true\n{vault}"),
            ..Setup::default()
        })
        .await;
        let world = Self { cluster, temp_dir };
        world.until_copies_are_exported(&[]).await;
        world
    }

    async fn until_copies_are_exported(&self, from: &[&str]) {
        until_true("the export has the copies of all vaults", async || {
            let status = self.cluster.cli(&[from, &operator(&["status"])].concat()).await;
            let backups = &status[0]["backups"];
            backups["vault_copies_exported"] == true && backups["without_vault_copy"] == json!([])
        })
        .await;
    }

    /// Nothing prunes the destination, so it has every file that was ever uploaded.
    fn attack(&self, key_backends: &KeyBackends) -> Report {
        let args = Args {
            dir: vec![self.sets()],
            file: Vec::new(),
            vault: Vec::new(),
            memory: Vec::new(),
            key_backends: key_backends.clone(),
            without_vaults: true,
            plaintexts: true,
            person: Vec::new(),
            page_trials: 200_000_000,
        };
        let report = tokio::task::block_in_place(|| args.run()).unwrap();
        assert!(report.unread.is_empty(), "{:?}", report.unread);
        report
    }

    fn readable(&self, key_backends: &KeyBackends) -> Vec<&'static str> {
        let report = self.attack(key_backends);
        let names = ["anna", "bert", "carl"].into_iter();
        names.filter(|name| is_read(&report, name)).collect()
    }

    /// Returns the exit status of `eunoe verify receipt`, and the receipt's file.
    async fn verify_receipt(&self, new: &NewNode, erasure: &str) -> (Option<i32>, serde_json::Value) {
        let policy = self.temp_dir.path().join("policy");
        let receipt = self.temp_dir.path().join(format!("{erasure}.eunoe-receipt"));
        let endpoint = new.endpoint();
        for command in [
            [
                "erasure",
                "receipt",
                erasure,
                "-o",
                path(&receipt),
                "--tenant",
                TENANT,
            ]
            .as_slice(),
            &["audit", "policy", "-o", path(&policy)],
        ] {
            self.cluster
                .cli(&[&["--endpoint", &endpoint], command].concat())
                .await;
        }
        let verify = [
            "verify",
            "receipt",
            "--min-strength",
            "test",
            path(&receipt),
            "--policy",
            path(&policy),
        ];
        let (code, _) = offline(&self.cluster, &verify).await;
        (code, serde_json::from_slice(&fs::read(receipt).unwrap()).unwrap())
    }
}

/// Asserts that a receipt records the file in which the restore has noted the deletion of a node's keys.
fn assert_has_evidence(receipt: &serde_json::Value, data_dir: &Path) {
    use base64::prelude::{BASE64_STANDARD, Engine as _};
    let entries = receipt["entries"].as_array().unwrap().iter();
    let mut decommissioned = entries.filter(|entry| entry["role"] == "decommissioned");
    let leaf = BASE64_STANDARD.decode(decommissioned.next().unwrap()["entry"].as_str().unwrap());
    let leaf: serde_json::Value = serde_json::from_slice(&leaf.unwrap()).unwrap();
    let file = fs::read(data_dir.join(format!("lost-vault-{}.toml", leaf["node"]))).unwrap();
    assert_eq!(leaf["evidence"], BASE64_STANDARD.encode(Sha256::digest(file)));
    assert_eq!(leaf["kind"], "vault-reset");
}

async fn survive_the_loss_of_all_nodes(vault: &str, keys: &KeyBackends) {
    let world = World::with_copies(vault).await;
    let client = world.client().await;
    let anna = create_chat(&client, "anna").await;
    let bert = create_chat(&client, "bert").await;
    let carl = create_chat(&client, "carl").await;
    world.operate(&["backup"]).await;
    assert_eq!(world.readable(keys), ["anna", "bert", "carl"]);
    assert_eq!(world.readable(&KeyBackends::default()), [""; 0]);

    let erasure = erase(&client, subject("anna", true)).await;
    until_full_grade(&client, &erasure.id).await;
    world.until_copies_are_exported(&[]).await;
    world.cluster.kill_all().await;
    for node in 1..=3 {
        fs::remove_dir_all(world.cluster.node_dir(node)).unwrap();
    }
    assert_eq!(world.readable(keys), ["bert", "carl"]);

    let mut new = NewNode::configure(&world.cluster, 4, &[]);
    let refused = new.restore(&[]).await.unwrap_err();
    assert!(
        refused.contains("`--use-vault-copies` restores from"),
        "{refused}"
    );
    let refused = new
        .restore(&["--use-vault-copies", "--lost", "1"])
        .await
        .unwrap_err();
    assert!(
        refused.contains("of 2 old-cluster nodes; available: nodes 1."),
        "{refused}"
    );
    for _first_and_again in 0..2 {
        let restored = new.restore(&runbook_arguments()).await.unwrap();
        assert_eq!(
            restored.matches("are deleted: this node records").count(),
            3,
            "{restored}"
        );
        assert!(!restored.contains("no later erasure"), "{restored}");
    }
    assert_eq!(world.readable(keys), [""; 0], "the old root's keys are gone");
    let second = NewNode::configure(&world.cluster, 9, &[]);
    let refused = second.restore(&runbook_arguments()).await.unwrap_err();
    assert!(refused.contains("another restore, by node 4"), "{refused}");

    new.start();
    let client = new.client(&world.cluster, "platform", TENANT).await;
    assert_erased(&client, &anna).await;
    assert_intact(&client, &bert).await;
    assert_intact(&client, &carl).await;
    let erasure = erase(&client, subject("bert", true)).await;
    wait_for(&client, &erasure.id, ErasureState::Destroyed).await;
    let (code, receipt) = world.verify_receipt(&new, &erasure.id).await;
    assert_eq!((code, &receipt["grade"]), (Some(4), &json!("evidence")));
    assert_has_evidence(&receipt, &new.data_dir);
    world
        .until_copies_are_exported(&["--endpoint", &new.endpoint()])
        .await;
    assert_eq!(world.readable(keys), ["carl"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn e6_the_destination_and_a_key_server_restore_all_but_the_erased() {
    let server = shared_server();
    let keys = KeyBackends {
        transit: Some(server.options().address),
        credential_file: Some(server.token_file()),
        ..KeyBackends::default()
    };
    survive_the_loss_of_all_nodes(&server_config(&server), &keys).await;
}

#[test]
fn e6_the_destination_and_a_token_restore_all_but_the_erased() {
    let test = "restore::vault_copies::e6_the_destination_and_a_token_restore_all_but_the_erased";
    with_token(test, |token| {
        let options = token.options();
        let keys = KeyBackends {
            pkcs11: Some(options.module),
            token_label: Some(options.token),
            credential_file: Some(options.pin_file),
            ..KeyBackends::default()
        };
        let runtime = tokio::runtime::Runtime::new().unwrap();
        runtime.block_on(survive_the_loss_of_all_nodes(&token_config(token), &keys));
    });
}

/// Node 3 misses an erasure, so its copy counts with a deferred share. The new node has another key server.
#[tokio::test(flavor = "multi_thread")]
async fn two_credentials_suffice_and_the_evidence_waits_for_the_servers_retention() {
    let old_server = shared_server();
    let world = World::with_copies(&server_config(&old_server)).await;
    let client = world.client().await;
    let anna = create_chat(&client, "anna").await;
    let bert = create_chat(&client, "bert").await;
    world.operate(&["backup"]).await;
    world.cluster.kill(3).await;
    let erasure = erase(&client, subject("anna", true)).await;
    wait_for(&client, &erasure.id, ErasureState::Destroyed).await;
    world.cluster.kill_all().await;

    let new_server = shared_server();
    let mut new = NewNode::configure_with(&world.cluster, 4, &[], |config| {
        config.extend(toml::from_str::<toml::Table>(&server_config(&new_server)).unwrap());
    });
    let refused = new.restore(&runbook_arguments()).await.unwrap_err();
    assert!(refused.contains("available: none"), "{refused}");
    let file = world.temp_dir.path().join("old.toml");
    // As an editor on Windows saves it.
    let text = format!("\u{feff}{}retention_days = 30\n", server_config(&old_server));
    fs::write(&file, text.replace('\n', "\r\n")).unwrap();
    let old_vaults = [1, 3].map(|node| format!("--old-vault={node}={}", file.display()));
    let arguments = [
        runbook_arguments(),
        old_vaults.iter().map(String::as_str).collect(),
    ]
    .concat();
    let restored = new.restore(&arguments).await.unwrap();
    assert_eq!(
        restored.matches("the key server retains them until").count(),
        2,
        "{restored}"
    );
    assert!(
        restored.contains("copies of the vaults of nodes 2, so"),
        "{restored}"
    );
    let mut left = old_server.keys();
    left.retain(|name| !name.contains(CLAIM));
    assert!(
        !left.is_empty() && left.iter().all(|name| name.starts_with("eunoe-2-")),
        "{left:?}"
    );

    // The old nodes' disks were not lost after all.
    let (mut child, _) = world.cluster.start_as_child(1).await;
    let exit = tokio::time::timeout(WAIT_TIMEOUT, child.wait()).await;
    assert!(!exit.expect("the old node exits").unwrap().success());
    assert!(world.cluster.log(1).contains("node 4 has claimed it"));

    new.start();
    let client = new.client(&world.cluster, "platform", TENANT).await;
    assert_erased(&client, &anna).await;
    assert_intact(&client, &bert).await;
    let erasure = erase(&client, subject("bert", true)).await;
    until_true("the new node has attested", async || {
        let now = client.erasures().get(&erasure.id).await.unwrap();
        assert!(
            now.state() != ErasureState::Destroyed,
            "the old keys are still retained"
        );
        now.state() == ErasureState::Rekeyed && now.missing_nodes == [1, 2, 3]
    })
    .await;
    let endpoint = new.endpoint();
    let decommission = [
        "decommission",
        "2",
        "--evidence",
        path(&file),
        "--recorded-by",
        "operations",
    ];
    let command = [
        &["--endpoint", &endpoint][..],
        &operator(&decommission),
        &["--kind", "medium-destroyed"],
    ];
    let refused = world.cluster.cli_refused(&command.concat()).await;
    assert!(
        refused["message"]
            .as_str()
            .unwrap()
            .contains("must be vault-reset"),
        "{refused}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_cluster_that_is_declared_lost_stops() {
    let server = shared_server();
    let world = World::with_copies(&server_config(&server)).await;
    let anna = create_chat(&world.client().await, "anna").await;
    world.operate(&["backup"]).await;
    let mut new = NewNode::configure(&world.cluster, 4, &[]);
    let refused = new.restore(&runbook_arguments()).await.unwrap_err();
    assert!(refused.contains("of the old cluster is running"), "{refused}");
    assert!(!server.keys().iter().any(|name| name.contains(CLAIM)));

    // Paused nodes cannot be told from lost ones.
    let signal_all = |signal| (1..=3).for_each(|node| world.cluster.process(node).signal(signal));
    signal_all(rustix::process::Signal::STOP);
    let restored = new.restore(&runbook_arguments()).await;
    signal_all(rustix::process::Signal::CONT);
    restored.unwrap();
    until_true("the old nodes have stopped", async || {
        world.cluster.alive().is_empty()
    })
    .await;
    new.start();
    assert_intact(&new.client(&world.cluster, "platform", TENANT).await, &anna).await;
}
