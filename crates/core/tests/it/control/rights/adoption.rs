//! Keys that are erased with their adopter.

use eunoe_core::control::{self, Command, KeyState, Rejection, Reply};

use super::{adopt, assert_valid, erase, rekey, upgraded};
use crate::control::group::{Group, erasure_id, kid};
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
    assert!(matches!(group.state(kid(1)), KeyState::Erased { .. }));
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
    assert!(matches!(group.state(kid(1)), KeyState::Fenced { .. }));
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
