//! Keys that are erased with their adopter.

use std::assert_matches;

use eunoe_core::control::{self, Command, KeyState, Rejection, Reply, RequestErasure};
use eunoe_types::Kid;

use super::{adopt, assert_valid, erase, rekey, upgraded};
use crate::control::group::{Group, TENANT, erasure_exists, erasure_id, kid};
use crate::support::records::count;

/// Subject 0 has adopted subject 1.
fn adopted() -> Group {
    let mut group = upgraded(2);
    assert_eq!(group.propose(&adopt(kid(0), kid(1))), Reply::Done);
    assert_eq!(
        control::dependents(&group.rows, &kid(0)).expect("reads"),
        [kid(1)]
    );
    group
}

#[test]
fn erasing_the_adopter_erases_the_dependent() {
    let mut group = adopted();
    group.propose(&erase(0));
    rekey(&mut group, vec![kid(0), kid(1)]);
    assert_matches!(group.state(kid(1)), KeyState::Erased { .. });
    assert_eq!(count(&group.rows, 0x96), 0);
    assert_valid(&group);
}

#[test]
fn erasing_the_dependent_keeps_the_adopter_and_ends_the_adoption() {
    let mut group = adopted();
    group.propose(&erase(1));
    rekey(&mut group, vec![kid(1)]);
    assert_eq!(group.state(kid(0)), KeyState::Active);
    assert!(
        control::dependents(&group.rows, &kid(0))
            .expect("reads")
            .is_empty()
    );
    assert_valid(&group);
}

#[test]
fn cancellation_reinstates_the_dependent() {
    let mut group = adopted();
    group.propose(&erase(0));
    assert_matches!(group.state(kid(1)), KeyState::Fenced { .. });
    assert_eq!(group.cancel(erasure_id(0)), Reply::Done);
    group.propose(&Command::ExpandErasure(erasure_id(0)));
    assert_eq!(group.state(kid(1)), KeyState::Active);
    assert_valid(&group);
}

#[test]
fn erasure_of_the_adopter_supersedes_that_of_the_dependent() {
    let mut group = adopted();
    group.propose(&erase(1));
    group.propose(&erase(0));
    assert_eq!(
        group.cancel(erasure_id(1)),
        Reply::Rejected(Rejection::Superseded)
    );
    assert_valid(&group);
}

fn erase_with_hold(number: u32, hold_s: u32, same_name_keys: Vec<Kid>) -> Command<'static> {
    let Command::RequestErasure(request) = erase(number) else {
        panic!("expected a request")
    };
    Command::RequestErasure(RequestErasure {
        hold_s,
        same_name_keys,
        ..request
    })
}

#[test]
fn a_dependents_own_request_takes_its_keys_from_a_waiting_erasure() {
    for version in [16, 17] {
        let mut group = adopted();
        group.propose(&Command::RaiseVersion(version));
        group.create(kid(7), Some(kid(1)), Vec::new());
        group.propose(&erase_with_hold(0, 60, Vec::new()));
        group.propose(&Command::ExpandErasure(erasure_id(0)));
        let reply = group.propose(&erase_with_hold(1, 600, Vec::new()));
        if version == 16 {
            assert_eq!(reply, erasure_exists(erasure_id(0)));
            continue;
        }
        let rows = [0, 1].map(|number| group.erasure(erasure_id(number)));
        assert_eq!(
            rows.map(|row| (row.keys, row.left, row.hold_s)),
            [(1, 1, 60), (2, 2, 60)]
        );
        assert_valid(&group);
        assert_eq!(
            group.cancel(erasure_id(1)),
            Reply::Rejected(Rejection::Superseded)
        );
        assert_eq!(group.cancel(erasure_id(0)), Reply::Done);
        rekey(&mut group, vec![kid(1), kid(7)]);
        assert_eq!(group.state(kid(0)), KeyState::Active);
        assert_valid(&group);
    }
}

#[test]
fn an_erasure_stays_while_any_later_one_covers_its_key() {
    let mut group = adopted();
    group.propose(&Command::RaiseVersion(17));
    group.create(kid(2), Some(TENANT), Vec::new());
    for command in [erase(1), erase_with_hold(2, 0, vec![kid(1)]), erase(0)] {
        group.propose(&command);
    }
    assert_valid(&group);
    let replies = [2, 1, 0, 1].map(|number| group.cancel(erasure_id(number)) == Reply::Done);
    assert_eq!(replies, [true, false, true, true]);
}
