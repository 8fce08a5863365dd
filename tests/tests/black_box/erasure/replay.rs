//! E7: a node is started from files that predate an erasure.

use std::fs;
use std::path::Path;

use eunoe_tests::cluster::Cluster;
use eunoe_tests::forensics::copy_dir;
use eunoe_tests::wait::until_true;

use super::shares::until_shared_among;
use super::{
    SHORT_LEASE, TENANT, assert_erased, assert_intact, create_chat, erase, start, subject, until_full_grade,
};
use crate::faults::partition::{assert_erased_from_start_up, short_timeout_client};
use crate::faults::steps::list;

const NODE: u64 = 3;
/// The process log.
const LOG: &str = "eunoed.log";
const VAULT: &str = "vault";
const ROLLBACK_NOTICE: &str = "the vault was rolled back to a copy";

/// Which of a node's files are rolled back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OldFiles {
    /// The states and snapshots of its groups. The Raft log stays current.
    States,
    /// All files except the vault.
    AllButVault,
    /// All files.
    Everything,
}

impl OldFiles {
    fn includes(self, file: &str) -> bool {
        match self {
            Self::States => file == "state",
            Self::AllButVault => file != LOG && file != VAULT,
            Self::Everything => file != LOG,
        }
    }

    /// Replaces the current files with the old ones.
    fn roll_back(self, from: &Path, to: &Path) {
        let names = |dir: &Path| {
            let entries = fs::read_dir(dir).unwrap();
            let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
            names.filter(|name| self.includes(name)).collect::<Vec<String>>()
        };
        for name in names(to) {
            let path = to.join(&name);
            if path.is_dir() {
                fs::remove_dir_all(&path).unwrap();
            } else {
                fs::remove_file(&path).unwrap();
            }
        }
        let names = names(from);
        assert!(!names.is_empty(), "no file to roll back");
        for name in names {
            if from.join(&name).is_dir() {
                copy_dir(&from.join(&name), &to.join(&name));
            } else {
                fs::copy(from.join(&name), to.join(&name)).unwrap();
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn e7_node_started_from_old_files_shows_nothing_erased_and_converges() {
    let mut cluster = start(SHORT_LEASE).await;
    let mut client = cluster.client(TENANT).await;
    let kept = create_chat(&client, "kept").await;
    let mut erased = Vec::new();
    let mut live = vec![kept];
    for old in [OldFiles::States, OldFiles::AllButVault, OldFiles::Everything] {
        let name = format!("{old:?}");
        let anna = create_chat(&client, &name).await;
        cluster.terminate(NODE).await;
        let dir = tempfile::tempdir().unwrap();
        copy_dir(&cluster.node_dir(NODE), dir.path());
        cluster.restart(&[NODE]).await;
        let node_client = short_timeout_client(&cluster, NODE).await;
        // The following changes are in none of the old files.
        assert_intact(&node_client, &anna).await;
        let erasure = erase(&client, subject(&name, true)).await;
        until_full_grade(&client, &erasure.id).await;
        live.push(create_chat(&client, &format!("{name}-later")).await);

        // The leader must not know the previous position of a Raft log that was rolled back: see
        // docs/adr/0001-openraft-version.md.
        match old {
            OldFiles::States => cluster.terminate(NODE).await,
            OldFiles::AllButVault | OldFiles::Everything => {
                // Stop this node first, so that both others have everything that it acknowledged and is about
                // to forget.
                cluster.terminate(NODE).await;
                live.push(create_chat(&client, &format!("{name}-last")).await);
                cluster.stop().await;
            }
        }
        let notices = cluster.log(NODE).matches(ROLLBACK_NOTICE).count();
        let current = list(&cluster.node_dir(NODE).join(VAULT));
        old.roll_back(dir.path(), &cluster.node_dir(NODE));
        let before = list(&cluster.node_dir(NODE).join(VAULT));
        assert_eq!(
            before != current,
            old == OldFiles::Everything,
            "{old:?}: {before:?}"
        );
        // Read continuously, from before the node is up until it responds.
        let read = assert_erased_from_start_up(&node_client, &anna);
        let again = assert_erased_from_start_up(&node_client, &anna);
        let up = async {
            match old {
                OldFiles::States => cluster.restart(&[NODE]).await,
                OldFiles::AllButVault | OldFiles::Everything => cluster.start_again().await,
            }
        };
        tokio::join!(up, read, again);
        client = cluster.client(TENANT).await;
        erased.push(anna);
        assert_matches_peers(&mut cluster, &live, &erased).await;
        let noticed = cluster.log(NODE).matches(ROLLBACK_NOTICE).count() > notices;
        assert_eq!(noticed, old == OldFiles::Everything, "{old:?}");
    }
    cluster.stop().await;
    for node in cluster.nodes() {
        let (sound, findings) = cluster.fsck(node).await;
        assert!(sound, "fsck finds damage on node {node}: {findings}");
    }
}

/// Asserts that the node shows the same data as the others, has applied as much, and holds only a share of
/// the current root.
async fn assert_matches_peers(cluster: &mut Cluster, live: &[String], erased: &[String]) {
    for node in cluster.nodes() {
        let node_client = cluster.client_of(node, TENANT).await;
        for id in live {
            assert_intact(&node_client, id).await;
        }
        for id in erased {
            assert_erased(&node_client, id).await;
        }
    }
    until_shared_among(cluster, &[1, 2, 3]).await;
    until_true("the node catches up with another node", async || {
        let applied = async |node: u64| {
            let groups = cluster.status_of(node).await.groups;
            groups.iter().map(|group| group.applied).collect::<Vec<u64>>()
        };
        let others = applied(1).await;
        let mine = applied(NODE).await;
        mine.iter().zip(&others).all(|(mine, other)| mine >= other)
    })
    .await;
    let vault = async |node: u64| list(&cluster.node_dir(node).join(VAULT));
    until_true("every vault has one share, all of the same root", async || {
        let first = vault(1).await;
        first.len() == 1 && vault(2).await == first && vault(NODE).await == first
    })
    .await;
}
