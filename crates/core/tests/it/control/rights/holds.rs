//! Legal holds and their pins.

use eunoe_core::control::{self, Command, NewKey, Rejection, Reply, RightsAction};
use eunoe_types::{HoldId, Kid, TimeMs, limits};

use super::{HOLD, adopt, assert_valid, command, erase, place, upgraded};
use crate::control::group::{Group, TENANT, erasure_created, erasure_id, kid, request};
use crate::support::records::count;

const HELD: Reply = Reply::Rejected(Rejection::Held);

fn pin(keys: Vec<Kid>) -> Command<'static> {
    command(RightsAction::Pin {
        id: HOLD,
        are_people: false,
        keys,
    })
}

fn release(group: &mut Group) {
    assert_eq!(
        group.propose(&command(RightsAction::ReleaseHold(HOLD))),
        Reply::Done
    );
}

#[test]
fn hold_refuses_every_erasure_that_includes_its_target_until_it_is_released() {
    let mut group = upgraded(4);
    group.create(kid(9), Some(kid(0)), Vec::new());
    group.propose(&adopt(kid(1), kid(0)));
    assert_eq!(group.propose(&place(HOLD, kid(9))), Reply::Done);
    // A later adopter is pinned too.
    group.propose(&adopt(kid(2), kid(9)));
    for number in [9, 0, 1, 2] {
        assert_eq!(group.propose(&erase(number)), HELD, "{number}");
    }
    assert_eq!(group.propose(&request(erasure_id(8), TENANT, 1, false)), HELD);
    assert_eq!(group.propose(&erase(3)), erasure_created(erasure_id(3)));
    assert_valid(&group);
    release(&mut group);
    assert_eq!(group.propose(&erase(9)), erasure_created(erasure_id(9)));
}

#[test]
fn hold_placed_between_two_requesters_refuses_the_second() {
    let mut group = upgraded(1);
    group.propose(&request(erasure_id(0), kid(0), 1, true));
    assert_eq!(group.propose(&place(HOLD, kid(0))), Reply::Done);
    assert_eq!(group.propose(&request(erasure_id(0), kid(0), 3, true)), HELD);
}

#[test]
fn hold_needs_a_key_in_use_and_an_unused_id() {
    let mut group = upgraded(3);
    group.propose(&erase(2));
    assert_eq!(
        group.propose(&place(HOLD, kid(2))),
        Reply::Rejected(Rejection::KeyErased)
    );
    for _ in 0..2 {
        assert_eq!(group.propose(&place(HOLD, kid(0))), Reply::Done);
    }
    assert_eq!(
        group.propose(&place(HOLD, kid(1))),
        Reply::Rejected(Rejection::RequestIdReused)
    );
}

#[test]
fn large_hold_is_released_in_batches() {
    let mut group = upgraded(1);
    let kids: Vec<Kid> = (1..=limits::PIN_KEYS_MAX as u32).map(kid).collect();
    for batch in kids.chunks(32) {
        let keys: Vec<NewKey<'_>> = batch
            .iter()
            .map(|new| group.new_key(*new, Some(TENANT)))
            .collect();
        group.propose(&Command::CreateKeys {
            time: TimeMs(2),
            keys,
        });
    }
    group.propose(&place(HOLD, kid(0)));
    assert_eq!(group.propose(&pin(kids)), Reply::Done);
    release(&mut group);
    // The tenant and the key that did not fit in the batch.
    assert_eq!(count(&group.rows, 0x98), 2);
    assert_eq!(
        group.propose(&pin(vec![kid(0)])),
        Reply::Rejected(Rejection::NoSuchHold)
    );
    assert_valid(&group);
    release(&mut group);
    assert_eq!([0x97, 0x98, 0x99].map(|table| count(&group.rows, table)), [0; 3]);
    let tenant = control::rights(&group.rows, &TENANT).expect("decodes");
    assert_eq!(tenant.map(|row| row.releases), Some(1));
}

#[test]
fn tenant_has_a_limited_number_of_holds() {
    let mut group = upgraded(1);
    group.propose(&place(HOLD, kid(0)));
    // Copying the row is much faster than placing each hold.
    let key = |id: [u8; 16]| [&[0x97][..], &TENANT.0, &id].concat();
    let row = group.rows.0[&key(HOLD.0)].clone();
    for number in 2..limits::HOLDS_MAX as u32 {
        group.rows.0.insert(key(kid(number).0), row.clone());
    }
    assert_eq!(group.propose(&place(HoldId([1; 16]), kid(0))), Reply::Done);
    assert_eq!(
        group.propose(&place(HoldId([2; 16]), kid(0))),
        Reply::Rejected(Rejection::TooManyHolds)
    );
}

#[test]
fn no_key_is_pinned_where_an_expanding_erasure_will_reach_it() {
    let mut group = upgraded(4);
    // The request fences subjects 0 and 1, and the next step of its expansion fences subject 2.
    let steps = [
        Command::RaiseVersion(15),
        adopt(kid(0), kid(1)),
        adopt(kid(1), kid(2)),
    ];
    for command in &steps {
        assert_eq!(group.propose(command), Reply::Done);
    }
    assert_eq!(group.propose(&erase(0)), erasure_created(erasure_id(0)));
    assert_eq!(
        group.propose(&place(HOLD, kid(2))),
        Reply::Rejected(Rejection::KeyErased)
    );

    for command in [place(HOLD, kid(3)), pin(vec![kid(2)]), adopt(kid(2), kid(3))] {
        assert_eq!(group.propose(&command), Reply::Done);
    }
    assert!(!control::is_pinned(&group.rows, &kid(2)).expect("reads"));
    while group.propose(&Command::ExpandErasure(erasure_id(0))) == Reply::Done {}
    assert!(control::is_in_use(&group.rows, kid(3)).expect("reads"));
    assert_valid(&group);
}
