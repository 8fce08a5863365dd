//! Tests what is sent to a follower and when. The clock advances only when all tasks are idle.

use std::ops::RangeInclusive;

use futures::FutureExt as _;
use futures::channel::mpsc;
use futures::stream::BoxStream;
use openraft::EntryPayload;
use openraft::entry::RaftEntry as _;
use openraft::vote::RaftLeaderId as _;

use super::*;
use crate::Leadership;
use crate::types::{Command, LeaderId, Vote};

const FAST: NodeId = NodeId(2);
const SLOW: NodeId = NodeId(3);
const AT_ONCE: Duration = Duration::ZERO;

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
        let mut leadership = Leadership::default();
        leadership.members.voters = (1..=voters).map(NodeId).collect();
        let followers = Followers::new(watch::channel(leadership).1);
        let (input, requests) = mpsc::unbounded();
        let output = paced(requests, SLOW, &followers).boxed();
        let mut link = Self {
            followers,
            input,
            output,
        };
        link.entry(10, 9);
        assert_eq!(link.sent().await, (vec![10], 9, AT_ONCE));
        link
    }

    async fn spare() -> Self {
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

    fn is_spare(&self, node: NodeId) -> bool {
        self.followers.watch().borrow()[&node].is_spare()
    }

    fn give(&self, previous: u64, bytes: Option<usize>, commit: u64) {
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
        self.give(index - 1, Some(1), commit);
    }

    fn commit(&self, index: u64) {
        self.give(index, None, index);
    }

    /// Returns the entries and commit index of the next request, and its delay.
    async fn sent(&mut self) -> (Vec<u64>, u64, Duration) {
        let begun = Instant::now();
        let request = self.output.next().await.unwrap();
        let indexes = request.entries.iter().map(Entry::index).collect();
        (indexes, request.leader_commit.unwrap().index, begun.elapsed())
    }
}

#[tokio::test(start_paused = true)]
async fn the_majority_gets_entries_at_once_and_commits_once_in_a_pause() {
    let mut link = Link::new(3).await;
    link.commit(10);
    link.entry(11, 10);
    assert_eq!(link.sent().await, (vec![11], 9, AT_ONCE));
    tokio::time::advance(PAUSE).await;
    link.entry(12, 11);
    assert_eq!(link.sent().await, (vec![12], 11, AT_ONCE));
    link.commit(12);
    assert_eq!(link.sent().await, (vec![], 12, PAUSE));
    // No later request would carry this commit index.
    link.entry(13, 13);
    assert_eq!(link.sent().await, (vec![13], 13, AT_ONCE));
}

#[tokio::test(start_paused = true)]
async fn a_spare_follower_gets_many_entries_in_one_request() {
    let mut link = Link::spare().await;
    for index in 11..=13 {
        link.entry(index, index - 1);
        link.commit(index);
    }
    assert_eq!(link.sent().await, (vec![11, 12, 13], 13, PAUSE));
    tokio::time::advance(PAUSE).await;
    link.entry(14, 13);
    assert_eq!(link.sent().await, (vec![14], 13, AT_ONCE), "after an idle period");
}

#[tokio::test(start_paused = true)]
async fn what_cannot_grow_does_not_wait() {
    let mut link = Link::spare().await;
    link.give(10, Some(HELD_BYTES_MAX), 9);
    assert_eq!(link.sent().await, (vec![11], 9, AT_ONCE));
    link.entry(12, 9);
    link.entry(20, 9);
    assert_eq!(link.sent().await, (vec![12], 9, AT_ONCE));
    link.input.close_channel();
    assert_eq!(link.sent().await, (vec![20], 9, AT_ONCE));
    assert!(link.output.next().await.is_none());
}

#[tokio::test(start_paused = true)]
async fn what_is_held_back_goes_as_soon_as_somebody_waits_for_it() {
    let mut link = Link::spare().await;
    link.entry(11, 10);
    assert!(link.output.next().now_or_never().is_none());
    link.followers.awaits(SLOW, id(10));
    assert_eq!(link.sent().await, (vec![11], 10, AT_ONCE));

    link.entry(12, 10);
    assert!(link.output.next().now_or_never().is_none());
    // The fast follower has stopped.
    link.answer(11..=11, &[SLOW]);
    assert_eq!(link.sent().await, (vec![12], 10, AT_ONCE));
}

#[tokio::test(start_paused = true)]
async fn only_followers_beyond_the_majority_are_spare() {
    for (voters, needed) in [(2, 1), (3, 1), (4, 2), (5, 2), (7, 3)] {
        let link = Link::new(voters).await;
        let others: Vec<NodeId> = (2..=voters).map(NodeId).collect();
        // A learner does not count towards a majority, however fast it is.
        link.answer(1..=9, &[&[NodeId(99)], &others[..]].concat());
        let eager: Vec<NodeId> = others
            .iter()
            .copied()
            .filter(|node| !link.is_spare(*node))
            .collect();
        assert_eq!(eager, others[..needed], "{voters} voters");
    }
}

#[tokio::test(start_paused = true)]
async fn a_spare_follower_competes_again() {
    let link = Link::spare().await;
    assert!((10..1_000).any(|index| {
        link.answer(index..=index, &[FAST, SLOW]);
        !link.is_spare(SLOW)
    }));
}
