//! An in-process cluster: real Raft, real logs on disk, state in memory or in RocksDB, and connections that
//! can be cut.

pub(crate) mod ledger;
pub(crate) mod net;

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use eunoe_core::Effect;
use eunoe_raft::{Blocking, GroupHandle, Node, NodeParts, ProposeError, RaftConfig, RaftNode, StateObserver};
use eunoe_store::{
    LogEngine as _, MemStates, RocksOptions, RocksStates, SegmentLog, SegmentLogOptions, StateFactory,
};
use eunoe_types::{GroupId, NodeId};
use tempfile::TempDir;
use tokio::time::{sleep, timeout};

use ledger::Ledger;
use net::{Link, Net};

pub(crate) const GROUP: GroupId = GroupId(1);
/// Long enough for the slowest machine. Only a failing test waits this long.
pub(crate) const TIMEOUT: Duration = Duration::from_mins(1);
const POLL: Duration = Duration::from_millis(10);

/// Returns timeouts that keep leaders stable on a busy machine.
pub(crate) fn config() -> RaftConfig {
    RaftConfig {
        heartbeat_interval: Duration::from_millis(100),
        election_timeout_min: Duration::from_millis(1_000),
        election_timeout_max: Duration::from_millis(2_000),
        configured_members: (1..=7).map(NodeId).collect(),
        ..RaftConfig::fast()
    }
}

/// Counts the snapshots that replaced the state.
#[derive(Default)]
pub(crate) struct Observer {
    pub(crate) replacing: AtomicU64,
    pub(crate) replaced: AtomicU64,
    /// The node that a replica table would not list, or 0 without a table.
    pub(crate) unlisted: AtomicU64,
}

impl StateObserver for Observer {
    fn applied(&self, _group: GroupId, _effects: &[Effect]) {}

    fn may_lead(&self, _group: GroupId, node: NodeId) -> Option<bool> {
        let unlisted = self.unlisted.load(Ordering::SeqCst);
        (unlisted != 0).then_some(node.0 != unlisted)
    }

    fn replacing(&self, _group: GroupId) {
        self.replacing.fetch_add(1, Ordering::SeqCst);
    }

    fn replaced(&self, _group: GroupId) {
        self.replaced.fetch_add(1, Ordering::SeqCst);
    }
}

pub(crate) struct Member {
    pub(crate) raft: RaftNode,
    pub(crate) group: GroupHandle,
    pub(crate) observer: Arc<Observer>,
}

/// State stores of one node.
pub(crate) trait States: StateFactory + Sized {
    fn at(dir: &Path) -> Self;

    /// Applies the effect of a crash, after the node has stopped.
    fn crash(&self);
}

impl States for MemStates {
    fn at(dir: &Path) -> Self {
        MemStates::new(dir.to_owned())
    }

    /// Discards everything that was not flushed.
    fn crash(&self) {
        MemStates::crash(self, 0);
    }
}

impl States for RocksStates {
    fn at(dir: &Path) -> Self {
        RocksStates::new(dir, &RocksOptions::default()).unwrap()
    }

    /// RocksDB flushes when it is closed.
    fn crash(&self) {}
}

/// A cluster with state in memory.
pub(crate) type MemCluster = Cluster<MemStates>;

pub(crate) struct Cluster<S> {
    pub(crate) net: Arc<Net>,
    pub(crate) config: RaftConfig,
    members: BTreeMap<u64, Member>,
    states: BTreeMap<u64, Arc<S>>,
    dir: TempDir,
}

pub(crate) fn peer(id: u64) -> Node {
    Node {
        address: format!("node-{id}:1"),
        spki_sha256: [u8::try_from(id).unwrap(); 32],
    }
}

/// Builds a command: the number that identifies it in the ledger, then `bytes` bytes of padding.
pub(crate) fn command(number: u64, bytes: usize) -> Bytes {
    let mut command = number.to_be_bytes().to_vec();
    command.resize(8 + bytes, 0xAB);
    command.into()
}

