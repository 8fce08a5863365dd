//! Tests what is sent to a follower and when. The clock advances only when all tasks are idle.

use std::ops::RangeInclusive;

use eunoe_types::NodeId;
use openraft::EntryPayload;
use openraft::entry::RaftEntry as _;
use openraft::vote::RaftLeaderId as _;

use super::*;
use crate::network::Followers;
use crate::network::followers::Demands;
use crate::types::{Command, LeaderId, Vote};
use crate::{Leadership, READER_SPAN, watch};

const FAST: NodeId = NodeId(2);
const SLOW: NodeId = NodeId(3);
const NO_DELAY: Duration = Duration::ZERO;

fn id(index: u64) -> LogId {
    LogId::new(LeaderId::new(1, 1), index)
}

fn followers(voters: u64, demands: &Demands) -> Followers {
    let mut leadership = Leadership::default();
    leadership.members.voters = (1..=voters).map(NodeId).collect();
    Followers::new(watch::channel(leadership).1, demands.clone())
}

fn answer(followers: &Followers, indexes: RangeInclusive<u64>, in_order: &[NodeId]) {
    for index in indexes {
        in_order
            .iter()
            .for_each(|node| followers.matched(*node, id(index)));
    }
}

/// A group's stream from the leader, node 1, to [`SLOW`].
struct Stream {
    followers: Followers,
    pacer: Pacer,
}

impl Stream {
    /// Creates a stream on which entry 10 and commit index 9 have just been sent.
    async fn open(group: GroupId) -> Self {
        let mut stream = Self {
            followers: followers(3, &Demands::default()),
            pacer: Pacer::new(group),
        };
        stream.entry(10, 9);
        assert_eq!(stream.sent().await, (vec![10], 9, NO_DELAY));
        stream
    }

    async fn surplus() -> Self {
        let stream = Self::open(GroupId(1)).await;
        answer(&stream.followers, 1..=9, &[FAST, SLOW]);
        stream
    }

    fn push(&mut self, previous: u64, bytes: Option<usize>, commit: u64) {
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
        self.pacer.push(Some(request), Instant::now());
    }

    fn entry(&mut self, index: u64, commit: u64) {
        self.push(index - 1, Some(1), commit);
    }

    fn commit(&mut self, index: u64) {
        self.push(index, None, index);
    }

    fn delay(&self) -> Option<Duration> {
        let now = Instant::now();
        Some(self.pacer.due_at(|| self.followers.follower(SLOW, now), now)? - now)
    }

    /// Returns the entries and the commit index that join a frame now.
    fn taken(&mut self) -> Option<(Vec<u64>, u64)> {
        let now = Instant::now();
        let request = self.pacer.take(self.followers.follower(SLOW, now), now)?;
        Some((
            request.entries.iter().map(Entry::index).collect(),
            request.leader_commit.unwrap().index,
        ))
    }

    /// Returns the entries and commit index of the next request, and its delay.
    async fn sent(&mut self) -> (Vec<u64>, u64, Duration) {
        let delay = self.delay().unwrap();
        tokio::time::advance(delay).await;
        let (entries, commit) = self.taken().unwrap();
        (entries, commit, delay)
    }
}

#[tokio::test(start_paused = true)]
async fn the_majority_gets_entries_immediately_and_their_commit_late() {
    for (group, interval) in [
        (GroupId(1), APPLY_INTERVAL),
        (GroupId::CONTROL, CONTROL_APPLY_INTERVAL),
    ] {
        let mut stream = Stream::open(group).await;
        stream.commit(10);
        assert_eq!(stream.taken(), None, "another group's frame leaves it");
        stream.entry(11, 10);
        assert_eq!(stream.sent().await, (vec![11], 9, NO_DELAY));
        // openraft sends nothing after this request.
        stream.entry(12, 12);
        assert_eq!(stream.sent().await, (vec![12], 9, NO_DELAY));
        assert_eq!(stream.sent().await, (vec![], 12, interval));
        assert_eq!(stream.delay(), None);
    }
}

