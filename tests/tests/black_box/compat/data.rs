//! Data directories, backups, receipts and logs that the last release wrote.

use std::fs;

use eunoe_tests::cluster::{Cluster, Setup, programs};
use serde_json::Value;
use tempfile::TempDir;

use super::{Cli, released};
use crate::erasure::SHORT_LEASE;
use crate::operations::upgrade::run_from_now_on;
use crate::restore::to_directory;
use crate::restore::world::{HandOverProcess, NewNode};

/// A stopped cluster of the release, with one conversation kept, one erased, and a backup from before the
/// erasure.
struct ReleasedData {
    cluster: Cluster,
    directory: TempDir,
    erased_id: String,
    /// The result of [`Self::read`] on the released nodes.
    expected: Vec<Vec<Value>>,
}

impl ReleasedData {
    async fn write() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let eunoed = directory.path().join("eunoed");
        run_from_now_on(&eunoed, &released("eunoed"));
        let cluster = Cluster::start_with(Setup {
            eunoed,
            arguments: SHORT_LEASE,
            tables: to_directory(&directory.path().join("sets")),
            ..Setup::default()
        })
        .await;
        let [old, _] = Cli::both(&cluster);
        old.store_chat("kept").await;
        old.store_chat("erased").await;
        old.run("retention put short --messages 30").await;
        let erased_id = old.run("conversation show --ref erased").await[0]["id"]
            .as_str()
            .unwrap()
            .to_owned();
        old.run("cluster backup --role operator").await;
        old.erase_with_evidence("erased").await;
        let mut data = Self {
            cluster,
            directory,
            erased_id,
            expected: Vec::new(),
        };
        data.expected = data.read(&old, "--node 1").await;
        assert_eq!(data.expected[0][0]["text"], "edited");
        assert_eq!(data.expected[1][0]["state"], "ERASED");
        data.cluster.stop().await;
        data
    }

    /// Reads everything through one node, and compares the attachment with its source.
    async fn read(&self, cli: &Cli, node: &str) -> Vec<Vec<Value>> {
        let kept = cli.run(&format!("read --ref kept {node}")).await;
        let id = find_attachment(&kept[3]).expect("the fourth message has an attachment");
        cli.run(&format!("attach get --ref kept {id} -o download {node}"))
            .await;
        let file = |name| self.cluster.dir().join(name);
        assert_eq!(
            fs::read(file("download")).unwrap(),
            fs::read(file("attachment")).unwrap()
        );
        fs::remove_file(file("download")).unwrap();
        vec![
            kept,
            cli.run(&format!("read --id {} {node}", self.erased_id)).await,
            cli.run(&format!("conversation show --ref kept {node}")).await,
            cli.run(&format!("retention list {node}")).await,
        ]
    }
}

fn find_attachment(message: &Value) -> Option<&str> {
    message["attachments"][0]["id"].as_str()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn released_data_directories_and_evidence_open_whole() {
    let mut data = ReleasedData::write().await;
    let [old, new] = Cli::both(&data.cluster);
    new.verify_evidence("erased").await;
    for node in 1..=3 {
        let (is_sound, findings) = data.cluster.fsck(node).await;
        assert!(is_sound, "{findings}");
    }
    run_from_now_on(&data.directory.path().join("eunoed"), &programs::eunoed());
    data.cluster.start_again().await;
    for node in 1..=3 {
        assert_eq!(data.read(&old, &format!("--node {node}")).await, data.expected);
    }
    // The log that this build continues must extend the copy that the release wrote.
    new.erase_with_evidence("kept").await;
    new.run("audit fetch erased.log").await;
    old.run("audit monitor erased.log --policy kept.policy --remember erased.state")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make compat"]
async fn a_released_backup_restores_whole() {
    let data = ReleasedData::write().await;
    let mut node = NewNode::configure(&data.cluster, 5, &[]);
    let mut holders = Vec::new();
    for holder in 1..=3 {
        holders.push(HandOverProcess::start(&data.cluster, holder, &node).await);
    }
    node.restore(&[]).await.unwrap();
    for holder in holders {
        holder.done().await;
    }
    node.start();
    node.client(&data.cluster, "platform", "demo").await;
    let [old, _] = Cli::both(&data.cluster);
    let endpoint = format!("--endpoint {}", node.endpoint());
    assert_eq!(data.read(&old, &endpoint).await, data.expected);
}
