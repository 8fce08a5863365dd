//! Cancellation of erasures.

use std::assert_matches;

use eunoe_core::control::{
    self, Command, ErasureState, KeyOutcome, KeyState, Rejection, Reply, RequestErasure, Stage,
};
use eunoe_types::{ErasureId, Kid, TimeMs, limits};

use crate::control::group::{
    CANCELLED, Group, TENANT, erasure_created, erasure_exists, erasure_id, kid, request, row,
};

const TOO_LATE: Reply = Reply::Rejected(Rejection::TooLate);

fn cancelled() -> ErasureState {
    ErasureState::Cancelled { time: CANCELLED }
}

fn cancelling() -> ErasureState {
    ErasureState::Cancelling { time: CANCELLED }
}

fn fenced(group: &Group) -> Vec<Kid> {
    let keys = control::fenced(&group.rows, None, usize::MAX).expect("reads");
    keys.into_iter().map(|key| key.kid).collect()
}

/// Runs the remaining expansion steps of all erasures and cancellations.
fn finish(group: &mut Group) {
    while let Some(id) = control::expanding(&group.rows).expect("reads") {
        assert_eq!(group.propose(&Command::ExpandErasure(id)), Reply::Done);
    }
}

#[test]
fn cancellation_reinstates_keys_and_logs_a_leaf() {
    let mut group = Group::with_subjects(2);
    assert_eq!(
        group.create(kid(7), Some(kid(0)), Vec::new()),
        KeyOutcome::Created
    );
    let id = erasure_id(0);
    group.propose(&request(id, kid(0), 1, false));
    assert_eq!(fenced(&group).len(), 2, "the subject's key and its child");
    assert_eq!(
        group.create(kid(8), Some(kid(0)), Vec::new()),
        KeyOutcome::ParentErased
    );
    assert_eq!(group.cancel(id), Reply::Done);
    assert_eq!(group.erasure(id).state, cancelled());
    assert_eq!((group.erasure(id).keys, group.erasure(id).left), (2, 0));
    for kid in [kid(0), kid(7)] {
        assert_eq!(group.state(kid), KeyState::Active);
    }
    assert!(fenced(&group).is_empty());
    assert_eq!(
        group.create(kid(8), Some(kid(0)), Vec::new()),
        KeyOutcome::Created
    );
    let leaves = control::event_count(&group.rows).expect("decodes");
    let cancels = (0..leaves).filter(|index| {
        let leaf = control::event(&group.rows, *index)
            .expect("reads")
            .expect("exists");
        String::from_utf8(leaf)
            .expect("ASCII")
            .contains("eunoe/erase-cancelled@v1")
    });
    assert_eq!(cancels.count(), 1);

    // Cancellation is idempotent and permanent: the id still refers to the cancelled erasure.
    assert_eq!(group.cancel(id), Reply::Done);
    assert_eq!(control::event_count(&group.rows).expect("decodes"), leaves);
    assert_eq!(group.propose(&request(id, kid(0), 1, false)), erasure_exists(id));
    assert_eq!(group.state(kid(0)), KeyState::Active);
    let second = erasure_id(1);
    assert_eq!(
        group.propose(&request(second, kid(0), 1, false)),
        erasure_created(second)
    );
    assert_eq!(fenced(&group).len(), 3);
    assert_eq!(
        group.cancel(erasure_id(9)),
        Reply::Rejected(Rejection::NoSuchErasure)
    );
}

#[test]
fn request_awaiting_second_approval_is_cancelled_permanently() {
    let mut group = Group::with_subjects(1);
    let id = erasure_id(0);
    group.propose(&request(id, TENANT, 1, true));
    assert_eq!(group.cancel(id), Reply::Done);
    assert_eq!(group.erasure(id).state, cancelled());
    assert_eq!(group.propose(&request(id, TENANT, 2, true)), erasure_exists(id));
    assert_eq!(group.state(TENANT), KeyState::Active);
    assert!(fenced(&group).is_empty());
}

