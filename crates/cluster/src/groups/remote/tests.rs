//! The reader and the stream of changes, against replicas that lag, hang, fail or answer wrongly.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use eunoe_core::data::{self, HeadOf};
use eunoe_core::{Row, ScanRange, StateView};
use eunoe_proto::peer::{
    DescribeReplicasResponse, FindCandidatesRequest, FindCandidatesResponse, FollowRequest, FollowResponse,
    MeasureUsageRequest, MeasureUsageResponse, QueryRequest, QueryResponse, UploadPartRequest,
    UploadPartResponse,
};
use eunoe_raft::{ReadError, TransportError};
use eunoe_types::{ConversationId, Fault, GroupId, NodeId};
use futures::stream::{BoxStream, StreamExt as _};
use tokio::sync::mpsc;

use super::changes::Followed;
use super::reader::Reader;
use super::replicas::Replicas;
use crate::groups::query_error::RemoteError;
use crate::peer::replica::{Changes, ReplicaCalls};

const OWN: NodeId = NodeId(1);
const CHAT: ConversationId = ConversationId([7; 16]);
const LIMIT: Duration = Duration::from_secs(5);

struct Empty;

impl StateView for Empty {
    fn get(&self, _: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        Ok(None)
    }

    fn scan(&self, _: &ScanRange<'_>) -> Result<Vec<Row>, Fault> {
        Ok(Vec::new())
    }
}

#[derive(Clone, Copy)]
enum Peer {
    /// Answers at this log index.
    At(u64),
    Hangs,
    Fails,
    Alters(fn(&mut QueryResponse)),
}

/// Nodes 1 to 3, and the requests that they got.
struct Peers([Peer; 3], Mutex<Vec<(u64, u64, bool)>>);

#[async_trait::async_trait]
impl ReplicaCalls for Peers {
    async fn describe_replicas(&self, _: NodeId) -> Result<DescribeReplicasResponse, TransportError> {
        Err(TransportError::Refused)
    }

    async fn measure_usage(
        &self,
        _: NodeId,
        _: MeasureUsageRequest,
    ) -> Result<MeasureUsageResponse, TransportError> {
        Err(TransportError::Refused)
    }

    async fn find_candidates(
        &self,
        _: NodeId,
        _: FindCandidatesRequest,
        _: Duration,
    ) -> Result<FindCandidatesResponse, TransportError> {
        Err(TransportError::Refused)
    }

    async fn upload_part(
        &self,
        _: NodeId,
        _: UploadPartRequest,
        _: Duration,
    ) -> Result<UploadPartResponse, TransportError> {
        Err(TransportError::Refused)
    }

    async fn query(
        &self,
        to: NodeId,
        request: QueryRequest,
        _: Duration,
    ) -> Result<QueryResponse, TransportError> {
        self.1
            .lock()
            .unwrap()
            .push((to.0, request.min_index, request.barrier));
        let answers = request
            .queries
            .iter()
            .map(|query| data::answer(&Empty, query).unwrap().into());
        let mut response = QueryResponse {
            answers: answers.collect(),
            index: 9,
            leader: 0,
        };
        match self.0[to.0 as usize - 1] {
            Peer::At(index) if index >= request.min_index => response.index = index,
            Peer::At(_) | Peer::Hangs => std::future::pending().await,
            Peer::Fails => return Err(TransportError::Unreachable),
            Peer::Alters(alter) => alter(&mut response),
        }
        Ok(response)
    }

    /// Reports what the first request adds, and then breaks.
    async fn follow(
        &self,
        to: NodeId,
        _: GroupId,
        requests: BoxStream<'static, FollowRequest>,
        _: Duration,
    ) -> Result<Changes, TransportError> {
        let Peer::At(index) = self.0[to.0 as usize - 1] else {
            return Err(TransportError::Unreachable);
        };
        let report = move |request: FollowRequest| async move {
            tokio::time::sleep(Duration::from_millis(1)).await;
            Ok(FollowResponse {
                index,
                changed: request.added,
            })
        };
        Ok(requests.take(1).then(report).boxed())
    }
}