/// Waits until `condition` holds, and fails the test on timeout.
pub(crate) async fn eventually(what: &str, mut condition: impl FnMut() -> bool) {
    let waited = timeout(TIMEOUT, async {
        while !condition() {
            sleep(POLL).await;
        }
    });
    assert!(waited.await.is_ok(), "never happened: {what}");
}

/// Awaits `future`, and fails the test on timeout.
pub(crate) async fn within<T>(what: &str, future: impl Future<Output = T>) -> T {
    timeout(TIMEOUT, future)
        .await
        .unwrap_or_else(|_| panic!("timed out: {what}"))
}

/// Opens a log, retrying while another node's call still holds its lock.
async fn open_log(path: &Path) -> SegmentLog {
    let options = SegmentLogOptions {
        segment_bytes: 64 << 10,
        ..SegmentLogOptions::default()
    };
    within("the log's release", async {
        loop {
            match SegmentLog::open(path, &options) {
                Ok(log) => return log,
                Err(fault) if fault.to_string().contains("lock") => sleep(POLL).await,
                Err(fault) => panic!("{fault}"),
            }
        }
    })
    .await
}

impl<S: States> Cluster<S> {
    /// Starts a cluster with voters 1 to `count` and waits for a leader.
    pub(crate) async fn start(count: u64, config: RaftConfig) -> Self {
        let mut cluster = Self::empty(config);
        for id in 1..=count {
            cluster.open(id).await;
        }
        let members = (1..=count).map(|id| (NodeId(id), peer(id))).collect();
        cluster.group(1).initialize(members).await.unwrap();
        cluster.leader().await;
        cluster
    }

    pub(crate) fn empty(config: RaftConfig) -> Self {
        Self {
            net: Arc::default(),
            config,
            members: BTreeMap::new(),
            states: BTreeMap::new(),
            dir: TempDir::new().unwrap(),
        }
    }

    fn node_dir(&self, id: u64) -> PathBuf {
        self.dir.path().join(format!("node-{id}"))
    }

    /// The log of a node that is not running.
    pub(crate) async fn log_of(&self, id: u64) -> SegmentLog {
        open_log(&self.node_dir(id).join("log")).await
    }

    /// Starts node `id` from its disk.
    pub(crate) async fn open(&mut self, id: u64) {
        let path = self.node_dir(id);
        let states = self
            .states
            .entry(id)
            .or_insert_with(|| Arc::new(S::at(&path.join("state"))));
        let observer = Arc::new(Observer::default());
        let parts = NodeParts {
            id: NodeId(id),
            config: self.config.clone(),
            log: open_log(&path.join("log")).await,
            states: Arc::clone(states),
            transport: Arc::new(Link {
                from: id,
                net: Arc::clone(&self.net),
            }),
            observer: observer.clone(),
            blocking: Blocking::Pool,
        };
        let raft = RaftNode::new(parts).unwrap();
        let group = raft.start_group(GROUP, Arc::new(Ledger)).await.unwrap();
        self.net.plug(id, raft.clone());
        self.members.insert(
            id,
            Member {
                raft,
                group,
                observer,
            },
        );
    }

    /// Stops node `id` and discards its unflushed state.
    pub(crate) async fn crash(&mut self, id: u64) {
        self.net.unplug(id);
        let member = self.members.remove(&id).unwrap();
        within("shutdown", member.raft.shutdown()).await;
        drop(member);
        self.states[&id].crash();
    }

    /// Deletes the replica of node `id`, and starts an empty one.
    pub(crate) async fn recreate(&mut self, id: u64) {
        let Member {
            raft,
            group,
            observer,
        } = self.members.remove(&id).unwrap();
        drop(group);
        within("the deletion", raft.delete_group(GROUP)).await.unwrap();
        let stored = raft.stored(GROUP);
        assert!(stored.was_deleted && !stored.has_entries);
        assert!(!self.states[&id].snapshot_dir(GROUP).parent().unwrap().exists());
        let group = raft.start_group(GROUP, Arc::new(Ledger)).await.unwrap();
        self.members.insert(
            id,
            Member {
                raft,
                group,
                observer,
            },
        );
    }

