//! Tests what is sent to a follower and when. The clock advances only when all tasks are idle.

use std::ops::RangeInclusive;

use futures::FutureExt as _;
use futures::channel::mpsc;
use futures::stream::BoxStream;
use openraft::EntryPayload;
use openraft::entry::RaftEntry as _;
use openraft::vote::RaftLeaderId as _;

use super::*;
use crate::types::{Command, LeaderId, Vote};
use crate::{Leadership, READER_SPAN};

const FAST: NodeId = NodeId(2);
const SLOW: NodeId = NodeId(3);
const NO_DELAY: Duration = Duration::ZERO;

fn id(index: u64) -> LogId {
    LogId::new(LeaderId::new(1, 1), index)
}

/// The link from the leader, node 1, to [`SLOW`].
struct Link {
    followers: Followers,
    input: mpsc::UnboundedSender<Request>,
    output: BoxStream<'static, Request>,
}

impl Link {
    /// Creates a link in a group of `voters` voters, on which entry 10 and commit index 9 have just been
    /// sent.
    async fn new(voters: u64) -> Self {
        Self::open(voters, false).await
    }

    async fn open(voters: u64, may_apply_late: bool) -> Self {
        let mut leadership = Leadership::default();
        leadership.members.voters = (1..=voters).map(NodeId).collect();
        let followers = Followers::new(watch::channel(leadership).1);
        let (input, requests) = mpsc::unbounded();
        let output = paced(requests, SLOW, &followers, Duration::ZERO, may_apply_late).boxed();
        let mut link = Self {
            followers,
            input,
            output,
        };
        link.entry(10, 9);
        assert_eq!(link.sent().await, (vec![10], 9, NO_DELAY));
        link
    }

    async fn surplus() -> Self {
        let link = Self::new(3).await;
        link.answer(1..=9, &[FAST, SLOW]);
        link
    }

    fn answer(&self, indexes: RangeInclusive<u64>, in_order: &[NodeId]) {
        for index in indexes {
            in_order
                .iter()
                .for_each(|node| self.followers.matched(*node, id(index)));
        }
    }

    fn is_surplus(&self, node: NodeId) -> bool {
        self.followers.watch().borrow()[&node].is_surplus()
    }

    fn push(&self, previous: u64, bytes: Option<usize>, commit: u64) {
        let entry = |bytes| {
            Entry::new(
                id(previous + 1),
                EntryPayload::Normal(Command(vec![0; bytes].into())),
            )
        };
        let request = Request {
            vote: Vote::new_committed(1, 1),
            prev_log_id: Some(id(previous)),
            entries: bytes.map(entry).into_iter().collect(),
            leader_commit: Some(id(commit)),
        };
        self.input.unbounded_send(request).unwrap();
    }

    fn entry(&self, index: u64, commit: u64) {
        self.push(index - 1, Some(1), commit);
    }

    fn commit(&self, index: u64) {
        self.push(index, None, index);
    }

    /// Returns the entries and commit index of the next request, and its delay.
    async fn sent(&mut self) -> (Vec<u64>, u64, Duration) {
        let started = Instant::now();
        let request = self.output.next().await.unwrap();
        let indexes = request.entries.iter().map(Entry::index).collect();
        (indexes, request.leader_commit.unwrap().index, started.elapsed())
    }
}

#[tokio::test(start_paused = true)]
async fn the_majority_gets_entries_immediately_and_commits_paced() {
    let mut link = Link::new(3).await;
    link.commit(10);
    link.entry(11, 10);
    assert_eq!(link.sent().await, (vec![11], 9, NO_DELAY));
    tokio::time::advance(PACING_INTERVAL).await;
    link.entry(12, 11);
    assert_eq!(link.sent().await, (vec![12], 11, NO_DELAY));
    link.commit(12);
    assert_eq!(link.sent().await, (vec![], 12, PACING_INTERVAL));
    // No later request would carry this commit index.
    link.entry(13, 13);
    assert_eq!(link.sent().await, (vec![13], 13, NO_DELAY));
}

