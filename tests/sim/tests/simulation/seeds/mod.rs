//! Runs simulation seeds: a fixed range, regression seeds, and simulations with injected bugs.

#[cfg(feature = "failpoints")]
mod failpoints;
#[cfg(feature = "sabotage")]
mod sabotage;

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::thread;

use eunoe_node::tolerance::Part;
use eunoe_sim::world::coverage::{Coverage, Event};
use eunoe_sim::world::faults::interrupted_changes::{Interruption, interrupted_change};
use eunoe_sim::world::faults::links::{Trouble, outlast};
use eunoe_sim::world::faults::rollback::{Rollback, roll_back};
use eunoe_sim::world::faults::scenarios::half_removed;
use eunoe_sim::world::faults::unfenced_tail::unfenced_tail;
use eunoe_sim::world::model::starts;
use eunoe_sim::world::moves::losses::{Approval, ok_to_stop, stop_and_lose};
use eunoe_sim::world::moves::recoveries::lose_and_recover;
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
    (
        631,
        "a cancellation that a new erasure overtook was reported as refused, although it had taken effect",
    ),
];

/// The seeds of `make test`.
const FEW: std::ops::Range<u64> = 1_030..1_034;
/// Seeds that `make test-sim` always runs, in addition to the regression seeds.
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
    let coverage = Coverage::default();
    let seeds = Mutex::new(seeds);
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
fn a_few_seeds_pass() {
    assert_no_violations(FEW, Options::default());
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

#[test]
fn regression_seeds_with_remote_groups_pass() {
    for (seed, options, bug) in [
        (8, with_moves(), "a learner led its group, so a move never ended"),
        (
            1_002,
            Options::default(),
            "a message from a fast clock made a deferred erasure wait for a decision",
        ),
    ] {
        let remote = Options {
            remote: true,
            ..options
        };
        assert_eq!(violations(seed, remote), Vec::<String>::new(), "{bug}");
    }
}

#[test]
fn every_served_read_has_an_entry_or_lies_in_a_gap() {
    let options = Options {
        accesses: true,
        ..Options::default()
    };
    let coverage = assert_no_violations(1..7, options);
    // The clocks are behind after a restart of one node or of all, or go back to before the tenant's policy.
    for seed in [80, 257, 99] {
        assert_no_violations(seed..seed + 1, options);
    }
    assert!(coverage.times(Event::ReadInGap) > 0, "{coverage}");
}

fn with_searches() -> Options {
    Options {
        searches: true,
        ..Options::default()
    }
}

#[test]
fn searches_equal_scans_and_the_index_forgets_the_erased() {
    let coverage = assert_no_violations(1..7, with_searches());
    let splitting = Options {
        searches: true,
        ..with_splits()
    };
    coverage.add(&assert_no_violations(1..3, splitting));
    for event in [
        Event::SearchCompared,
        Event::SearchForgot,
        Event::SearchReinstated,
        Event::Expired,
        Event::ProcessKilled,
        Event::SplitRequested,
        Event::ReplicaMoved,
    ] {
        assert!(coverage.times(event) > 0, "never happened: {event}\n{coverage}");
    }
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
fn a_rolled_back_node_never_votes_again() {
    for rollback in Rollback::ALL {
        assert_eq!(roll_back(1, rollback), Ok(()), "{rollback:?}");
    }
}

#[test]
fn approved_stops_and_losses_between_repairs_lose_nothing() {
    // Seed 99 found a tolerance that relied on a change of voters which was not committed.
    for seed in [1, 2, 99] {
        assert_eq!(stop_and_lose(seed, ok_to_stop), Ok(()), "seed {seed}");
    }
}

#[test]
fn a_good_majority_serves_and_leaders_change_seldom_whatever_the_other_links_do() {
    // The last two found a pause in the heartbeats that was too short for an election.
    for seed in (1..=10).chain([132, 172]) {
        let result = outlast(seed, Trouble::of(seed), Options::default());
        assert_eq!(result, Ok(()), "seed {seed}");
    }
}

#[test]
fn a_recovery_loses_only_what_the_former_group_acknowledged_before() {
    let mut lost_messages = 0;
    let mut ran_twice = false;
    // It ends once the runs have reached both situations.
    for seed in 1..=30 {
        let run = lose_and_recover(seed).unwrap_or_else(|violation| panic!("seed {seed}: {violation}"));
        lost_messages += run.lost_messages;
        ran_twice = ran_twice || run.ran_twice;
        if lost_messages > 0 && ran_twice {
            return;
        }
    }
    panic!("{lost_messages} messages were lost, and the former group ran on: {ran_twice}");
}

#[test]
fn a_wrong_approval_of_a_stop_is_found() {
    let counts_absent_nodes: Approval = |facts, nodes| {
        let mut facts = facts.clone();
        facts
            .quorums
            .iter_mut()
            .for_each(|it| it.available = it.members());
        ok_to_stop(&facts, nodes)
    };
    let ignores_groups: Approval = |facts, nodes| {
        let mut facts = facts.clone();
        facts.quorums.retain(|it| it.part == Part::Root);
        ok_to_stop(&facts, nodes)
    };
    for approves in [counts_absent_nodes, ignores_groups] {
        let found = (1..=30).find_map(|seed| stop_and_lose(seed, approves).err());
        assert!(
            found
                .as_ref()
                .is_some_and(|it| it.starts_with("after an approved stop")),
            "{found:?}"
        );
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
        let one = run(seed, options);
        let two = run(seed, options);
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
fn a_start_on_a_late_follower_records_the_current_notice() {
    assert_eq!(starts::notices_after_a_change(1, narrow()), Ok([2, 2]));
}

#[test]
fn an_interrupted_start_leaves_no_consent_without_evidence() {
    let found = starts::interrupt(1, narrow()).unwrap();
    assert!(
        found.unproven == 0 && found.proven > 0 && found.undecided > 0,
        "{found:?}"
    );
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
