use eunoe_types::NodeId;

use super::super::readings::{Reading, time_at};
use super::*;
use crate::peer::outcome::ClockReport;

/// The right clock. The monotonic clock starts at 0.
const RIGHT: Offset = 20_000 * DAY_MS;
const FAR: i64 = 400 * DAY_MS;
const STORED: Stored = Stored {
    confirmations: 0,
    time: TimeMs(RIGHT.unsigned_abs()),
};

/// Returns readings of wall clocks that are wrong by `errors`.
fn clocks(errors: &[i64], at_ms: u64) -> Clocks {
    let reading = |(node, error): (u64, &i64)| Reading {
        node: NodeId(node),
        wall: RIGHT + error,
        report: None,
        at_ms,
    };
    Clocks {
        readings: (1..).zip(errors).map(reading).collect(),
        nodes: errors.len(),
        at_ms,
    }
}

fn started(errors: &[i64]) -> Track {
    Track::next(None, STORED, &clocks(errors, 0))
}

fn then(track: Track, errors: &[i64], at_ms: u64) -> Track {
    Track::next(Some(track), STORED, &clocks(errors, at_ms))
}

/// Returns the errors of the confirmed time and of the dates.
fn errors(track: &Track) -> (i64, Option<i64>) {
    (
        track.confirmed - RIGHT,
        track.dating.clock().map(|clock| clock - RIGHT),
    )
}

#[test]
fn a_jump_and_its_return_change_neither_the_confirmed_time_nor_the_dates() {
    for by in [FAR, -FAR, 2 * DAY_MS, -2 * DAY_MS, 60 * MINUTE_MS] {
        for jumped in [&[by][..], &[by, 0, 0], &[by, by, 0], &[by, by, by]] {
            let right = vec![0; jumped.len()];
            let during = then(started(&right), jumped, 1_000);
            assert_eq!(errors(&during), (0, Some(0)), "{jumped:?}");
            let after = then(during, &right, 21_000);
            assert_eq!((errors(&after), after.unconfirmed_ms()), ((0, Some(0)), 0));
        }
    }
}

#[test]
fn small_jumps_do_not_add_up() {
    let mut track = started(&[0]);
    let mut stored = STORED;
    for step in 1..100 {
        let error = step * 10 * MINUTE_MS;
        track = Track::next(Some(track), stored, &clocks(&[error], 0));
        // The leader stores a time that is within the tolerance.
        if track.unconfirmed_ms() == 0 {
            stored.time = time_at(RIGHT + error, 0);
        }
    }
    assert_eq!(errors(&track), (0, Some(10 * MINUTE_MS)));
}

#[test]
fn a_restart_confirms_no_time_and_dates_by_the_most_plausible_clock() {
    let down = 5 * DAY_MS;
    for (walls, dates) in [
        (vec![down], Some(down)),
        (vec![down, down, down], Some(down)),
        (vec![FAR, down, down], Some(down)),
        (vec![FAR, FAR, down], Some(down)),
        (vec![-FAR, -FAR, down], Some(down)),
        (vec![-60 * MINUTE_MS], Some(0)),
        (vec![FAR], None),
        (vec![-FAR], None),
        (vec![FAR, FAR, FAR], None),
    ] {
        let track = started(&walls);
        assert_eq!(errors(&track), (0, dates), "{walls:?}");
        let corrected = then(track, &vec![0; walls.len()], 1_000);
        assert_eq!(errors(&corrected), (0, Some(0)), "{walls:?}");
    }
}

#[test]
fn a_restarted_node_takes_the_time_from_a_peer_that_kept_running() {
    let old = Stored {
        confirmations: 0,
        time: time_at(RIGHT - DAY_MS, 0),
    };
    for (confirmations, expected) in [(0, (0, Some(0))), (1, (-DAY_MS, Some(9 * DAY_MS)))] {
        let mut clocks = clocks(&[9 * DAY_MS; 3], 0);
        clocks.readings[1].report = Some(ClockReport {
            confirmations,
            confirmed: STORED.time,
            settled: Some(STORED.time),
        });
        assert_eq!(errors(&Track::next(None, old, &clocks)), expected);
    }
}

#[test]
fn the_grace_period_is_a_day_without_a_jump() {
    let jumped = then(started(&[0]), &[FAR], 1_000);
    assert_eq!(jumped.unconfirmed_ms(), FAR);
    let nearly = then(jumped, &[FAR], GRACE_MS);
    assert_eq!(nearly.grace_left_ms(GRACE_MS), Some(1_000));
    assert_eq!(nearly.grace_left_ms(GRACE_MS + 1_000), Some(0));
    let again = then(nearly, &[2 * FAR], GRACE_MS + 1_000);
    assert_eq!(again.grace_left_ms(GRACE_MS + 1_000), Some(GRACE_MS));
    // Only an operator takes the time far back.
    let behind = then(started(&[0]), &[-FAR], 0);
    assert_eq!(behind.grace_left_ms(2 * GRACE_MS), None);
}

#[test]
fn dates_follow_a_forward_jump_that_lasts() {
    for (by, dates) in [(3 * DAY_MS, Some(3 * DAY_MS)), (FAR, None), (-FAR, Some(0))] {
        let jumped = then(started(&[0]), &[by], 0);
        assert_eq!(errors(&then(jumped, &[by], FOLLOW_AFTER_MS)), (0, dates));
    }
}

#[test]
fn a_confirmation_replaces_what_the_node_knew() {
    for by in [FAR, -FAR] {
        let stored = Stored {
            confirmations: 1,
            time: time_at(RIGHT + by, 0),
        };
        let confirmed = Track::next(Some(started(&[by])), stored, &clocks(&[by], 0));
        assert_eq!(errors(&confirmed), (by, Some(by)));
        assert_eq!(errors(&then(confirmed, &[by], 0)), (by, Some(by)));
    }
}