    /// Deletes the replica of a node that is not running, and gives it its first entry back.
    pub(crate) async fn replay_first_entry(&mut self, id: u64) {
        let first = self.log_of(id).await.read(GROUP, 0, 1, 0).unwrap();
        self.open(id).await;
        self.recreate(id).await;
        self.crash(id).await;
        let (done, appended) = tokio::sync::oneshot::channel();
        let log = self.log_of(id).await;
        log.append(GROUP, first, Box::new(move |result| drop(done.send(result))));
        appended.await.unwrap().unwrap();
    }

    /// The state stores of a node that is not running.
    pub(crate) fn states_of(&self, id: u64) -> &S {
        &self.states[&id]
    }

    pub(crate) fn group(&self, id: u64) -> GroupHandle {
        self.members[&id].group.clone()
    }

    pub(crate) fn member(&self, id: u64) -> &Member {
        &self.members[&id]
    }

    pub(crate) fn ids(&self) -> Vec<u64> {
        self.members.keys().copied().collect()
    }

    /// Cuts `id` off from all other nodes, in both directions.
    pub(crate) fn isolate(&self, id: u64) {
        self.net
            .isolate(id, self.ids().into_iter().filter(|other| *other != id));
    }

    /// The leader that all nodes agree on.
    pub(crate) async fn leader(&self) -> u64 {
        self.leader_among(&self.ids()).await
    }

    /// Waits until `ids` agree on a leader among themselves, and returns it.
    pub(crate) async fn leader_among(&self, ids: &[u64]) -> u64 {
        let mut found = 0;
        eventually("a leader", || {
            let leaders: BTreeSet<_> = ids.iter().map(|id| self.group(*id).leadership().leader).collect();
            match (leaders.len(), leaders.first()) {
                (1, Some(Some(leader))) if ids.contains(&leader.0) => {
                    found = leader.0;
                    // It accepts no proposal until a majority has responded to it.
                    self.group(found).leadership().is_leader
                        && self.group(found).time_since_quorum().is_some()
                }
                _ => false,
            }
        })
        .await;
        found
    }

    /// Proposes `number` until it is acknowledged by one of `ids`.
    pub(crate) async fn acknowledge(&self, ids: &[u64], number: u64, bytes: usize) {
        within("an acknowledgement", async {
            loop {
                let leader = self.leader_among(ids).await;
                match self.group(leader).propose(command(number, bytes)).await {
                    Ok(_) => return,
                    Err(
                        ProposeError::Unknown | ProposeError::NotLeader { .. } | ProposeError::Overloaded,
                    ) => {
                        sleep(POLL).await;
                    }
                    Err(error) => panic!("{error}"),
                }
            }
        })
        .await;
    }

    /// Performs a linearizable read of the ledger on node `id`.
    pub(crate) async fn read(&self, id: u64) -> Vec<u64> {
        self.group(id).read_barrier(TIMEOUT).await.expect("a barrier");
        ledger::read(&self.group(id))
    }

    /// Asserts that all nodes have the same ledger and that it contains all of `numbers`.
    pub(crate) async fn assert_all_contain(&self, numbers: impl IntoIterator<Item = u64>) {
        let first = self.read(self.ids()[0]).await;
        for id in self.ids() {
            assert_eq!(self.read(id).await, first, "node {id} has a different ledger");
        }
        let shown: BTreeSet<u64> = first.iter().copied().collect();
        assert_eq!(shown.len(), first.len(), "the ledger has a duplicate");
        for number in numbers {
            assert!(shown.contains(&number), "{number} is lost");
        }
    }

    pub(crate) async fn shutdown(mut self) {
        for id in self.ids() {
            self.net.unplug(id);
        }
        while let Some((_, member)) = self.members.pop_first() {
            within("shutdown", member.raft.shutdown()).await;
        }
    }
}
