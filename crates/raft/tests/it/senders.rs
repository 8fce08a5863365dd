//! Which nodes may campaign and lead.

use std::assert_matches;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use eunoe_raft::{CallKind, Removal, ServeError};
use eunoe_types::{Encoder, NodeId};
use futures::channel::mpsc;
use futures::stream::{self, StreamExt as _};
use tracing::instrument::WithSubscriber as _;
use tracing::{Event, Level, Metadata, Subscriber, span};

use crate::support::{GROUP, MemCluster as Cluster, TIMEOUT, config, eventually, peer, within};

/// A term higher than any that an election reaches.
const TERM: u64 = 1 << 20;
const NEW: u64 = 4;

/// Encodes a message that starts with a vote of `sender`.
fn message(term: u64, sender: u64, rest: &[u8]) -> Bytes {
    let mut encoder = Encoder::new();
    encoder.u8(1).varint(term).varint(sender).fixed(rest);
    encoder.finish().into()
}

/// A leader's request without entries.
fn append(term: u64, sender: u64) -> Bytes {
    message(term, sender, &[1, 0, 0, 0])
}

/// Asserts that `to` refuses every kind of message in which `sender` campaigns or leads.
async fn assert_refused(cluster: &Cluster, sender: u64, to: u64) {
    let raft = &cluster.member(to).raft;
    let from = NodeId(sender);
    // The candidate claims a log that ends in term 100, and a transfer, which overrides the leader's lease.
    let candidate = message(TERM, sender, &[0, 1, 100, 1, 100, 1]);
    let transfer = message(TERM, sender, &[1, u8::try_from(to).unwrap(), 0]);
    for (kind, body) in [
        (CallKind::Vote, candidate.clone()),
        (CallKind::PreVote, candidate),
        (CallKind::Heartbeat, append(TERM, sender)),
        (CallKind::TransferLeader, transfer),
    ] {
        let answer = raft.handle_call(from, GROUP, kind, body).await;
        assert_matches!(answer, Err(ServeError::NotVoter), "{kind:?}: {answer:?}");
    }
    let requests = stream::iter([append(TERM, sender)]);
    let answers = raft.handle_append_stream(from, GROUP, requests).unwrap();
    let answers: Vec<_> = answers.collect().await;
    assert_matches!(&answers[..], [Err(ServeError::NotVoter)], "{answers:?}");
    let header = message(TERM, sender, &[1, 0, 0, 0, 0]);
    let answer = raft.handle_snapshot(from, GROUP, header, stream::empty()).await;
    assert_matches!(answer, Err(ServeError::NotVoter), "{answer:?}");
}

/// Asserts that `ids` still commit, have the same entries, and never adopted the forged term.
async fn assert_unharmed(cluster: &Cluster, ids: &[u64]) {
    cluster.acknowledge(ids, 2, 100).await;
    for id in ids {
        assert_eq!(cluster.read(*id).await, [1, 2]);
        assert!(cluster.group(*id).leadership().term < TERM);
    }
}

fn removal(id: u64) -> Removal {
    Removal {
        id: NodeId(id),
        allow_no_spare: true,
    }
}

/// Returns the leader of three voters, and then its followers.
async fn roles(cluster: &Cluster) -> [u64; 3] {
    cluster.acknowledge(&[1, 2, 3], 1, 100).await;
    cluster.assert_all_contain([1]).await;
    let leader = cluster.leader().await;
    [leader, 1 + leader % 3, 1 + (leader + 1) % 3]
}

async fn add_learner(cluster: &mut Cluster, leader: u64) {
    cluster.open(NEW).await;
    let group = cluster.group(leader);
    group.add_learner(NodeId(NEW), peer(NEW)).await.unwrap();
}

