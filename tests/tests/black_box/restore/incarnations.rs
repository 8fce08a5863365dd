//! Receipts across a restore, for erasures in the old incarnation and in the new one.

use std::path::PathBuf;

use eunoe_client::Client;
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::until_true;

use super::world::{HandOverProcess, NewNode};
use super::{World, to_directory};
use crate::erasure::{TENANT, assert_erased, create_chat, erase, subject, until_full_grade};
use crate::transparency::receipts::{offline, path};

/// What an auditor receives: a receipt and its policy.
struct ReceiptFiles {
    policy: PathBuf,
    receipt: PathBuf,
}

impl ReceiptFiles {
    async fn get(world: &World, from: &[&str], erasure: &str, name: &str) -> Self {
        let file = |kind| world.temp_dir.path().join(format!("{name}.{kind}"));
        let policy = file("policy");
        let receipt = file("eunoe-receipt");
        for command in [
            ["audit", "policy", "-o", path(&policy)].as_slice(),
            &["erasure", "receipt", erasure, "-o", path(&receipt)],
        ] {
            world.cluster.cli(&[from, command].concat()).await;
        }
        Self { policy, receipt }
    }

    /// Runs `eunoe verify receipt --purged` and returns its exit code and output.
    async fn verify(&self, world: &World) -> (Option<i32>, String) {
        let receipt = path(&self.receipt);
        let policy = path(&self.policy);
        let verify = [
            "verify",
            "receipt",
            "--min-strength",
            "test",
            receipt,
            "--policy",
            policy,
            "--purged",
        ];
        offline(&world.cluster, &verify).await
    }
}

/// Erases a person and waits until all nodes have attested the destruction and purged their files.
async fn erase_and_purge(client: &Client, name: &str) -> String {
    let erasure = erase(client, subject(name, true)).await.id;
    until_full_grade(client, &erasure).await;
    until_purged(client, &erasure).await;
    erasure
}

pub(super) async fn until_purged(client: &Client, erasure: &str) {
    until_true("all nodes attest that their files are purged", async || {
        let erasure = client.erasures().get(erasure).await.unwrap();
        erasure.purge_time.is_some()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn receipts_of_both_incarnations_verify_and_current_nodes_attest_purges() {
    let temp_dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start_with(Setup {
        arguments: &["--epoch-period", "86400", "--lease", "5", "--purge-deadline", "2"],
        tables: to_directory(&temp_dir.path().join("sets")),
        ..Setup::default()
    })
    .await;
    let world = World { cluster, temp_dir };
    let client = world.client().await;
    let anna = create_chat(&client, "anna").await;
    create_chat(&client, "bert").await;
    // This backup restores Anna's ciphertext, which must stay unreadable.
    let data = world.operate(&["backup"]).await["sets"][0]["name"].clone();
    let first = erase_and_purge(&client, "anna").await;
    let before = ReceiptFiles::get(&world, &[], &first, "before").await;
    world.operate(&["backup"]).await;
    world.cluster.stop().await;

    let mut new = NewNode::configure(&world.cluster, 4, &[]);
    let mut holders = Vec::new();
    for node in 1..=3 {
        holders.push(HandOverProcess::start(&world.cluster, node, &new).await);
    }
    new.restore(&["--data", data.as_str().unwrap()]).await.unwrap();
    for holder in holders {
        holder.done().await;
    }
    new.start();
    let client = new.client(&world.cluster, "platform", TENANT).await;
    assert_erased(&client, &anna).await;
    let second = erase_and_purge(&client, "bert").await;
    until_purged(&client, &first).await;
    let endpoint = new.endpoint();
    let from = ["--endpoint", &endpoint];
    let again = ReceiptFiles::get(&world, &from, &first, "again").await;
    let after = ReceiptFiles::get(&world, &from, &second, "after").await;

    for (files, purged) in [(&before, "[1,2,3]"), (&again, "[4]"), (&after, "[4]")] {
        let (code, output) = files.verify(&world).await;
        assert_eq!(code, Some(0), "{output}");
        assert!(output.contains(&format!("\"purged\":{purged}")), "{output}");
        assert!(output.contains("\"grade\":\"full\""), "{output}");
    }
    // A receipt from the old incarnation does not verify against the new incarnation's policy.
    let mixed = ReceiptFiles {
        policy: after.policy,
        receipt: before.receipt,
    };
    let (code, output) = mixed.verify(&world).await;
    assert!(code == Some(3) && output.contains("V1"), "{output}");
}