fn reader(peers: [Peer; 3]) -> (Reader, Arc<Peers>) {
    let peers = Arc::new(Peers(peers, Mutex::default()));
    let replicas = Replicas::new(OWN, Box::new(|| (1..=3).map(NodeId).collect()), true);
    (Reader::new(GroupId(1), replicas, peers.clone()), peers)
}

async fn ask(reader: &Reader) -> Result<usize, RemoteError> {
    Ok(reader.ask_some(None, &[HeadOf(CHAT)], 0, LIMIT).await?.0.len())
}

#[tokio::test(start_paused = true)]
async fn query_needs_the_newest_index_of_any_earlier_answer() {
    let (reader, peers) = reader([Peer::Fails, Peer::At(8), Peer::At(5)]);
    for _ in 0..3 {
        assert_eq!(ask(&reader).await, Ok(1));
    }
    // Node 3 is behind and does not answer, so node 2 is asked too, and first from then on.
    assert_eq!(
        *peers.1.lock().unwrap(),
        [(2, 0, true), (3, 8, false), (2, 8, false), (2, 8, false)]
    );
}

#[tokio::test(start_paused = true)]
async fn own_replica_answers_only_if_no_other_does() {
    let (reader, peers) = reader([Peer::At(4), Peer::Hangs, Peer::Fails]);
    assert_eq!(ask(&reader).await, Ok(1));
    assert_eq!(
        Vec::from_iter(peers.1.lock().unwrap().iter().map(|it| it.0)),
        [2, 3, 1]
    );
}

#[tokio::test(start_paused = true)]
async fn query_fails_if_no_replica_answers() {
    let (reader, _) = reader([Peer::Fails, Peer::Hangs, Peer::Fails]);
    assert_eq!(ask(&reader).await, Err(RemoteError::Read(ReadError::Timeout)));
}

#[tokio::test(start_paused = true)]
async fn malformed_answer_fails_one_call_and_the_next_goes_elsewhere() {
    let alterations: [fn(&mut QueryResponse); 4] = [
        |it| it.answers.clear(),
        |it| it.answers.push(it.answers[0].clone()),
        |it| it.answers[0].truncate(3),
        |it| it.index = 3,
    ];
    for alter in alterations {
        let (reader, peers) = reader([Peer::Fails, Peer::Alters(alter), Peer::At(4)]);
        reader.observe_answer(4);
        assert_eq!(ask(&reader).await, Err(RemoteError::Malformed));
        for _ in 0..3 {
            assert_eq!(ask(&reader).await, Ok(1));
        }
        assert_eq!(peers.1.lock().unwrap()[1..], [(3, 4, false); 3]);
    }
}

#[tokio::test(start_paused = true)]
async fn each_new_stream_reports_the_conversations_that_still_have_a_subscription() {
    let (reader, peers) = reader([Peer::At(6); 3]);
    let followed = Followed::default();
    let other = ConversationId([8; 16]);
    [CHAT, CHAT, other].into_iter().for_each(|id| followed.add(id));
    let (woken, mut wakes) = mpsc::unbounded_channel();
    let check = async {
        assert_eq!(wakes.recv().await.unwrap(), [CHAT, other]);
        [CHAT, other].into_iter().for_each(|id| followed.remove(id));
        wakes.recv().await.unwrap();
        assert_eq!(wakes.recv().await.unwrap(), [CHAT]);
    };
    tokio::select! {
        () = followed.report(&reader, |ids| woken.send(ids.to_vec()).unwrap()) => unreachable!(),
        () = check => {}
    }
    assert_eq!(ask(&reader).await, Ok(1));
    assert_eq!(
        peers.1.lock().unwrap()[0].1,
        6,
        "a read sees the reported changes"
    );
}

#[tokio::test(start_paused = true)]
async fn subscriptions_read_for_themselves_while_no_stream_opens() {
    let (reader, _) = reader([Peer::Fails; 3]);
    let followed = Followed::default();
    followed.add(CHAT);
    let (woken, mut wakes) = mpsc::unbounded_channel();
    tokio::select! {
        () = followed.report(&reader, |ids| woken.send(ids.to_vec()).unwrap()) => unreachable!(),
        ids = wakes.recv() => assert_eq!(ids.unwrap(), [CHAT]),
    }
}
