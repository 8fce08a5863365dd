//! Receipts across a restore, for erasures in the old incarnation and in the new one.

use std::path::PathBuf;

use eunoe_client::Client;
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::until_true;

use super::world::{HandsOver, NewNode};
use super::{World, to_directory};
use crate::erasure::{TENANT, assert_erased, erase, in_full, subject, talk};
use crate::transparency::receipts::{offline, path};

/// What an auditor receives: a receipt and its policy.
struct Given {
    policy: PathBuf,
    receipt: PathBuf,
}

impl Given {
    async fn get(world: &World, from: &[&str], erasure: &str, name: &str) -> Self {
        let file = |kind| world.place.path().join(format!("{name}.{kind}"));
        let (policy, receipt) = (file("policy"), file("eunoe-receipt"));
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
        let (receipt, policy) = (path(&self.receipt), path(&self.policy));
        let verify = ["verify", "receipt", receipt, "--policy", policy, "--purged"];
        offline(&world.cluster, &verify).await
    }
}

/// Erases a person and waits until all nodes have attested the destruction and purged their files.
async fn erase_wholly(client: &Client, name: &str) -> String {
    let erasure = erase(client, subject(name, true)).await.id;
    in_full(client, &erasure).await;
    until_purged(client, &erasure).await;
    erasure
}

async fn until_purged(client: &Client, erasure: &str) {
    until_true("all nodes attest that their files are purged", async || {
        let erasure = client.erasures().get(erasure).await.unwrap();
        erasure.purge_time.is_some()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn receipts_of_both_lives_hold_and_files_are_purged_by_the_word_of_the_nodes_of_now() {
    let place = tempfile::tempdir().unwrap();
    let cluster = Cluster::start_with(Setup {
        arguments: &["--epoch-period", "86400", "--lease", "5", "--purge-deadline", "2"],
        tables: to_directory(&place.path().join("sets")),
        ..Setup::default()
    })
    .await;
    let world = World { cluster, place };
    let client = world.client().await;
    let anna = talk(&client, "anna").await;
    talk(&client, "bert").await;
    // This backup restores Anna's ciphertext, which must stay unreadable.
    let data = world.operate(&["backup"]).await["sets"][0]["name"].clone();
    let first = erase_wholly(&client, "anna").await;
    let before = Given::get(&world, &[], &first, "before").await;
    world.operate(&["backup"]).await;
    world.cluster.stop().await;

    let mut new = NewNode::configure(&world.cluster, 4, &[]);
    let mut holders = Vec::new();
    for node in 1..=3 {
        holders.push(HandsOver::begin(&world.cluster, node, &new).await);
    }
    new.restore(&["--data", data.as_str().unwrap()]).await.unwrap();
    for holder in holders {
        holder.done().await;
    }
    new.start();
    let client = new.client(&world.cluster, "platform", TENANT).await;
    assert_erased(&client, &anna).await;
    let second = erase_wholly(&client, "bert").await;
    until_purged(&client, &first).await;
    let endpoint = new.endpoint();
    let from = ["--endpoint", &endpoint];
    let again = Given::get(&world, &from, &first, "again").await;
    let after = Given::get(&world, &from, &second, "after").await;

    for (given, purged) in [(&before, "[1,2,3]"), (&again, "[4]"), (&after, "[4]")] {
        let (code, said) = given.verify(&world).await;
        assert_eq!(code, Some(0), "{said}");
        assert!(said.contains(&format!("\"purged\":{purged}")), "{said}");
        assert!(said.contains("\"grade\":\"full\""), "{said}");
    }
    // A receipt from the old incarnation does not verify against the new incarnation's policy.
    let mixed = Given {
        policy: after.policy,
        receipt: before.receipt,
    };
    let (code, said) = mixed.verify(&world).await;
    assert!(code == Some(3) && said.contains("V1"), "{said}");
}