/// Promotes a new node while `away` is down.
async fn promote_without(cluster: &mut Cluster, leader: u64, away: u64) {
    cluster.crash(away).await;
    add_learner(cluster, leader).await;
    let group = cluster.group(leader);
    group.promote(NodeId(NEW), TIMEOUT).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_learner_can_neither_campaign_nor_lead() {
    let mut cluster = Cluster::start(3, config()).await;
    let [leader, ..] = roles(&cluster).await;
    add_learner(&mut cluster, leader).await;
    cluster.assert_all_contain([1]).await;
    for to in 1..=3 {
        assert_refused(&cluster, NEW, to).await;
    }
    assert_unharmed(&cluster, &[1, 2, 3]).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removed_leader_can_neither_campaign_nor_lead_even_on_its_open_stream() {
    let cluster = Cluster::start(3, config()).await;
    let [removed, first, second] = roles(&cluster).await;
    let (requests, received) = mpsc::unbounded();
    let raft = &cluster.member(first).raft;
    let mut answers = raft
        .handle_append_stream(NodeId(removed), GROUP, received)
        .unwrap();
    let term = cluster.group(removed).leadership().term;
    requests.unbounded_send(append(term, removed)).unwrap();
    assert_matches!(within("an answer", answers.next()).await, Some(Ok(_)));

    cluster.group(removed).remove(removal(removed)).await.unwrap();
    cluster.leader_among(&[first, second]).await;
    for id in [first, second] {
        assert_eq!(cluster.read(id).await, [1]);
    }
    requests.unbounded_send(append(TERM, removed)).unwrap();
    let answer = within("a refusal", answers.next()).await;
    assert_matches!(answer, Some(Err(ServeError::NotVoter)), "{answer:?}");
    drop((requests, answers));
    for to in [first, second] {
        assert_refused(&cluster, removed, to).await;
    }
    assert_unharmed(&cluster, &[first, second]).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lagging_voter_cannot_confirm_a_removed_node() {
    let mut cluster = Cluster::start(5, config()).await;
    cluster.acknowledge(&[1, 2, 3, 4, 5], 1, 100).await;
    cluster.assert_all_contain([1]).await;
    let leader = cluster.leader().await;
    let [lagging, removed, receiver, other] = [0, 1, 2, 3].map(|step| 1 + (leader + step) % 5);
    cluster.net.isolate(lagging, [leader]);
    cluster.crash(removed).await;
    cluster.group(leader).remove(removal(removed)).await.unwrap();
    assert_eq!(cluster.read(receiver).await, [1]);
    let members = cluster.group(lagging).leadership().members;
    assert!(members.is_voter(NodeId(removed)));
    assert_refused(&cluster, removed, receiver).await;
    assert!(cluster.net.calls(receiver, lagging, CallKind::IsVoter) > 0);
    assert_unharmed(&cluster, &[leader, receiver, other]).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refused_messages_share_one_question() {
    let mut cluster = Cluster::start(3, config()).await;
    let [leader, ..] = roles(&cluster).await;
    // A question is reused for an election timeout, which on this node outlasts the test.
    cluster.config.election_timeout_min = 10 * TIMEOUT;
    cluster.config.election_timeout_max = 20 * TIMEOUT;
    add_learner(&mut cluster, leader).await;
    cluster.assert_all_contain([1]).await;
    assert_refused(&cluster, 5, NEW).await;
    assert_eq!(cluster.net.calls(NEW, leader, CallKind::IsVoter), 1);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lagging_follower_accepts_a_newly_promoted_leader() {
    let mut cluster = Cluster::start(3, config()).await;
    let [leader, lagging, other] = roles(&cluster).await;
    promote_without(&mut cluster, leader, lagging).await;
    let group = cluster.group(leader);
    group.transfer_leader(NodeId(NEW), TIMEOUT).await.unwrap();
    // From here on, no majority exists without the lagging follower.
    cluster.crash(leader).await;
    cluster.open(lagging).await;
    cluster.acknowledge(&[lagging, other, NEW], 2, 100).await;
    assert_eq!(cluster.read(lagging).await, [1, 2]);
    assert_eq!(cluster.leader().await, NEW);
    assert!(cluster.net.calls(lagging, other, CallKind::IsVoter) > 0);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_operator_names_a_voter_that_no_third_node_can_confirm() {
    let mut cluster = Cluster::start(3, config()).await;
    let [leader, lagging, replaced] = roles(&cluster).await;
    promote_without(&mut cluster, leader, lagging).await;
    cluster.group(leader).remove(removal(replaced)).await.unwrap();
    cluster.crash(replaced).await;
    cluster.crash(leader).await;
    cluster.open(lagging).await;
    eventually("the new voter is refused repeatedly", || {
        cluster.net.calls(lagging, leader, CallKind::IsVoter) >= 2
    })
    .await;
    assert!(!cluster.group(NEW).leadership().is_leader);

    cluster.crash(lagging).await;
    cluster.config.trusted_voters = vec![NodeId(NEW)];
    cluster.open(lagging).await;
    assert_unharmed(&cluster, &[lagging, NEW]).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_empty_node_asks_its_configured_members_about_other_senders() {
    let mut cluster = Cluster::start(3, config()).await;
    let [leader, follower, _] = roles(&cluster).await;
    cluster.config.configured_members = vec![NodeId(follower), NodeId(NEW)];
    cluster.open(NEW).await;
    assert_refused(&cluster, 5, NEW).await;
    let group = cluster.group(leader);
    group.add_learner(NodeId(NEW), peer(NEW)).await.unwrap();
    assert_unharmed(&cluster, &[1, 2, 3, NEW]).await;
    cluster.shutdown().await;
}

/// Counts the warnings that are logged.
#[derive(Clone, Default)]
struct Warnings(Arc<AtomicU64>);

impl Subscriber for Warnings {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.is_event() && *metadata.level() == Level::WARN
    }

    fn event(&self, _: &Event<'_>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}

    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}

    fn enter(&self, _: &span::Id) {}

    fn exit(&self, _: &span::Id) {}
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removed_leaders_late_message_is_refused_without_a_warning() {
    let cluster = Cluster::start(3, config()).await;
    let [removed, first, second] = roles(&cluster).await;
    let old_term = cluster.group(removed).leadership().term;
    cluster.group(removed).remove(removal(removed)).await.unwrap();
    cluster.leader_among(&[first, second]).await;
    assert_eq!(cluster.read(first).await, [1]);

    let raft = &cluster.member(first).raft;
    for (term, expected) in [(old_term, 0), (TERM, 1)] {
        let warnings = Warnings::default();
        let call = raft.handle_call(NodeId(removed), GROUP, CallKind::Heartbeat, append(term, removed));
        let answer = call.with_subscriber(warnings.clone()).await;
        assert_matches!(answer, Err(ServeError::NotVoter), "{answer:?}");
        assert_eq!(warnings.0.load(Ordering::Relaxed), expected, "term {term}");
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_candidate_that_missed_its_removal_is_refused_without_a_warning() {
    let mut cluster = Cluster::start(3, config()).await;
    let [leader, removed, _] = roles(&cluster).await;
    cluster.crash(removed).await;
    cluster.group(leader).remove(removal(removed)).await.unwrap();
    assert_eq!(cluster.read(leader).await, [1]);

    let raft = &cluster.member(leader).raft;
    // The candidate's log ends in term 1 at index 1, before the removal, or in term 100, after it.
    for (last_term, expected) in [(1, 0), (100, 1)] {
        let warnings = Warnings::default();
        let candidate = message(TERM, removed, &[0, 1, last_term, 1, 1, 0]);
        let call = raft.handle_call(NodeId(removed), GROUP, CallKind::PreVote, candidate);
        let answer = call.with_subscriber(warnings.clone()).await;
        assert_matches!(answer, Err(ServeError::NotVoter), "{answer:?}");
        assert_eq!(warnings.0.load(Ordering::Relaxed), expected, "term {last_term}");
    }
    cluster.shutdown().await;
}
