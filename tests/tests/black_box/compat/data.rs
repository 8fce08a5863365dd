//! Data directories, backups, receipts and logs that a release wrote.

use std::fs;
use std::path::PathBuf;

use eunoe_tests::cluster::{Cluster, Setup, programs};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::process::Command;

use super::{Cli, Release, THIRD_APPEND, assert_same, stdout_of};
use crate::erasure::SHORT_LEASE;
use crate::operations::upgrade::run_from_now_on;
use crate::restore::to_directory;
use crate::restore::world::{HandOverProcess, NewNode};

/// A cluster of a release, and what the release wrote to it.
pub(super) struct ReleasedData {
    pub(super) cluster: Cluster,
    release: Release,
    /// Holds the link to the nodes' program, and the backups.
    directory: TempDir,
    erased_id: String,
    /// The result of [`Self::read`] on the released nodes.
    expected: Vec<Vec<Value>>,
}

impl ReleasedData {
    pub(super) async fn start(release: Release) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let eunoed = directory.path().join("eunoed");
        run_from_now_on(&eunoed, &release.program("eunoed"));
        let cluster = Cluster::start_with(Setup {
            eunoed,
            arguments: SHORT_LEASE,
            tables: to_directory(&directory.path().join("sets")),
            ..Setup::default()
        })
        .await;
        Self {
            cluster,
            release,
            directory,
            erased_id: String::new(),
            expected: Vec::new(),
        }
    }

    /// Restarts the nodes with this build.
    pub(super) async fn upgrade(&mut self) {
        self.cluster.stop().await;
        run_from_now_on(&self.directory.path().join("eunoed"), &programs::eunoed());
        self.cluster.start_again().await;
    }

    /// The directories that hold the nodes' files and the backups.
    fn directories(&self) -> [PathBuf; 2] {
        [self.cluster.dir(), self.directory.path().join("sets")]
    }

    /// Stops the cluster and copies its files, because this build changes the files that it runs on.
    pub(super) async fn stop_and_copy(&self) {
        self.cluster.stop().await;
        for directory in self.directories() {
            let copy = directory.with_extension("copy");
            stdout_of(Command::new("cp").arg("-a").arg(directory).arg(copy)).await;
        }
    }

    /// Kills the nodes and puts back the files that the release wrote.
    pub(super) async fn return_to_copy(&self) {
        self.cluster.kill_all().await;
        for directory in self.directories() {
            fs::remove_dir_all(&directory).unwrap();
            fs::rename(directory.with_extension("copy"), &directory).unwrap();
        }
    }

    /// Stores two conversations, makes a backup, and then erases one of them.
    pub(super) async fn write(&mut self) {
        let [old, _] = Cli::both(self.release, &self.cluster);
        old.store_chat("kept").await;
        old.store_chat("erased").await;
        old.run("retention put short --messages 30").await;
        self.erased_id = old.run("conversation show --ref erased").await[0]["id"]
            .as_str()
            .unwrap()
            .to_owned();
        old.run("cluster backup --role operator").await;
        old.erase_with_evidence("erased").await;
        // The first releases know only this name of `--state`.
        let state = if self.release.version < 16 {
            "--remember"
        } else {
            "--state"
        };
        old.run(&format!(
            "audit monitor erased.log --policy erased.policy {state} erased.state"
        ))
        .await;
        self.expected = self.read(&old, "--node 1").await;
        assert_eq!(self.expected[0][0]["text"], "edited");
        assert_eq!(self.expected[1][0]["state"], "ERASED");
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

    /// Compares a result of [`Self::read`] with the release's. The erased conversation may have lost its rows by now.
    /// If the release had deleted them, a restore brings them back for a while, without their content.
    fn assert_unchanged(&self, read: &[Vec<Value>]) {
        let mut read = read.to_vec();
        let mut expected = self.expected.clone();
        if read[1] == self.positions(&read[1]) {
            expected[1] = self.positions(&expected[1]);
        } else if expected[1] == self.positions(&expected[1]) {
            for key in ["text", "author", "attachments"] {
                assert!(
                    read[1].iter().all(|message| message[key].is_null()),
                    "{:?}",
                    read[1]
                );
            }
            read[1] = self.positions(&read[1]);
        }
        assert_same(&read, &expected);
    }

    /// What is left of the erased conversation's messages once its rows are deleted.
    fn positions(&self, messages: &[Value]) -> Vec<Value> {
        let last = &messages.last().unwrap()["time_ms"];
        let position = |seq: usize| {
            let id = format!("{}{seq:016x}", &self.erased_id[..16]);
            json!({"from": "visitor", "id": id, "seq": seq, "state": "ERASED", "time_ms": last})
        };
        (1..=messages.len()).map(position).collect()
    }

    /// Checks the files of these stopped nodes, starts this build on them, and compares what each returns. Each must
    /// also recognise the repeat of an append that the release stored.
    pub(super) async fn open_directories(&mut self, nodes: &[u64]) {
        let [_, new] = Cli::both(self.release, &self.cluster);
        new.verify_evidence("erased").await;
        for &node in nodes {
            let (is_sound, findings) = self.cluster.fsck(node).await;
            assert!(is_sound, "{findings}");
        }
        run_from_now_on(&self.directory.path().join("eunoed"), &programs::eunoed());
        self.cluster.restart(nodes).await;
        for node in nodes {
            let repeated = &new.run(&format!("{THIRD_APPEND} --ref kept --node {node}")).await[0];
            assert_eq!(
                [&repeated["replayed"], &repeated["seq"]],
                [&json!(true), &json!(3)]
            );
            self.assert_unchanged(&self.read(&new, &format!("--node {node}")).await);
        }
    }

    /// The log that this build continues must extend the copy and the monitor's state that the release wrote.
    pub(super) async fn assert_log_continues(&self) {
        let [_, new] = Cli::both(self.release, &self.cluster);
        new.erase_with_evidence("kept").await;
        new.run("audit fetch erased.log").await;
        new.run("audit monitor erased.log --policy kept.policy --state erased.state")
            .await;
    }

    /// Pruning removes the release's backup sets, which name no realm, and an unfinished one of that form.
    pub(super) async fn assert_backups_are_pruned(&self) {
        let sets = self.directory.path().join("sets");
        fs::create_dir_all(sets.join("data/000000000000001-1/group-1")).unwrap();
        let [_, new] = Cli::both(self.release, &self.cluster);
        let operator = new.with("--role operator --node 1");
        let backup = operator.run("cluster backup").await.remove(0);
        operator.run("cluster backups prune --keep 1").await;
        let left = fs::read_dir(sets.join("data")).unwrap();
        let left = Vec::from_iter(left.map(|set| set.unwrap().file_name()));
        assert_eq!(left, [backup["sets"][0]["name"].as_str().unwrap()]);
    }

    /// Restores the stopped cluster's backup with this build and these nodes' vaults, and compares what the new
    /// node returns.
    pub(super) async fn restore(&self, vaults: &[u64]) -> NewNode {
        let mut node = NewNode::configure(&self.cluster, 5, &[]);
        let mut holders = Vec::new();
        for &holder in vaults {
            holders.push(HandOverProcess::start(&self.cluster, holder, &node).await);
        }
        node.restore(&[]).await.unwrap();
        for holder in holders {
            holder.done().await;
        }
        node.start();
        node.client(&self.cluster, "platform", "demo").await;
        let [_, new] = Cli::both(self.release, &self.cluster);
        let endpoint = format!("--endpoint {}", node.endpoint());
        self.assert_unchanged(&self.read(&new, &endpoint).await);
        node
    }
}

/// The check for a release that stores no records.
pub(super) async fn directories_evidence_and_a_backup_open_whole(release: Release) {
    let mut data = ReleasedData::start(release).await;
    data.write().await;
    data.stop_and_copy().await;
    data.open_directories(&[1, 2, 3]).await;
    data.assert_log_continues().await;
    data.return_to_copy().await;
    data.restore(&[1, 2, 3]).await;
}

fn find_attachment(message: &Value) -> Option<&str> {
    message["attachments"][0]["id"].as_str()
}
