//! The two independent checkers give the same verdict.

use eunoe_sim::history::{History, Outcome, Refusal, Reply, Step, Target};
use eunoe_sim::oracle::search::Explained;
use eunoe_sim::oracle::{self, search};
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;

use super::builder::{CHAT, Log, ack, back, erasure, replayed};
use super::generator::{history, plan, plan_with_returns};
use super::mutations::{Change, apply, change};

const STATES_MAX: usize = 200_000;

fn walk(history: &History) -> bool {
    oracle::check_one(history, CHAT).is_empty()
}

fn searched(history: &History) -> Explained {
    search::explain(history, CHAT, STATES_MAX)
}

fn both(history: &History) -> Result<bool, TestCaseError> {
    let found: Vec<String> = oracle::check_one(history, CHAT)
        .iter()
        .map(ToString::to_string)
        .collect();
    let expected = match searched(history) {
        Explained::Yes => true,
        Explained::No => false,
        Explained::TooLarge => return Err(TestCaseError::reject("too many states")),
    };
    prop_assert_eq!(
        found.is_empty(),
        expected,
        "{}\nof\n{}",
        found.join("\n"),
        history
    );
    Ok(expected)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(20_000))]

    #[test]
    fn what_one_copy_answered_is_right_to_both(plan in plan()) {
        prop_assert!(both(&history(&plan))?);
    }

    #[test]
    fn what_one_copy_answered_is_right_to_both_when_erasures_are_taken_back(plan in plan_with_returns()) {
        prop_assert!(both(&history(&plan))?);
    }

    #[test]
    fn both_judge_a_changed_history_alike(
        plan in plan(),
        changes in prop::collection::vec((change(), 0usize..20), 1..4),
    ) {
        let mut history = history(&plan);
        for (change, at) in changes {
            apply(&mut history, change, at);
        }
        both(&history)?;
    }
}

/// Agreement would mean little if nearly all histories were valid, or nearly all invalid.
#[test]
fn changed_histories_are_right_and_wrong() {
    let mut runner = TestRunner::deterministic();
    let (mut right, mut wrong) = (0, 0);
    for _ in 0..1_000 {
        let changed = (plan(), change(), 0usize..20)
            .new_tree(&mut runner)
            .unwrap()
            .current();
        let mut history = history(&changed.0);
        apply(&mut history, changed.1, changed.2);
        match walk(&history) {
            true => right += 1,
            false => wrong += 1,
        }
    }
    assert!(
        right > 200 && wrong > 200,
        "{right} are valid, {wrong} are invalid"
    );
}

/// Three messages acknowledged in sequence, and a read of them all.
fn right() -> Log {
    let log = Log::support().append((2, 3), 1, ack(1)).append((4, 5), 2, ack(2));
    log.append((6, 7), 3, ack(3))
        .append((8, 9), 1, replayed(1))
        .read((10, 11), &[1, 2, 3])
}

#[test]
fn every_kind_of_change_is_seen_by_both() {
    assert!(walk(&right().0) && searched(&right().0) == Explained::Yes);
    let kinds = [
        Change::Move(1),
        Change::Stale,
        Change::Gap,
        Change::Swap,
        Change::Duplicate,
        Change::End,
        Change::Erase,
        Change::Refuse(Refusal::Closed),
    ];
    for change in kinds {
        let mut log = right();
        apply(&mut log.0, change, 0);
        assert!(!walk(&log.0), "the single-pass checker accepts {change:?}");
        assert_eq!(searched(&log.0), Explained::No, "the search accepts {change:?}");
    }
}

#[test]
fn closing_and_fences_are_seen_by_both() {
    let wrong = [
        right()
            .close((12, 13), Outcome::Ok(Reply::Closed))
            .append((14, 15), 4, ack(4)),
        right()
            .erase((12, 13), Target::Chat(CHAT), Step::Fenced)
            .read((14, 15), &[1, 2, 3]),
        right()
            .erase((12, 13), Target::Chat(CHAT), Step::Fenced)
            .append((14, 15), 4, ack(4)),
        right().body((12, 13), super::builder::ANNA, 1, 9, ack(4)),
    ];
    for log in wrong {
        assert!(!walk(&log.0), "accepted by the single-pass checker:\n{}", log.0);
        assert_eq!(
            searched(&log.0),
            Explained::No,
            "accepted by the search:\n{}",
            log.0
        );
    }
}

#[test]
fn erasures_that_were_taken_back_are_seen_by_both() {
    let returned = || {
        let log = right().erase((12, 13), Target::Chat(CHAT), Step::Fenced);
        log.read((21, 29), &[0, 0, 0]).take_back((30, 40), back())
    };
    let all_right = returned().read((41, 42), &[1, 2, 3]).append((43, 44), 4, ack(4));
    let again = erasure(2, Step::Fenced);
    let later = all_right.clone().erase_as((50, 51), Target::Chat(CHAT), again);
    for log in [&all_right, &later.clone().read((52, 53), &[0, 0, 0, 0])] {
        assert!(walk(&log.0), "rejected by the single-pass checker:\n{}", log.0);
        assert_eq!(
            searched(&log.0),
            Explained::Yes,
            "rejected by the search:\n{}",
            log.0
        );
    }
    let wrong = [
        returned().read((14, 20), &[1, 2, 3]),
        returned().append((14, 20), 4, ack(4)),
        returned().read((41, 42), &[0, 0, 0]),
        returned().append((41, 42), 4, Outcome::Refused(Refusal::Erased)),
        later.read((52, 53), &[1, 2, 3, 4]),
    ];
    for log in wrong {
        assert!(!walk(&log.0), "accepted by the single-pass checker:\n{}", log.0);
        assert_eq!(
            searched(&log.0),
            Explained::No,
            "accepted by the search:\n{}",
            log.0
        );
    }
}
