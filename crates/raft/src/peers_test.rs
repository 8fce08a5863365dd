//! A single-node fixture and a mock transport for tests.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use eunoe_core::Effect;
use eunoe_store::{MemLog, MemStates};
use eunoe_types::{GroupId, NodeId};
use futures::future::{BoxFuture, FutureExt, ready};
use futures::stream::{self, BoxStream, StreamExt};
use tempfile::TempDir;
use tokio::sync::mpsc;

use crate::suite_test::NoCommands;
use crate::{
    Blocking, CallKind, GroupHandle, Node, NodeParts, PeerTransport, RaftConfig, RaftNode, Target,
    TransportError,
};

const TIMEOUT: Duration = Duration::from_mins(1);

/// Starts a node that is the only member and leader of a group, and accepts node 2 as a voter. Also returns
/// its directory.
pub(crate) async fn single_node(id: NodeId, group: GroupId) -> (RaftNode, GroupHandle, TempDir) {
    let dir = TempDir::new().unwrap();
    let parts = NodeParts {
        id,
        config: RaftConfig {
            trusted_voters: vec![NodeId(2)],
            ..RaftConfig::fast()
        },
        log: MemLog::new(),
        states: Arc::new(MemStates::new(dir.path().to_owned())),
        transport: Arc::new(MockTransport::default()),
        observer: Arc::new(|_: GroupId, _: &[Effect]| {}),
        blocking: Blocking::Pool,
    };
    let node = RaftNode::new(parts).unwrap();
    let group = node.start_group(group, Arc::new(NoCommands)).await.unwrap();
    group.initialize([(id, Node::default())].into()).await.unwrap();
    // Wait for the membership entry and the leader's blank entry. No other entries are written unprompted.
    group.wait_applied(1, TIMEOUT).await.unwrap();
    (node, group, dir)
}

type Answer<T> = BoxFuture<'static, Result<T, TransportError>>;

/// A mock transport. Peers are unreachable except as configured here.
#[derive(Default)]
pub(crate) struct MockTransport {
    /// Produces a node's response to any call.
    pub(crate) call: Option<Box<dyn Fn(NodeId) -> Answer<Bytes> + Send + Sync>>,
    /// The responses of a single append stream, which first consumes one request.
    pub(crate) answers: Mutex<Option<mpsc::UnboundedReceiver<Bytes>>>,
    /// Whether a task takes that stream's other requests until they end, even without a reader of its responses.
    /// HTTP/2 does so.
    pub(crate) sends_in_background: bool,
}

impl PeerTransport for MockTransport {
    fn call(&self, to: Target, _: GroupId, _: CallKind, _: Bytes, _: Duration) -> Answer<Bytes> {
        match &self.call {
            Some(call) => call(to.id),
            None => ready(Err(TransportError::Unreachable)).boxed(),
        }
    }

    fn open_append_stream(
        &self,
        _: Target,
        _: GroupId,
        mut requests: BoxStream<'static, Bytes>,
        _: Duration,
    ) -> Answer<BoxStream<'static, Result<Bytes, TransportError>>> {
        let Some(answers) = self.answers.lock().unwrap().take() else {
            return ready(Err(TransportError::Unreachable)).boxed();
        };
        let sends_in_background = self.sends_in_background;
        async move {
            let _request = requests.next().await;
            if sends_in_background {
                tokio::spawn(std::mem::replace(&mut requests, stream::empty().boxed()).count());
            }
            let answers = stream::unfold((answers, requests), async |(mut answers, requests)| {
                Some((Ok(answers.recv().await?), (answers, requests)))
            });
            Ok(answers.boxed())
        }
        .boxed()
    }

    fn send_snapshot(
        &self,
        _: Target,
        _: GroupId,
        _: Bytes,
        _: BoxStream<'static, Result<Bytes, std::io::Error>>,
        _: Duration,
    ) -> Answer<Bytes> {
        ready(Err(TransportError::Unreachable)).boxed()
    }
}