#[test]
fn cancelling_a_tenant_erasure_requires_the_newest_tenant() {
    let mut group = Group::with_subjects(1);
    let newest = |group: &Group| control::newest_tenant(&group.rows).expect("decodes");
    let id = erasure_id(0);
    group.propose(&request(id, TENANT, 1, false));
    assert_eq!(group.propose(&Command::RaiseVersion(2)), Reply::Done);
    let seen = newest(&group);
    // The state machine cannot determine whether the new tenant has the same name.
    assert_eq!(group.create(kid(8), None, Vec::new()), KeyOutcome::Created);
    assert!(newest(&group) > seen);
    let refused = Reply::Rejected(Rejection::TenantCreated);
    assert_eq!(group.cancel_with_newest_tenant(id, seen), refused);
    assert_eq!(group.state(TENANT), group.state(kid(0)), "both are fenced");
    assert_eq!(group.cancel(id), Reply::Done);
    assert_eq!(group.erasure(id).state, cancelled());

    let subject_erasure = erasure_id(1);
    group.propose(&request(subject_erasure, kid(0), 1, false));
    assert_eq!(
        group.cancel_with_newest_tenant(subject_erasure, seen),
        Reply::Done,
        "a newer tenant does not affect a subject's erasure"
    );
}

#[test]
fn tenant_keys_are_reinstated_in_batches() {
    let children = 2 * limits::EXPAND_KEYS_MAX as u32 + 100;
    let mut group = Group::with_subjects(children);
    let id = erasure_id(0);
    group.propose(&request(id, TENANT, 1, false));
    finish(&mut group);
    let all = fenced(&group).len();
    assert_eq!(group.cancel(id), Reply::Done);
    assert_eq!(group.erasure(id).state, cancelling());
    assert_eq!(
        group.state(TENANT),
        KeyState::Active,
        "the target is reinstated first"
    );
    let reinstated = control::reinstated(&group.rows).expect("decodes");
    assert_eq!(
        (reinstated.number, reinstated.kids.len()),
        (1, all - fenced(&group).len())
    );
    assert!(reinstated.kids.len() <= limits::EXPAND_KEYS_MAX + 1);
    let left = fenced(&group);
    assert_eq!(
        group.start_rekey(left[..1].to_vec(), Vec::new()),
        Reply::Rejected(Rejection::KeyNotFenced),
        "no key of a cancelled erasure can be erased"
    );
    assert_eq!(
        control::erasures_in_progress(&group.rows, Stage::Reinstating, None, 9).expect("reads"),
        [(group.erasure(id).fenced.1, id)]
    );
    assert_eq!(control::expanding(&group.rows).expect("reads"), Some(id));
    finish(&mut group);
    assert_eq!(group.erasure(id).state, cancelled());
    assert!(fenced(&group).is_empty());
    assert_eq!(
        group.propose(&Command::ExpandErasure(id)),
        Reply::Rejected(Rejection::NothingToExpand)
    );
}

#[test]
fn cancellation_during_fencing_reinstates_all_keys() {
    let mut group = Group::with_subjects(2 * limits::EXPAND_KEYS_MAX as u32);
    let id = erasure_id(0);
    group.propose(&request(id, TENANT, 1, false));
    assert!(group.erasure(id).expanding > 0);
    assert_eq!(group.cancel(id), Reply::Done);
    finish(&mut group);
    assert_eq!(
        (group.erasure(id).state, group.erasure(id).expanding),
        (cancelled(), 0)
    );
    assert!(fenced(&group).is_empty());
}

#[test]
fn later_erasure_takes_over_keys_that_are_being_reinstated() {
    let children = 2 * limits::EXPAND_KEYS_MAX as u32;
    let mut group = Group::with_subjects(children);
    let first = erasure_id(0);
    let second = erasure_id(1);
    group.propose(&request(first, TENANT, 1, false));
    finish(&mut group);
    group.cancel(first);
    let one = fenced(&group)[0];
    assert_eq!(
        group.propose(&request(second, one, 1, false)),
        erasure_created(second),
        "a key that is being reinstated can be the target of a new erasure"
    );
    let third = erasure_id(2);
    group.propose(&request(third, TENANT, 1, false));
    finish(&mut group);
    assert_eq!(group.erasure(first).state, cancelled());
    assert_eq!(fenced(&group).len(), children as usize + 1);
    assert_eq!(
        (group.erasure(second).left, group.erasure(third).left),
        (1, u64::from(children))
    );
    assert_eq!(group.cancel(second), TOO_LATE, "its tenant is being erased");
    assert_eq!(group.cancel(third), Reply::Done);
    assert_eq!(
        group.cancel(second),
        Reply::Done,
        "its tenant is being reinstated"
    );
    finish(&mut group);
    assert!(fenced(&group).is_empty());
}

