//! The two independent checkers give the same verdict.

use eunoe_sim::history::{History, Outcome, Refusal, Reply, Step, Target};
use eunoe_sim::oracle::search::SearchResult;
use eunoe_sim::oracle::{self, search};
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;

use super::builder::{CHAT, Log, ack, cancelled, erasure, replayed};
use super::generator::{history, plan, plan_with_cancellations};
use super::mutations::{Change, apply, change};

const STATES_MAX: usize = 200_000;

fn passes_single_pass(history: &History) -> bool {
    oracle::check_one(history, CHAT).is_empty()
}

fn search_result(history: &History) -> SearchResult {
    search::explain(history, CHAT, STATES_MAX)
}

fn agreed_verdict(history: &History) -> Result<bool, TestCaseError> {
    let found: Vec<String> = oracle::check_one(history, CHAT)
        .iter()
        .map(ToString::to_string)
        .collect();
    let expected = match search_result(history) {
        SearchResult::Linearizable => true,
        SearchResult::NotLinearizable => false,
        SearchResult::TooLarge => return Err(TestCaseError::reject("too many states")),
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
    fn both_accept_a_single_copy_history(plan in plan()) {
        prop_assert!(agreed_verdict(&history(&plan))?);
    }

    #[test]
    fn both_accept_a_single_copy_history_with_cancellations(plan in plan_with_cancellations()) {
        prop_assert!(agreed_verdict(&history(&plan))?);
    }

    #[test]
    fn both_agree_on_a_mutated_history(
        plan in plan(),
        changes in prop::collection::vec((change(), 0usize..20), 1..4),
    ) {
        let mut history = history(&plan);
        for (change, at) in changes {
            apply(&mut history, change, at);
        }
        agreed_verdict(&history)?;
    }
}

/// Agreement would mean little if nearly all histories were valid, or nearly all invalid.
#[test]
fn mutated_histories_are_a_mix_of_valid_and_invalid() {
    let mut runner = TestRunner::deterministic();
    let mut valid = 0;
    let mut invalid = 0;
    for _ in 0..1_000 {
        let changed = (plan(), change(), 0usize..20)
            .new_tree(&mut runner)
            .unwrap()
            .current();
        let mut history = history(&changed.0);
        apply(&mut history, changed.1, changed.2);
        match passes_single_pass(&history) {
            true => valid += 1,
            false => invalid += 1,
        }
    }
    assert!(
        valid > 200 && invalid > 200,
        "{valid} are valid, {invalid} are invalid"
    );
}

/// Three messages acknowledged in sequence, and a read of them all.
fn valid() -> Log {
    let log = Log::support().append((2, 3), 1, ack(1)).append((4, 5), 2, ack(2));
    log.append((6, 7), 3, ack(3))
        .append((8, 9), 1, replayed(1))
        .read((10, 11), &[1, 2, 3])
}

#[test]
fn both_detect_every_kind_of_mutation() {
    assert!(passes_single_pass(&valid().0) && search_result(&valid().0) == SearchResult::Linearizable);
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
        let mut log = valid();
        apply(&mut log.0, change, 0);
        assert!(
            !passes_single_pass(&log.0),
            "the single-pass checker accepts {change:?}"
        );
        assert_eq!(
            search_result(&log.0),
            SearchResult::NotLinearizable,
            "the search accepts {change:?}"
        );
    }
}

#[test]
fn both_detect_violations_of_closing_and_fences() {
    let invalid = [
        valid()
            .close((12, 13), Outcome::Ok(Reply::Closed))
            .append((14, 15), 4, ack(4)),
        valid()
            .erase((12, 13), Target::Chat(CHAT), Step::Fenced)
            .read((14, 15), &[1, 2, 3]),
        valid()
            .erase((12, 13), Target::Chat(CHAT), Step::Fenced)
            .append((14, 15), 4, ack(4)),
        valid().body((12, 13), super::builder::ANNA, 1, 9, ack(4)),
    ];
    for log in invalid {
        assert!(
            !passes_single_pass(&log.0),
            "accepted by the single-pass checker:\n{}",
            log.0
        );
        assert_eq!(
            search_result(&log.0),
            SearchResult::NotLinearizable,
            "accepted by the search:\n{}",
            log.0
        );
    }
}

#[test]
fn both_handle_cancelled_erasures() {
    let cancelled_log = || {
        let log = valid().erase((12, 13), Target::Chat(CHAT), Step::Fenced);
        log.read((21, 29), &[0, 0, 0]).cancel((30, 40), cancelled())
    };
    let all_valid = cancelled_log()
        .read((41, 42), &[1, 2, 3])
        .append((43, 44), 4, ack(4));
    let again = erasure(2, Step::Fenced);
    let later = all_valid.clone().erase_as((50, 51), Target::Chat(CHAT), again);
    for log in [&all_valid, &later.clone().read((52, 53), &[0, 0, 0, 0])] {
        assert!(
            passes_single_pass(&log.0),
            "rejected by the single-pass checker:\n{}",
            log.0
        );
        assert_eq!(
            search_result(&log.0),
            SearchResult::Linearizable,
            "rejected by the search:\n{}",
            log.0
        );
    }
    let invalid = [
        cancelled_log().read((14, 20), &[1, 2, 3]),
        cancelled_log().append((14, 20), 4, ack(4)),
        cancelled_log().read((41, 42), &[0, 0, 0]),
        cancelled_log().append((41, 42), 4, Outcome::Refused(Refusal::Erased)),
        later.read((52, 53), &[1, 2, 3, 4]),
    ];
    for log in invalid {
        assert!(
            !passes_single_pass(&log.0),
            "accepted by the single-pass checker:\n{}",
            log.0
        );
        assert_eq!(
            search_result(&log.0),
            SearchResult::NotLinearizable,
            "accepted by the search:\n{}",
            log.0
        );
    }
}
