//! Three replicas of one group in memory, on one thread and with a clock that stands still.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use eunoe_core::{Applied, Effect, Machine, Txn};
use eunoe_raft::{
    Blocking, CallKind, GroupHandle, Node, NodeParts, PeerTransport, RaftConfig, RaftNode, Target,
    TransportError, seed_elections,
};
use eunoe_store::{MemLog, MemStates};
use eunoe_types::{Fault, GroupId, LogPosition, NodeId};
use futures::future::{self, BoxFuture, FutureExt as _};
use futures::stream::{BoxStream, StreamExt as _, TryStreamExt as _};
use tempfile::TempDir;
use tokio::runtime::{Builder, Runtime};

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const GROUP: GroupId = GroupId(1);
/// The rounds that are counted. They follow each other too closely for a heartbeat.
pub(crate) const ROUNDS: u64 = 10;

type Reply<T> = BoxFuture<'static, Result<T, TransportError>>;
type Nodes = Arc<OnceLock<BTreeMap<NodeId, RaftNode>>>;

/// Applies every command by doing nothing.
struct Idle;

impl Machine for Idle {
    fn apply(&self, _: &mut Txn<'_>, _: LogPosition, _: &[u8]) -> Result<Applied, Fault> {
        Ok(Applied {
            reply: Vec::new(),
            effects: Vec::new(),
        })
    }
}

/// Passes a node's messages straight to the others.
struct Direct {
    from: NodeId,
    nodes: Nodes,
}

impl Direct {
    fn node(&self, to: &Target) -> Result<RaftNode, TransportError> {
        let node = self.nodes.get().and_then(|nodes| nodes.get(&to.id));
        node.cloned().ok_or(TransportError::Unreachable)
    }
}

impl PeerTransport for Direct {
    fn call(&self, to: Target, group: GroupId, kind: CallKind, body: Bytes, _: Duration) -> Reply<Bytes> {
        let node = self.node(&to);
        let from = self.from;
        Box::pin(async move {
            let answer = node?.handle_call(from, group, kind, body).await;
            answer.map_err(|_| TransportError::Refused)
        })
    }

    fn open_append_stream(
        &self,
        to: Target,
        group: GroupId,
        requests: BoxStream<'static, Bytes>,
        _: Duration,
    ) -> Reply<BoxStream<'static, Result<Bytes, TransportError>>> {
        let opened = self.node(&to).and_then(|node| {
            let answers = node.handle_append_stream(self.from, group, requests);
            let answers = answers.map_err(|_| TransportError::Refused)?;
            Ok(answers.map_err(|_| TransportError::Broken).boxed())
        });
        future::ready(opened).boxed()
    }

    /// No replica falls behind.
    fn send_snapshot(
        &self,
        _: Target,
        _: GroupId,
        _: Bytes,
        _: BoxStream<'static, Result<Bytes, std::io::Error>>,
        _: Duration,
    ) -> Reply<Bytes> {
        future::ready(Err(TransportError::Refused)).boxed()
    }
}

pub(crate) struct Cluster {
    runtime: Runtime,
    leader: GroupHandle,
    _dir: TempDir,
}

impl Cluster {
    /// Returns a cluster whose leader has opened its links.
    pub(crate) fn start() -> Self {
        seed_elections(1);
        let runtime = Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build()
            .expect("a runtime without I/O starts");
        let dir = TempDir::new().expect("a temporary directory");
        let leader = runtime.block_on(elect(&dir));
        let cluster = Self {
            runtime,
            leader,
            _dir: dir,
        };
        cluster.run_rounds();
        cluster
    }

    /// Commits an empty command in each round.
    pub(crate) fn run_rounds(&self) {
        self.runtime.block_on(async {
            for _ in 0..ROUNDS {
                let mut turn = self.leader.turn().await;
                let reply = self.leader.propose_in(&mut turn, Bytes::new()).await;
                reply.expect("the leader has a majority");
            }
        });
    }
}

async fn elect(dir: &TempDir) -> GroupHandle {
    let nodes = Nodes::default();
    let mut started = BTreeMap::new();
    for id in NODES {
        let parts = NodeParts {
            id,
            config: RaftConfig {
                configured_members: NODES.to_vec(),
                ..RaftConfig::default()
            },
            log: MemLog::new(),
            states: Arc::new(MemStates::new(dir.path().join(id.to_string()))),
            transport: Arc::new(Direct {
                from: id,
                nodes: Arc::clone(&nodes),
            }),
            observer: Arc::new(|_: GroupId, _: &[Effect]| {}),
            blocking: Blocking::Inline,
        };
        let node = RaftNode::new(parts).expect("valid settings");
        let group = node.start_group(GROUP, Arc::new(Idle)).await;
        group.expect("an empty group starts");
        started.insert(id, node);
    }
    let first = nodes.get_or_init(|| started)[&NODES[0]].group(GROUP);
    let first = first.expect("the group was started");
    let members = NODES.map(|id| {
        let node = Node {
            address: id.to_string(),
            spki_sha256: [0; 32],
        };
        (id, node)
    });
    first.initialize(members.into()).await.expect("a new group");
    tokio::time::sleep(Duration::from_secs(10)).await;
    first
}