#[test]
fn cancellation_aborts_an_attempt_but_fails_after_the_switch() {
    let mut group = Group::with_subjects(3);
    let one = erasure_id(0);
    let other = erasure_id(1);
    group.propose(&request(one, kid(0), 1, false));
    group.propose(&request(other, kid(1), 1, false));
    group.start_rekey(vec![kid(0), kid(1)], vec![(2, 5)]);
    let digest = group.epoch().pending.expect("a re-key is in progress").digest;
    assert_eq!(
        group.create(kid(7), None, vec![row(2, 5, 0, b"row")]),
        KeyOutcome::Frozen
    );
    assert_eq!(group.cancel(one), Reply::Done);
    assert_eq!(group.epoch().pending, None);
    assert_eq!(group.switch_to(digest), Reply::Rejected(Rejection::WrongAttempt));
    assert_eq!(
        group.create(kid(7), None, vec![row(2, 5, 0, b"row")]),
        KeyOutcome::Created
    );

    // An attempt that includes no key of the cancelled erasure continues.
    let third = erasure_id(2);
    group.propose(&request(third, kid(2), 1, false));
    group.start_rekey(vec![kid(1)], Vec::new());
    assert_eq!(group.cancel(third), Reply::Done);
    group.switch();
    assert_eq!(group.cancel(other), TOO_LATE);
    assert_matches!(group.erasure(other).state, ErasureState::Rekeyed { .. });
    assert_eq!(group.state(kid(0)), KeyState::Active);
}

#[test]
fn erasure_cannot_be_cancelled_once_a_key_is_erased() {
    let mut group = Group::with_subjects(1);
    for child in 7..9 {
        group.create(kid(child), Some(kid(0)), Vec::new());
    }
    let id = erasure_id(0);
    group.propose(&request(id, kid(0), 1, false));
    group.start_rekey(vec![kid(7)], Vec::new());
    group.switch();
    assert_eq!(group.erasure(id).state, ErasureState::Fenced);
    assert_eq!(group.cancel(id), TOO_LATE);
    assert_eq!(fenced(&group).len(), 2);
}

#[test]
fn key_with_its_own_erasure_stays_fenced_when_another_is_cancelled() {
    let mut group = Group::with_subjects(1);
    group.create(kid(7), Some(kid(0)), Vec::new());
    let own = erasure_id(0);
    let person = erasure_id(1);
    group.propose(&request(own, kid(7), 1, false));
    group.propose(&request(person, kid(0), 1, false));
    assert_eq!(group.cancel(own), TOO_LATE, "its parent key is being erased");
    assert_eq!(group.cancel(person), Reply::Done);
    assert_eq!(fenced(&group), [kid(7)]);
    assert_eq!(group.cancel(own), Reply::Done);
    assert!(fenced(&group).is_empty());
}

#[test]
fn key_prepared_before_a_reinstatement_is_rejected() {
    let mut group = Group::with_subjects(1);
    group.propose(&request(erasure_id(0), kid(0), 1, false));
    let late = group.new_key(kid(7), Some(TENANT));
    group.cancel(erasure_id(0));
    assert_eq!(group.create_key(late), KeyOutcome::Stale);
    assert_eq!(
        group.create(kid(7), Some(TENANT), Vec::new()),
        KeyOutcome::Created
    );
}

#[test]
fn erasure_includes_other_keys_of_the_same_name() {
    let mut group = Group::with_subjects(3);
    group.create(kid(7), Some(kid(0)), Vec::new());
    group.create(kid(8), Some(kid(1)), Vec::new());
    let id = erasure_id(0);
    let Command::RequestErasure(one) = request(id, kid(0), 1, false) else {
        panic!("expected a request")
    };
    // A key with a different parent and a key that does not exist do not count as keys of the same name.
    let same_name_keys = vec![kid(1), kid(7), kid(99)];
    let command = Command::RequestErasure(RequestErasure {
        same_name_keys,
        hold_s: 60,
        ..one
    });
    assert_eq!(group.propose(&command), erasure_created(id));
    let held = control::erasures_in_progress(&group.rows, Stage::Held, None, 9).expect("reads");
    assert_eq!(held, [(group.erasure(id).fenced.1, id)]);
    let mut keys = control::keys_of_erasure(&group.rows, &id, 9).expect("reads");
    keys.sort_unstable();
    // The children of each key are fenced by the same command.
    let mut expected = vec![kid(0), kid(1), kid(7), kid(8)];
    expected.sort_unstable();
    assert_eq!((keys, group.state(kid(2))), (expected, KeyState::Active));
    assert_eq!(group.erasure(id).requested, TimeMs(4));
    assert_eq!(group.cancel(id), Reply::Done);
    assert!(fenced(&group).is_empty());
}

