//! Runs simulation seeds: a fixed range, regression seeds, and simulations with injected bugs.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::thread;

use eunoe_sim::world::coverage::{Coverage, Event};
use eunoe_sim::world::faults::interrupted_changes::{Interruption, interrupted_change};
use eunoe_sim::world::faults::scenarios::half_removed;
use eunoe_sim::world::faults::unfenced_tail::unfenced_tail;
use eunoe_sim::world::moves::scenarios::{Trap, run_trap};
use eunoe_sim::world::{InjectedBug, Options, run};

/// Regression seeds, each with the bug that it found. What a seed does depends on the current code, so
/// passing does not prove that the bug is absent, but they are cheap to run.
const REGRESSIONS: &[(u64, &str)] = &[
    (1, "a node busy-looped while waiting for the realm (custodian)"),
    (
        4,
        "a node whose group had failed busy-looped asking for its leader (bootstrap)",
    ),
    (
        8,
        "a node whose group had failed busy-looped checking whether it had recovered (start)",
    ),
    (
        9,
        "a partitioned node accepts appends after a fence, for at most its lease",
    ),
    (12, "reads started before an in-flight command had completed"),
    (
        45,
        "a call was reported as having no effect when only its response could not be built",
    ),
    (
        57,
        "too few shares were reachable and one node had the root in memory, which was unrecoverable",
    ),
    (88, "the same, with a node that was leaving"),
    (
        10_546,
        "a node that does not know a fence yet stores data under the old keys",
    ),
    (10_576, "the share of a leaving node was unreachable"),
    (10_703, "the same"),
    (11_138, "the same"),
    (
        50_042,
        "data under a name's second key was fenced shortly after the response",
    ),
    (
        50_065,
        "a node that had left the control group without attesting blocked erasures",
    ),
    (
        50_229,
        "the oracle expected a tail to report the erasure of a later person with the same name",
    ),
];

/// Regression seeds that run with attachments and day jumps.
const REGRESSIONS_WIDE: &[(u64, &str)] = &[
    (
        224,
        "a former leader never purged log entries that a follower had needed",
    ),
    (
        395,
        "a leaving node destroyed its share of a root that took effect during its removal",
    ),
    (
        557,
        "the oracle did not know that the clocks jumped after the last write",
    ),
    (
        1_115,
        "the oracle mistook a replayed response for a message appended after a tail started",
    ),
    (
        3_572,
        "a tenant's erasure was cancelled just as its name was reused",
    ),
    (
        3_579,
        "the oracle did not know that an erasure with a lost response was cancelled by a client that had \
         requested a narrower one",
    ),
    (
        6_206,
        "a node that joined after the purge was also expected to attest it",
    ),
    (
        6_443,
        "a node counted as cut off although its requests got out one way and the responses came in later",
    ),
    (
        8_106,
        "the oracle did not know that an erasure may be cancelled before its call returns",
    ),
];

/// Seeds that always run, in addition to the regression seeds.
const ALWAYS: std::ops::Range<u64> = 1_000..1_030;
/// Seeds that run until the rare events have occurred. Any change to the node can alter in which seed that happens.
const UNTIL_COVERED: std::ops::Range<u64> = 3..100;
/// With faults for this long, about every fourth seed completes a removal.
const REMOVING_MS: u64 = 36_000;
/// Seeds in which groups move.
const MOVING: std::ops::Range<u64> = 1..9;
/// An injected bug must be detected within these seeds.
const DETECTION_SEEDS: std::ops::Range<u64> = 1..201;

fn violations(seed: u64, options: Options) -> Vec<String> {
    run(seed, options).violations
}

/// The options that the regression seeds were recorded with.
fn narrow() -> Options {
    Options {
        wide: false,
        ..Options::default()
    }
}

/// Runs the seeds on all cores.
fn assert_no_violations(seeds: impl Iterator<Item = u64> + Send, options: Options) -> Coverage {
    let (coverage, seeds) = (Coverage::default(), Mutex::new(seeds));
    let next = || seeds.lock().expect("not poisoned").next();
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| {
                while let Some(seed) = next() {
                    let report = run(seed, options);
                    assert!(
                        report.violations.is_empty(),
                        "seed {seed}: {:#?}",
                        report.violations
                    );
                    coverage.add(&report.coverage);
                }
            });
        }
    });
    coverage
}

#[test]
fn guarantees_hold_under_all_faults() {
    let coverage = assert_no_violations(ALWAYS, Options::default());
    for seed in UNTIL_COVERED.take_while(|_| !coverage.missing(false, false).is_empty()) {
        // Some rare events, such as the return of a suspended holder, occur only with the default options.
        let options = match coverage.times(Event::NodeRemoved) {
            0 => Options {
                safety_ms: REMOVING_MS,
                ..narrow()
            },
            _ => Options::default(),
        };
        coverage.add(&assert_no_violations(seed..=seed, options));
    }
    let missing = coverage.missing(false, false);
    assert!(missing.is_empty(), "never happened: {missing:?}\n{coverage}");
}

