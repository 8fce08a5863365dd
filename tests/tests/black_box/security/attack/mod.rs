//! Checks what an attacker can read with everything that nodes ever stored and the remaining keys.

mod absent;
mod backups;
mod disks;
mod events;
mod memory;
mod moved;
mod records;
pub(crate) mod removed;

use std::path::{Path, PathBuf};

use eunoe_attack::args::Args;
use eunoe_attack::{KeyBackends, Report, Tally};
use eunoe_tests::cluster::Cluster;
use eunoe_tests::forensics::copy_dir;
use tempfile::TempDir;

use crate::erasure::MESSAGES;

/// Number of vaults needed to reconstruct a root.
const ROOT_THRESHOLD: usize = 2;
/// Maximum number of trial decryptions on pages that no known key decrypts.
const PAGE_TRIALS: u64 = 200_000_000;

/// Copies of the data directories of all nodes at one point in time.
struct Copies {
    temp_dir: TempDir,
    nodes: Vec<u64>,
}

impl Copies {
    /// Stops the nodes, copies their directories and restarts them.
    async fn of(cluster: &mut Cluster) -> Self {
        cluster.stop().await;
        let copies = Self::of_stopped(cluster, cluster.nodes());
        cluster.start_again().await;
        copies
    }

    /// Copies the directories of stopped nodes.
    fn of_stopped(cluster: &Cluster, nodes: Vec<u64>) -> Self {
        let temp_dir = tempfile::Builder::new()
            .prefix("eunoe-copies-")
            .tempdir()
            .unwrap();
        for node in &nodes {
            copy_dir(&cluster.data_dir(*node), &temp_dir.path().join(node.to_string()));
        }
        Self { temp_dir, nodes }
    }

    fn dirs(&self) -> impl Iterator<Item = PathBuf> {
        self.nodes
            .iter()
            .map(|node| self.temp_dir.path().join(node.to_string()))
    }

    fn vaults(&self) -> impl Iterator<Item = PathBuf> {
        self.dirs().map(|dir| dir.join("vault"))
    }

    fn file(&self, name: &str) -> PathBuf {
        self.temp_dir.path().join(name)
    }
}

/// Runs the recovery tool on all copied directories without their vaults, plus the given vaults and memory
/// dumps.
fn attack(copies: &[&Copies], vaults: &[PathBuf], memory_dumps: &[PathBuf]) -> Report {
    attack_on_people(copies, vaults, memory_dumps, &[])
}

/// Like [`attack`], and also looks for these names in the audit events.
fn attack_on_people(
    copies: &[&Copies],
    vaults: &[PathBuf],
    memory_dumps: &[PathBuf],
    names: &[&str],
) -> Report {
    let args = Args {
        dir: copies.iter().flat_map(|copies| copies.dirs()).collect(),
        file: Vec::new(),
        vault: vaults.to_vec(),
        memory: memory_dumps.to_vec(),
        key_backends: KeyBackends::default(),
        without_vaults: true,
        plaintexts: true,
        person: names.iter().map(|name| (*name).to_owned()).collect(),
        page_trials: PAGE_TRIALS,
    };
    let report = tokio::task::block_in_place(|| args.run()).unwrap();
    assert!(report.unread.is_empty(), "{:?}", report.unread);
    assert_eq!(report.strange_secrets, 0);
    let keys = &report.keys;
    let messages = &report.messages;
    eprintln!("roots {:?}, keys {keys:?}, messages {messages:?}", report.roots);
    eprintln!("memory {:?}: {:?}", report.memory_keys, report.memory);
    report
}

/// Whether any of a person's messages, or their name, was recovered.
pub(crate) fn is_read(report: &Report, name: &str) -> bool {
    let prefix = format!("{name} wrote ");
    let mut texts = report.texts.iter();
    texts.any(|text| text.text.starts_with(&prefix) || text.text == format!("visitor/{name}"))
}

/// Asserts that `people` conversations in `state` were recovered completely (`read`) or not at all.
fn assert_tally(report: &Report, state: &str, people: u64, read: bool) {
    let of = |count: u64| Tally {
        read: if read { count } else { 0 },
        partly: 0,
        unread: if read { 0 } else { count },
    };
    assert_eq!(
        Report::tally(&report.messages, state),
        of(people * MESSAGES),
        "{state}"
    );
    // A conversation has one name and one participant; a retried request encrypts its names again. The person
    // and the conversation each have a key; the live keys also include a day key and the tenant key.
    for tally in [
        Report::tally(&report.names, state),
        Report::tally(&report.keys, state),
    ] {
        let (hit, missed) = if read {
            (tally.read, tally.unread)
        } else {
            (tally.unread, tally.read)
        };
        assert!(
            hit >= people * 2 && missed + tally.partly == 0,
            "{state}: {tally:?}"
        );
    }
}

fn write(path: &Path, bytes: &[u8]) -> PathBuf {
    std::fs::write(path, bytes).unwrap();
    path.to_owned()
}
