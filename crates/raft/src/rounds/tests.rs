//! Tests when rounds start. The clock advances only when all tasks are idle.

use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until};

use super::distance::{DISTANT_INTERVAL, SLOW_MIN};
use super::spacing::{INTERVAL_MAX, UNSPACED_ROUNDS};
use super::*;
use crate::network::Links;
use crate::peers_test::MockTransport;

const MS: Duration = Duration::from_millis(1);

fn scheduler() -> Scheduler {
    Scheduler {
        rounds: Rounds::default(),
        links: Links::new(Arc::new(MockTransport::default()), MS),
        observer: Arc::new(|_: GroupId, _: &[eunoe_core::Effect]| {}),
        defer_syncs: Arc::new(|| Box::new(())),
    }
}

fn started() -> Rounds {
    let scheduler = scheduler();
    let rounds = scheduler.rounds.clone();
    tokio::spawn(scheduler.run());
    rounds
}

/// Returns the start and size of the turns for callers that arrive at these times. A turn takes 4 ms, and at most
/// four callers.
async fn turns(rounds: &Rounds, group: u32, arrivals_ms: &[u32]) -> Vec<(u128, usize)> {
    let origin = Instant::now();
    let (sender, mut callers) = rounds.queue(Work::Proposal(GroupId(group)), 64);
    let arrive = async move {
        for at in arrivals_ms {
            sleep_until(origin + *at * MS).await;
            sender.try_send(()).unwrap();
        }
        sleep(100 * MS).await;
    };
    let mut turn = Turn::default();
    let mut ready = Vec::new();
    let mut turns = Vec::new();
    let serve = async {
        while let Some(next) = callers.collect(turn, &mut ready, 4).await {
            turn = next;
            drop(turn.placing());
            turns.push((origin.elapsed().as_millis(), std::mem::take(&mut ready).len()));
            sleep(4 * MS).await;
        }
    };
    tokio::join!(serve, arrive);
    turns
}

#[tokio::test(start_paused = true)]
async fn one_or_two_callers_never_wait() {
    assert_eq!(
        turns(&started(), 1, &[0, 4, 9, 9, 13]).await,
        [(0, 1), (4, 1), (9, 2), (13, 1)]
    );
}

#[tokio::test(start_paused = true)]
async fn a_shared_round_is_followed_by_a_wait_for_its_callers() {
    assert_eq!(
        turns(&started(), 1, &[0, 0, 0, 5, 50]).await,
        [(0, 3), (6, 1), (50, 1)]
    );
    assert_eq!(turns(&started(), 1, &[0, 0, 0, 5, 5, 5]).await, [(0, 3), (5, 3)]);
}

#[tokio::test(start_paused = true)]
async fn a_steady_load_waits_in_few_rounds() {
    // Three callers arrive during each round.
    let arrivals = Vec::from_iter((0..400).filter(|ms| ms % 4 != 0));
    let origin = Instant::now();
    let rounds = started();
    let (sender, mut callers) = rounds.queue(Work::Proposal(GroupId(1)), 64);
    tokio::spawn(async move {
        for at in arrivals {
            sleep_until(origin + at * MS).await;
            sender.try_send(()).unwrap();
        }
    });
    let mut turn = Turn::default();
    let mut idle = Instant::now();
    let mut waits = 0;
    while let Some(next) = callers.collect(turn, &mut Vec::new(), 64).await {
        turn = next;
        drop(turn.placing());
        waits += u64::from(idle.elapsed() > MS);
        sleep(4 * MS).await;
        idle = Instant::now();
    }
    let allowed = 1..=2 * rounds.started() / u64::from(UNSPACED_ROUNDS) + 1;
    assert!(allowed.contains(&waits), "{waits} of {} rounds", rounds.started());
}

#[tokio::test(start_paused = true)]
async fn the_wait_follows_twice_the_duration_of_a_round() {
    for (duration, interval) in [(MS, 2 * MS), (3 * MS, 6 * MS), (5 * MS, INTERVAL_MAX)] {
        let mut spacing = spacing::Spacing::default();
        let mut waited = Duration::ZERO;
        for _ in 0..100 {
            let started = Instant::now();
            sleep(duration).await;
            waited = spacing.after(started, 10, 0).unwrap().deadline - started;
        }
        assert!((interval - MS / 10..=interval).contains(&waited), "{waited:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_backlog_waits_for_no_caller() {
    assert_eq!(turns(&started(), 1, &[0; 8]).await, [(0, 4), (4, 4)]);
}

#[tokio::test(start_paused = true)]
async fn the_groups_that_waited_for_a_round_share_the_next() {
    let rounds = started();
    let turns = tokio::join!(
        turns(&rounds, 1, &[0]),
        turns(&rounds, 2, &[1]),
        turns(&rounds, 3, &[3])
    );
    assert_eq!(turns, (vec![(0, 1)], vec![(4, 1)], vec![(4, 1)]));
    assert_eq!(rounds.started(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_stuck_group_delays_the_others_once() {
    let rounds = started();
    let _stuck = rounds.join(Work::Proposal(GroupId(1))).await;
    let expected = [(INTERVAL_MAX.as_millis(), 1), (20, 1)];
    assert_eq!(turns(&rounds, 2, &[1, 20]).await, expected);
}

#[tokio::test(start_paused = true)]
async fn rounds_follow_closely_only_while_every_confirmation_is_slow() {
    for (last_confirmation, interval) in [(20 * MS, DISTANT_INTERVAL), (MS, INTERVAL_MAX)] {
        let rounds = started();
        (0..SLOW_MIN).for_each(|_| rounds.note_confirmation(20 * MS));
        rounds.note_confirmation(last_confirmation);
        let _unconfirmed = rounds.join(Work::Proposal(GroupId(1))).await;
        assert_eq!(turns(&rounds, 2, &[1]).await, [(interval.as_millis(), 1)]);
    }
}

#[tokio::test(start_paused = true)]
async fn callers_are_served_without_a_scheduler() {
    let rounds = scheduler().rounds.clone();
    assert!(!rounds.join(Work::Proposal(GroupId(1))).await.is_in_round());
    assert_eq!(turns(&rounds, 1, &[0, 9]).await, [(0, 1), (9, 1)]);
}