fn with_moves() -> Options {
    Options {
        moves: true,
        ..narrow()
    }
}

#[test]
fn guarantees_hold_while_groups_move() {
    let coverage = assert_no_violations(MOVING, with_moves());
    let missing = coverage.missing(true, false);
    assert!(missing.is_empty(), "never happened: {missing:?}\n{coverage}");
}

fn with_splits() -> Options {
    Options {
        splits: true,
        ..with_moves()
    }
}

#[test]
fn guarantees_hold_while_groups_split() {
    let coverage = assert_no_violations(1..5, with_splits());
    assert!(
        !coverage.missing(true, true).contains(&Event::SplitRequested),
        "{coverage}"
    );
}

#[test]
fn a_move_loses_no_data_and_keeps_purged_true_in_each_trap() {
    for trap in [Trap::StaleReplica, Trap::UnpurgedGroups, Trap::UndeletedCopy] {
        assert_eq!(run_trap(1, trap, narrow()), Ok(Vec::new()), "{trap:?}");
    }
}

#[test]
fn regression_seeds_pass() {
    assert_no_violations(REGRESSIONS.iter().map(|(seed, _)| *seed), narrow());
    assert_no_violations(REGRESSIONS_WIDE.iter().map(|(seed, _)| *seed), Options::default());
}

#[test]
fn the_same_seed_gives_the_same_trace() {
    let mut digests = BTreeSet::new();
    for seed in [7, 21, 77] {
        let options = Options {
            keeps_trace: true,
            ..Options::default()
        };
        let (one, two) = (run(seed, options), run(seed, options));
        let differ = one.trace.iter().zip(&two.trace).find(|(one, two)| one != two);
        assert_eq!(differ, None, "seed {seed}");
        assert_eq!(
            (one.digest, one.history),
            (two.digest, two.history),
            "seed {seed}"
        );
        assert!(one.trace.len() > 100, "the trace is too short");
        digests.insert(one.digest);
    }
    assert_eq!(digests.len(), 3, "different seeds must give different traces");
}

/// A directed version of the bug that seed 50065 found in a workload without cancellations.
#[test]
fn a_half_removed_node_does_not_block_erasures() {
    assert_eq!(half_removed(1), Ok(()));
}

#[test]
fn an_interrupted_removal_completes_with_the_operators_choices() {
    assert_eq!(interrupted_change(1, Interruption::Leaving), Ok(()));
    assert_eq!(interrupted_change(1, Interruption::Lost), Ok(()));
}

#[test]
fn the_removal_of_a_node_that_is_down_waits_for_its_attestation() {
    assert_eq!(interrupted_change(1, Interruption::LeavingAndDown), Ok(()));
}

#[test]
fn a_node_that_returns_during_its_removal_as_lost_is_added_and_promoted_again() {
    assert_eq!(interrupted_change(1, Interruption::LostAndBack), Ok(()));
}

fn assert_detected(what: &str, options: Options) {
    let found = DETECTION_SEEDS
        .into_iter()
        .find(|seed| !violations(*seed, options).is_empty());
    let seed = found.unwrap_or_else(|| panic!("{what} was not found in {} seeds", DETECTION_SEEDS.count()));
    eprintln!("{what}: found with seed {seed}");
}

#[test]
fn a_tail_gets_no_message_that_was_sent_after_a_fence_which_its_node_missed() {
    for seed in 1..=4 {
        assert_eq!(unfenced_tail(seed, narrow()), Ok(Vec::new()), "seed {seed}");
    }
}

#[test]
fn a_disk_that_does_not_sync_is_found() {
    assert_bug_detected(InjectedBug::SkippedSync);
}

#[test]
fn a_snapshot_that_is_not_flushed_is_found() {
    assert_bug_detected(InjectedBug::UnflushedSnapshot);
}

#[test]
fn a_node_id_that_is_used_again_is_found() {
    assert_bug_detected(InjectedBug::ReusedNodeId);
}

#[test]
fn an_apply_that_differs_is_found() {
    assert_bug_detected(InjectedBug::UnstableApply);
}

fn assert_bug_detected(bug: InjectedBug) {
    let options = Options {
        bug: Some(bug),
        ..narrow()
    };
    assert_detected(&format!("{bug:?}"), options);
}

/// Crashes nodes at protocol failpoints, in addition to all other faults.
#[cfg(feature = "failpoints")]
mod failpoints {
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
}

#[cfg(feature = "sabotage")]
mod sabotage {
    use eunoe_sim::oracle::rights::Breach;
    use eunoe_types::sabotage::Sabotage;

    use super::*;

    fn assert_sabotage_detected(sabotage: Sabotage) {
        let options = Options {
            sabotage: Some(sabotage),
            ..narrow()
        };
        assert_detected(&format!("{sabotage:?}"), options);
    }