#[tokio::test(start_paused = true)]
async fn a_commit_that_is_nearly_due_joins_a_frame() {
    let mut stream = Stream::open(GroupId(1)).await;
    stream.commit(10);
    tokio::time::advance(APPLY_INTERVAL - PACING_INTERVAL).await;
    assert_eq!(stream.taken(), Some((vec![], 10)));
}

#[tokio::test(start_paused = true)]
async fn a_surplus_follower_gets_many_entries_in_one_request() {
    let mut stream = Stream::surplus().await;
    for index in 11..=13 {
        stream.entry(index, index - 1);
        stream.commit(index);
    }
    assert_eq!(stream.sent().await, (vec![11, 12, 13], 9, SURPLUS_INTERVAL));
    stream.entry(14, 13);
    assert_eq!(
        stream.sent().await,
        (vec![14], 9, PACING_INTERVAL),
        "the majority has not committed it"
    );
}

#[tokio::test(start_paused = true)]
async fn a_request_that_cannot_grow_is_not_delayed() {
    let mut stream = Stream::surplus().await;
    stream.push(10, Some(DELAYED_BYTES_MAX), 10);
    assert_eq!(stream.sent().await, (vec![11], 10, NO_DELAY));
    stream.entry(12, 10);
    stream.entry(20, 10);
    assert_eq!(stream.sent().await, (vec![12], 10, NO_DELAY));
    stream.pacer.push(None, Instant::now());
    assert!(!stream.pacer.is_done());
    assert_eq!(stream.sent().await, (vec![20], 10, NO_DELAY));
    assert!(stream.pacer.is_done());
}

#[tokio::test(start_paused = true)]
async fn a_delayed_request_is_sent_once_it_becomes_urgent() {
    let mut stream = Stream::surplus().await;
    stream.entry(11, 10);
    stream.followers.note_read(SLOW, 10);
    assert_eq!(stream.sent().await, (vec![11], 10, NO_DELAY));
    stream.entry(12, 11);
    stream.followers.note_awaited(11);
    assert_eq!(stream.sent().await, (vec![12], 11, NO_DELAY));

    stream.entry(13, 11);
    assert_eq!(stream.delay(), Some(PACING_INTERVAL));
    // The fast follower has stopped.
    answer(&stream.followers, 11..=11, &[SLOW]);
    assert_eq!(stream.sent().await, (vec![13], 11, NO_DELAY));
}

#[tokio::test(start_paused = true)]
async fn a_read_ends_late_commits_for_a_while() {
    let mut stream = Stream::open(GroupId(1)).await;
    stream.entry(11, 11);
    assert_eq!(stream.sent().await, (vec![11], 9, NO_DELAY));
    stream.followers.note_read(SLOW, 11);
    assert_eq!(stream.sent().await, (vec![], 11, NO_DELAY));
    stream.entry(12, 11);
    stream.sent().await;
    stream.commit(12);
    assert_eq!(stream.sent().await, (vec![], 12, PACING_INTERVAL));

    tokio::time::advance(READER_SPAN).await;
    stream.entry(13, 12);
    stream.sent().await;
    stream.commit(13);
    assert_eq!(stream.sent().await, (vec![], 13, APPLY_INTERVAL));
}

#[test]
fn only_followers_beyond_the_majority_are_surplus() {
    for (voters, needed) in [(2, 1), (3, 1), (4, 2), (5, 2), (7, 3)] {
        let group = followers(voters, &Demands::default());
        let others: Vec<NodeId> = (2..=voters).map(NodeId).collect();
        // A learner does not count towards a majority, however fast it is.
        answer(&group, 1..=9, &[&[NodeId(99)], &others[..]].concat());
        let eager = Vec::from_iter(others.iter().copied().filter(|node| !group.is_surplus(*node)));
        assert_eq!(eager, others[..needed], "{voters} voters");
    }
}

#[test]
fn a_peer_is_surplus_in_all_groups_until_it_competes_again() {
    let demands = Demands::default();
    let one = followers(3, &demands);
    let other = followers(3, &demands);
    answer(&one, 1..=9, &[FAST, SLOW]);
    assert!(other.is_surplus(SLOW));
    assert!((10..1_000).any(|index| {
        answer(&one, index..=index, &[FAST, SLOW]);
        !other.is_surplus(SLOW)
    }));
}
