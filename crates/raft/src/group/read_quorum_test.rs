//! Tests which followers a leader contacts and which replies it accepts. The clock advances only when all
//! tasks are idle.

use std::sync::Mutex;

use openraft::raft::AppendError;

use super::*;
use crate::codec::encode_append_result;
use crate::group::read_index::tests::candidate;
use crate::peers_test::MockTransport;
use crate::types::Vote;

const TIMEOUT: Duration = Duration::from_millis(1_500);
const ROUND: Duration = Duration::from_millis(100);
const NEVER: u64 = 3_600_000;

/// Node 1, which leads nodes 2 and 3.
struct Leader {
    quorum_check: ReadQuorumCheck,
    /// For each follower: its response time in milliseconds, and whether it accepts the leader.
    followers: Arc<Mutex<[(u64, bool); 2]>>,
    contacted: Arc<Mutex<Vec<u64>>>,
}

impl Leader {
    fn new() -> Self {
        let followers = Arc::new(Mutex::new([(0, true); 2]));
        let contacted = Arc::new(Mutex::new(Vec::new()));
        let answers = Arc::clone(&followers);
        let requests = Arc::clone(&contacted);
        let call = move |to: NodeId| {
            requests.lock().unwrap().push(to.0);
            let (ms, follows) = answers.lock().unwrap()[to.0 as usize - 2];
            let result = match follows {
                true => Ok(None),
                false => Err(AppendError::HigherVote(Vote::new(6, 3))),
            };
            let delay = tokio::time::sleep(Duration::from_millis(ms));
            delay.map(move |()| Ok(encode_append_result(&result))).boxed()
        };
        let peers = MockTransport {
            call: Some(Box::new(call)),
            ..MockTransport::default()
        };
        let links = Links::new(Arc::new(peers), TIMEOUT);
        let hints = Followers::new(crate::watch::Sender::default().subscribe(), links.demands());
        Self {
            quorum_check: ReadQuorumCheck::new(GroupId(1), links, Arc::default(), hints, TIMEOUT),
            followers,
            contacted,
        }
    }

    /// Runs a round. Returns whether it was confirmed, its duration in milliseconds, and the followers
    /// contacted.
    async fn round(&mut self, followers: [(u64, bool); 2]) -> (bool, u128, Vec<u64>) {
        *self.followers.lock().unwrap() = followers;
        let started = Instant::now();
        let read_candidate = candidate(&[&[1, 2, 3]]);
        let is_confirmed = tokio::time::timeout(ROUND, self.quorum_check.confirm(&read_candidate, None))
            .await
            .is_ok();
        let contacted = std::mem::take(&mut *self.contacted.lock().unwrap());
        (is_confirmed, started.elapsed().as_millis(), contacted)
    }
}

#[tokio::test(start_paused = true)]
async fn the_slower_follower_is_used_only_if_the_faster_is_unresponsive() {
    let mut leader = Leader::new();
    assert_eq!(leader.round([(1, true), (2, true)]).await, (true, 1, vec![2, 3]));
    assert_eq!(leader.round([(1, true), (2, true)]).await, (true, 1, vec![2]));
    let unresponsive = [(NEVER, true), (2, true)];
    assert_eq!(leader.round(unresponsive).await, (true, 12, vec![2, 3]));
    assert_eq!(leader.round(unresponsive).await, (true, 2, vec![3]));
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_became_faster_is_detected() {
    let mut leader = Leader::new();
    leader.round([(1, true), (2, true)]).await;
    for _ in 0..FULL_ROUND_INTERVAL {
        leader.round([(5, true), (2, true)]).await;
    }
    assert_eq!(leader.round([(5, true), (2, true)]).await, (true, 2, vec![3]));
}

#[tokio::test(start_paused = true)]
async fn an_answer_to_an_earlier_round_confirms_nothing() {
    let mut leader = Leader::new();
    leader.round([(1, true), (50, true)]).await;
    // Node 3 now has another leader, and its earlier ack is still in flight.
    let (is_confirmed, ..) = leader.round([(NEVER, true), (1, false)]).await;
    assert!(!is_confirmed);
}

#[tokio::test(start_paused = true)]
async fn one_rejection_does_not_block_a_majority() {
    let mut leader = Leader::new();
    leader.round([(1, true), (2, true)]).await;
    let refuses = [(1, false), (2, true)];
    assert_eq!(leader.round(refuses).await, (true, 12, vec![2, 2, 3]));
    assert_eq!(leader.round(refuses).await, (true, 2, vec![3]));
}

#[tokio::test(start_paused = true)]
async fn unanswered_heartbeats_are_not_repeated_and_rejected_ones_back_off() {
    let round = Leader::new().round([(NEVER, true), (1, false)]).await;
    assert_eq!(round, (false, ROUND.as_millis(), vec![2, 3, 3, 3, 3]));
}