    #[test]
    fn an_ack_before_the_commit_is_found() {
        assert_sabotage_detected(Sabotage::AckBeforeCommit);
    }

    #[test]
    fn a_stale_read_is_found() {
        assert_sabotage_detected(Sabotage::StaleRead);
    }

    #[test]
    fn a_skipped_control_barrier_is_found() {
        assert_sabotage_detected(Sabotage::SkipControlBarrier);
    }

    #[test]
    fn a_delivery_after_the_previous_barrier_is_found() {
        let options = Options {
            sabotage: Some(Sabotage::PreviousBarrier),
            ..narrow()
        };
        let found = unfenced_tail(1, options).unwrap();
        assert!(found.iter().any(|it| it.contains("fenced since")), "{found:?}");
    }

    #[test]
    fn a_lease_without_a_round_is_found() {
        assert_sabotage_detected(Sabotage::LeaseWithoutRound);
    }

    #[test]
    fn an_effect_of_an_entry_rather_than_of_the_state_is_found() {
        assert_sabotage_detected(Sabotage::EffectOnEntry);
    }

    #[test]
    fn a_share_that_is_counted_but_not_stored_is_found() {
        assert_sabotage_detected(Sabotage::UnstoredShareCounts);
    }

    #[test]
    fn an_absent_holder_that_is_left_out_is_found() {
        assert_reported(
            Sabotage::AbsentHolderLeftOut,
            narrow(),
            "a majority of machines cannot rebuild the current root",
        );
    }

    #[test]
    fn a_premature_destroyed_state_is_found() {
        assert_sabotage_detected(Sabotage::DestroyedEarly);
    }

    #[test]
    fn an_attestation_before_the_destruction_is_found() {
        assert_sabotage_detected(Sabotage::AttestBeforeDestroy);
    }

    #[test]
    fn a_switch_to_an_aborted_attempt_is_found() {
        assert_sabotage_detected(Sabotage::StaleSwitch);
    }

    fn assert_trap_detected(sabotage: Sabotage, trap: Trap, violation: &str) {
        let found = run_trap(
            1,
            trap,
            Options {
                sabotage: Some(sabotage),
                ..narrow()
            },
        );
        assert!(
            found.iter().flatten().any(|it| it.contains(violation)),
            "{found:?}"
        );
    }

    #[test]
    fn a_returning_replica_that_forgot_its_past_is_found() {
        assert_trap_detected(Sabotage::ForgottenReplica, Trap::StaleReplica, "two histories");
    }

    #[test]
    fn a_read_from_an_older_replica_is_found() {
        let options = Options {
            sabotage: Some(Sabotage::OlderReplica),
            remote: true,
            ..with_moves()
        };
        assert_detected("OlderReplica", options);
    }

    #[test]
    fn a_write_to_the_parent_of_a_split_is_found() {
        let options = Options {
            sabotage: Some(Sabotage::WriteToFormerGroup),
            ..with_splits()
        };
        assert_detected("WriteToFormerGroup", options);
    }

    #[test]
    fn a_move_without_a_new_purge_round_is_found() {
        assert_trap_detected(Sabotage::MoveWithoutRound, Trap::UnpurgedGroups, "PURGED, but");
    }

    #[test]
    fn an_attestation_before_a_received_group_is_purged_is_found() {
        assert_trap_detected(Sabotage::SettledBeforePurge, Trap::UnpurgedGroups, "PURGED, but");
    }

    #[test]
    fn an_attestation_before_a_copy_is_deleted_is_found() {
        assert_trap_detected(
            Sabotage::SettledWhileDeleting,
            Trap::UndeletedCopy,
            "PURGED, but node 3",
        );
    }

    fn assert_breach_detected(sabotage: Sabotage, breach: Breach) {
        assert_reported(sabotage, Options::default(), &format!("{breach:?}"));
    }

    /// Requires a violation that starts with `breach`, so that another failure does not count as detection.
    fn assert_reported(sabotage: Sabotage, options: Options, breach: &str) {
        let options = Options {
            sabotage: Some(sabotage),
            ..options
        };
        let reports = |seed: &u64| violations(*seed, options).iter().any(|it| it.starts_with(breach));
        let found = DETECTION_SEEDS.into_iter().find(reports);
        let seed = found.unwrap_or_else(|| panic!("{sabotage:?} never caused {breach}"));
        eprintln!("{sabotage:?}: found with seed {seed}");
    }

    #[test]
    fn an_ignored_withdrawal_is_found() {
        assert_breach_detected(Sabotage::IgnoredWithdrawal, Breach::UsedAfterWithdrawal);
    }

    #[test]
    fn a_stale_status_is_found() {
        assert_breach_detected(Sabotage::StaleStatus, Breach::UsedWhileRestricted);
    }

    #[test]
    fn an_ignored_pin_is_found() {
        assert_breach_detected(Sabotage::IgnoredPin, Breach::HeldKeyErased);
    }
}
