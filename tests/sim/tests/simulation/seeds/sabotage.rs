//! The simulator detects each bug that is injected into the code of the nodes.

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
fn a_start_under_unconfirmed_rules_is_found() {
    let options = Options {
        sabotage: Some(Sabotage::UnconfirmedRules),
        ..narrow()
    };
    assert_eq!(starts::notices_after_a_change(1, options), Ok([2, 1]));
}

#[test]
fn a_status_before_its_evidence_is_found() {
    let options = Options {
        sabotage: Some(Sabotage::StatusBeforeEvidence),
        ..narrow()
    };
    let found = starts::interrupt(1, options).unwrap();
    assert!(found.unproven > 0, "{found:?}");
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
fn hashes_of_an_erased_person_in_the_search_index_are_found() {
    assert_reported(
        Sabotage::KeptInSearchIndex,
        with_searches(),
        "DESTROYED, but the search index",
    );
}

#[test]
fn an_edit_that_the_search_index_misses_is_found() {
    assert_reported(
        Sabotage::StaleSearchIndex,
        with_searches(),
        "a search differs from a scan",
    );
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

fn assert_trouble_reveals(sabotage: Sabotage, trouble: Trouble, violation: &str) {
    let options = Options {
        sabotage: Some(sabotage),
        ..narrow()
    };
    let found = (1..=30).find_map(|seed| outlast(seed, trouble, options).err());
    assert!(
        found.as_ref().is_some_and(|it| it.starts_with(violation)),
        "{found:?}"
    );
}

#[test]
fn a_heartbeat_timeout_that_assumes_a_short_link_is_found() {
    assert_trouble_reveals(
        Sabotage::ShortHeartbeatTimeout,
        Trouble::AllSlow,
        "no write succeeded",
    );
}

#[test]
fn a_leader_that_returns_without_a_rest_is_found() {
    assert_trouble_reveals(
        Sabotage::RestlessLeader,
        Trouble::Flapping,
        "the leadership flapped",
    );
}
