//! Tests which followers a leader contacts and which replies it accepts. The clock advances only when all
//! tasks are idle.

use std::sync::Mutex;

use openraft::raft::StreamAppendError;

use super::*;
use crate::codec::encode_append_result;
use crate::group::read_index::tests::claim;
use crate::peers_test::Peers;
use crate::types::Vote;

const TIMEOUT: Duration = Duration::from_millis(1_500);
const ROUND: Duration = Duration::from_millis(100);
const NEVER: u64 = 3_600_000;

/// Node 1, which leads nodes 2 and 3.
struct Leader {
    canvass: Canvass,
    /// For each follower: its response time in milliseconds, and whether it accepts the leader.
    followers: Arc<Mutex<[(u64, bool); 2]>>,
    asked: Arc<Mutex<Vec<u64>>>,
}

impl Leader {
    fn new() -> Self {
        let (followers, asked) = (
            Arc::new(Mutex::new([(0, true); 2])),
            Arc::new(Mutex::new(Vec::new())),
        );
        let (answers, questions) = (Arc::clone(&followers), Arc::clone(&asked));
        let call = move |to: NodeId| {
            questions.lock().unwrap().push(to.0);
            let (ms, follows) = answers.lock().unwrap()[to.0 as usize - 2];
            let result = match follows {
                true => Ok(None),
                false => Err(StreamAppendError::HigherVote(Vote::new(6, 3))),
            };
            let delay = tokio::time::sleep(Duration::from_millis(ms));
            delay.map(move |()| Ok(encode_append_result(&result))).boxed()
        };
        let peers = Peers {
            call: Some(Box::new(call)),
            ..Peers::default()
        };
        Self {
            canvass: Canvass::new(GroupId(1), Arc::new(peers), Arc::default(), TIMEOUT),
            followers,
            asked,
        }
    }

    /// Runs a round. Returns whether it was confirmed, its duration in milliseconds, and the followers
    /// contacted.
    async fn round(&mut self, followers: [(u64, bool); 2]) -> (bool, u128, Vec<u64>) {
        *self.followers.lock().unwrap() = followers;
        let begun = Instant::now();
        let claim = claim(&[&[1, 2, 3]]);
        let is_confirmed = tokio::time::timeout(ROUND, self.canvass.confirm(&claim))
            .await
            .is_ok();
        let asked = std::mem::take(&mut *self.asked.lock().unwrap());
        (is_confirmed, begun.elapsed().as_millis(), asked)
    }
}

#[tokio::test(start_paused = true)]
async fn the_faster_follower_is_asked_and_the_other_when_that_one_is_silent() {
    let mut leader = Leader::new();
    assert_eq!(leader.round([(1, true), (2, true)]).await, (true, 1, vec![2, 3]));
    assert_eq!(leader.round([(1, true), (2, true)]).await, (true, 1, vec![2]));
    let silent = [(NEVER, true), (2, true)];
    assert_eq!(leader.round(silent).await, (true, 12, vec![2, 3]));
    assert_eq!(leader.round(silent).await, (true, 2, vec![3]));
}

#[tokio::test(start_paused = true)]
async fn one_that_has_become_faster_is_found() {
    let mut leader = Leader::new();
    leader.round([(1, true), (2, true)]).await;
    for _ in 0..ALL_EVERY {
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
async fn one_refusal_is_no_veto() {
    let mut leader = Leader::new();
    leader.round([(1, true), (2, true)]).await;
    let refuses = [(1, false), (2, true)];
    assert_eq!(leader.round(refuses).await, (true, 12, vec![2, 2, 3]));
    assert_eq!(leader.round(refuses).await, (true, 2, vec![3]));
}

#[tokio::test(start_paused = true)]
async fn who_is_silent_is_asked_once_and_who_refuses_more_and_more_seldom() {
    let round = Leader::new().round([(NEVER, true), (1, false)]).await;
    assert_eq!(round, (false, ROUND.as_millis(), vec![2, 3, 3, 3, 3]));
}