#[tokio::test(start_paused = true)]
async fn a_surplus_follower_gets_many_entries_in_one_request() {
    let mut link = Link::surplus().await;
    for index in 11..=13 {
        link.entry(index, index - 1);
        link.commit(index);
    }
    assert_eq!(link.sent().await, (vec![11, 12, 13], 13, PACING_INTERVAL));
    tokio::time::advance(PACING_INTERVAL).await;
    link.entry(14, 13);
    assert_eq!(
        link.sent().await,
        (vec![14], 13, NO_DELAY),
        "after an idle period"
    );
}

#[tokio::test(start_paused = true)]
async fn a_request_that_cannot_grow_is_not_delayed() {
    let mut link = Link::surplus().await;
    link.push(10, Some(DELAYED_BYTES_MAX), 9);
    assert_eq!(link.sent().await, (vec![11], 9, NO_DELAY));
    link.entry(12, 9);
    link.entry(20, 9);
    assert_eq!(link.sent().await, (vec![12], 9, NO_DELAY));
    link.input.close_channel();
    assert_eq!(link.sent().await, (vec![20], 9, NO_DELAY));
    assert!(link.output.next().await.is_none());
}

#[tokio::test(start_paused = true)]
async fn a_delayed_request_is_sent_once_it_becomes_urgent() {
    let mut link = Link::surplus().await;
    link.entry(11, 10);
    assert!(link.output.next().now_or_never().is_none());
    link.followers.note_read(SLOW, id(10));
    assert_eq!(link.sent().await, (vec![11], 10, NO_DELAY));

    link.entry(12, 10);
    assert!(link.output.next().now_or_never().is_none());
    // The fast follower has stopped.
    link.answer(11..=11, &[SLOW]);
    assert_eq!(link.sent().await, (vec![12], 10, NO_DELAY));
}

#[tokio::test(start_paused = true)]
async fn only_followers_beyond_the_majority_are_surplus() {
    for (voters, needed) in [(2, 1), (3, 1), (4, 2), (5, 2), (7, 3)] {
        let link = Link::new(voters).await;
        let others: Vec<NodeId> = (2..=voters).map(NodeId).collect();
        // A learner does not count towards a majority, however fast it is.
        link.answer(1..=9, &[&[NodeId(99)], &others[..]].concat());
        let eager: Vec<NodeId> = others
            .iter()
            .copied()
            .filter(|node| !link.is_surplus(*node))
            .collect();
        assert_eq!(eager, others[..needed], "{voters} voters");
    }
}

#[tokio::test(start_paused = true)]
async fn a_surplus_follower_competes_again() {
    let link = Link::surplus().await;
    assert!((10..1_000).any(|index| {
        link.answer(index..=index, &[FAST, SLOW]);
        !link.is_surplus(SLOW)
    }));
}

#[tokio::test(start_paused = true)]
async fn a_follower_without_readers_gets_entries_now_and_their_commit_late() {
    let mut link = Link::open(3, true).await;
    tokio::time::advance(PACING_INTERVAL).await;
    link.entry(11, 10);
    assert_eq!(link.sent().await, (vec![11], 9, NO_DELAY));
    // openraft sends nothing after this request.
    link.entry(12, 12);
    assert_eq!(link.sent().await, (vec![12], 9, NO_DELAY));
    let (entries, commit, delay) = link.sent().await;
    assert_eq!(
        (entries, commit, delay + PACING_INTERVAL),
        (vec![], 12, APPLY_INTERVAL)
    );

    tokio::time::advance(PACING_INTERVAL).await;
    link.push(12, Some(DELAYED_BYTES_MAX), 13);
    assert_eq!(link.sent().await, (vec![13], 13, NO_DELAY), "a full batch");
}

#[tokio::test(start_paused = true)]
async fn a_read_ends_late_commits_for_a_while() {
    let mut link = Link::open(3, true).await;
    link.entry(11, 11);
    assert_eq!(link.sent().await, (vec![11], 9, NO_DELAY));
    assert!(link.output.next().now_or_never().is_none());
    link.followers.note_read(SLOW, id(11));
    assert_eq!(link.sent().await, (vec![], 11, NO_DELAY));
    link.entry(12, 11);
    link.sent().await;
    link.commit(12);
    assert_eq!(link.sent().await, (vec![], 12, PACING_INTERVAL));

    tokio::time::advance(READER_SPAN).await;
    link.entry(13, 12);
    link.sent().await;
    link.commit(13);
    assert_eq!(link.sent().await, (vec![], 13, APPLY_INTERVAL));
}
