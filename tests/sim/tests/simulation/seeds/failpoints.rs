//! Crashes nodes at protocol failpoints, in addition to all other faults.

use std::collections::BTreeMap;

use eunoe_sim::world::faults::failpoints::crash_points;

use super::*;

/// Each seed starts at a different failpoint, so that all are covered. 2012 and 2030 are regression
/// seeds.
const SEEDS: std::ops::Range<u64> = 2_000..2_031;

#[test]
fn e11_guarantees_hold_with_crashes_at_every_rekey_step_in_every_role() {
    assert_all_points_are_survived(SEEDS, narrow());
}

#[test]
fn guarantees_hold_with_a_crash_after_every_step_of_a_move() {
    assert_all_points_are_survived(2_000..2_014, with_moves());
}

#[test]
fn guarantees_hold_with_a_crash_after_every_step_of_a_split() {
    assert_all_points_are_survived(2_000..2_008, with_splits());
}

/// Regression seeds with moves, each with the bug that it found.
const REGRESSIONS_MOVING: &[(u64, &str)] = &[
    (
        64,
        "a leader that had completed its own removal went on to change the members",
    ),
    (
        104,
        "a forwarded change kept a stopped replica from being deleted",
    ),
    (
        852,
        "a retried append put ciphertext into the log after the purge",
    ),
];

#[test]
fn regression_seeds_with_moves_pass() {
    let options = Options {
        failpoints: true,
        moves: true,
        ..Options::default()
    };
    assert_no_violations(REGRESSIONS_MOVING.iter().map(|(seed, _)| *seed), options);
}

fn assert_all_points_are_survived(seeds: std::ops::Range<u64>, options: Options) {
    let mut crashes = BTreeMap::new();
    for seed in seeds {
        let options = Options {
            safety_ms: 24_000,
            failpoints: true,
            ..options
        };
        let report = run(seed, options);
        assert!(
            report.violations.is_empty(),
            "seed {seed}: {:#?}",
            report.violations
        );
        for (point, times) in report.failpoint_crashes {
            *crashes.entry(point).or_insert(0) += times;
        }
    }
    let missing: Vec<_> = crash_points(options.moves, options.splits)
        .into_iter()
        .filter(|point| !crashes.contains_key(point))
        .collect();
    assert!(missing.is_empty(), "no node crashed at {missing:?}: {crashes:#?}");
    eprintln!("{crashes:#?}");
}