/// Builds an erasure request for `target`, whose name also has the earlier keys `same_name_keys`.
fn request_again(id: ErasureId, target: Kid, same_name_keys: Vec<Kid>) -> Command<'static> {
    let Command::RequestErasure(one) = request(id, target, 1, false) else {
        panic!("expected a request")
    };
    Command::RequestErasure(RequestErasure {
        same_name_keys,
        ..one
    })
}

#[test]
fn superseded_erasure_cannot_be_cancelled() {
    let superseded = Reply::Rejected(Rejection::Superseded);
    let mut group = Group::with_subjects(3);
    assert_eq!(group.propose(&Command::RaiseVersion(5)), Reply::Done);
    let [first, second, third] = [0, 1, 2].map(erasure_id);
    group.propose(&request(first, kid(0), 1, false));
    group.propose(&request_again(second, kid(1), vec![kid(0)]));
    assert_eq!(group.cancel(first), superseded);
    group.propose(&request_again(third, kid(2), vec![kid(0), kid(1)]));
    assert_eq!(
        [first, second].map(|id| group.cancel(id)),
        [superseded.clone(), superseded.clone()]
    );
    assert_eq!(group.cancel(third), Reply::Done);
    assert_eq!(
        group.cancel(first),
        superseded,
        "the second erasure is still in effect"
    );
    assert_eq!(
        [second, first].map(|id| group.cancel(id)),
        [Reply::Done, Reply::Done]
    );
    assert!(fenced(&group).is_empty());

    // A cancelled later erasure does not prevent cancellation, but a completed one does.
    group.propose(&request(erasure_id(3), kid(0), 1, false));
    group.propose(&request_again(erasure_id(4), kid(1), vec![kid(0)]));
    assert_eq!(group.start_rekey(vec![kid(1)], Vec::new()), Reply::Done);
    group.switch();
    assert_eq!(group.cancel(erasure_id(3)), superseded);
    assert_eq!(group.start_rekey(vec![kid(0)], Vec::new()), Reply::Done);
    group.switch();
    assert_eq!(group.cancel(erasure_id(3)), TOO_LATE);
}

#[test]
fn superseded_erasure_of_two_same_name_keys_cannot_be_cancelled() {
    let mut group = Group::with_subjects(3);
    assert_eq!(group.propose(&Command::RaiseVersion(5)), Reply::Done);
    let first = erasure_id(0);
    let second = erasure_id(1);
    group.propose(&request_again(first, kid(0), vec![kid(1)]));
    // Listing a key twice has no further effect.
    let same_name_keys = vec![kid(0), kid(1), kid(0)];
    assert_eq!(
        group.propose(&request_again(second, kid(2), same_name_keys)),
        erasure_created(second)
    );
    assert_eq!(group.cancel(first), Reply::Rejected(Rejection::Superseded));
    assert_eq!(
        [second, first].map(|id| group.cancel(id)),
        [Reply::Done, Reply::Done]
    );
    assert!(fenced(&group).is_empty());
}

#[test]
fn tenant_erasure_can_be_cancelled_despite_a_later_subject_erasure() {
    let children = 2 * limits::EXPAND_KEYS_MAX as u32;
    let mut group = Group::bootstrapped();
    assert_eq!(group.propose(&Command::RaiseVersion(5)), Reply::Done);
    group.create_tenant();
    for child in 0..children {
        group.create(kid(child), Some(TENANT), Vec::new());
    }
    let tenant = erasure_id(0);
    let person = erasure_id(1);
    group.propose(&request(tenant, TENANT, 1, false));
    let fenced_child = fenced(&group)
        .into_iter()
        .find(|kid| *kid != TENANT)
        .expect("some are fenced");
    let left = (0..children)
        .map(kid)
        .find(|kid| group.state(*kid) == KeyState::Active);
    let left = left.expect("some are not fenced yet");
    assert_eq!(
        group.propose(&request_again(person, left, vec![fenced_child])),
        erasure_created(person)
    );
    assert_eq!(group.cancel(tenant), Reply::Done);
}

#[test]
fn superseded_erasure_can_be_cancelled_before_version_5() {
    let mut group = Group::with_subjects(2);
    group.propose(&request(erasure_id(0), kid(0), 1, false));
    group.propose(&request_again(erasure_id(1), kid(1), vec![kid(0)]));
    assert_eq!(group.cancel(erasure_id(0)), Reply::Done);
}
