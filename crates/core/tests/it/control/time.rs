//! Confirmations of the time, which also take the stored time back.

use std::assert_matches;

use eunoe_core::control::{
    self, Command, ConfirmTime, Expire, KeyOutcome, KeyState, KeyToExpire, NewKey, PutRetention, Rejection,
    Reply,
};
use eunoe_types::{Bucket, Day, ErasureId, KeyKind, Kid, NodeId, RetentionClass, RetentionPeriods, TimeMs};

use super::group::{Group, TENANT};

fn clocks(nodes: u64, day: u32) -> Vec<(NodeId, TimeMs)> {
    (1..=nodes)
        .map(|node| (NodeId(node), TimeMs(0).after_days(day)))
        .collect()
}

fn confirm(after: u64, nodes: u64, day: u32) -> Command<'static> {
    let clocks = clocks(nodes, day);
    Command::ConfirmTime(ConfirmTime { after, clocks })
}

fn group() -> Group {
    let mut group = Group::bootstrapped();
    assert_eq!(group.propose(&Command::RaiseVersion(7)), Reply::Done);
    assert_eq!(group.create(TENANT, None, Vec::new()), KeyOutcome::Created);
    group
}

fn stored_day(group: &Group) -> Day {
    control::newest_time(&group.rows).expect("decodes").day()
}

fn create_day_100(group: &mut Group, kid: Kid) -> KeyOutcome {
    let key = NewKey {
        kind: KeyKind::Bucket.tag(),
        bucket: Some(Bucket {
            class: RetentionClass(0),
            day: Day(100),
        }),
        ..group.new_key(kid, Some(TENANT))
    };
    group.create_key(key)
}

#[test]
fn a_rewind_allows_a_new_key_for_the_day_and_leaves_the_old_one_fenced() {
    let mut group = group();
    let old = Kid([0xb1; 16]);
    let new = Kid([0xb2; 16]);
    assert_eq!(create_day_100(&mut group, old), KeyOutcome::Created);
    let keys = vec![KeyToExpire {
        id: ErasureId([1; 16]),
        target: old,
        closed: None,
    }];
    let clocks = clocks(3, 500);
    assert_eq!(
        group.propose(&Command::Expire(Expire { clocks, keys })),
        Reply::Done
    );
    assert_eq!(create_day_100(&mut group, new), KeyOutcome::DayExpired);
    assert_eq!(group.propose(&confirm(0, 3, 100)), Reply::Done);
    assert_eq!(create_day_100(&mut group, new), KeyOutcome::Created);
    let old = control::key_state(&group.rows, &old).expect("decodes");
    assert_matches!(old.expect("the key exists").state, KeyState::Fenced { .. });
}

#[test]
fn a_confirmation_needs_version_7_a_majority_and_the_next_number() {
    let too_early = Group::bootstrapped().propose(&confirm(0, 3, 100));
    assert_eq!(too_early, Reply::Rejected(Rejection::WrongVersion));
    let mut group = group();
    assert_eq!(
        group.propose(&confirm(0, 1, 900)),
        Reply::Rejected(Rejection::TooFewClocks)
    );
    assert_eq!(group.propose(&confirm(0, 2, 100)), Reply::Done);
    assert_eq!(
        group.propose(&confirm(0, 3, 900)),
        Reply::Rejected(Rejection::WrongAttempt)
    );
    assert_eq!(stored_day(&group), Day(100));
    assert_eq!(control::time_confirmations(&group.rows).expect("decodes"), 1);
}

#[test]
fn the_date_of_a_rule_does_not_advance_the_stored_time() {
    let mut group = group();
    assert_eq!(group.propose(&confirm(0, 3, 100)), Reply::Done);
    let rule = Command::PutRetention(PutRetention {
        tenant: TENANT,
        name: "default",
        periods: RetentionPeriods::DEFAULT,
        after: None,
        clocks: clocks(3, 110),
    });
    assert_eq!(group.propose(&rule), Reply::Done);
    let rule = control::retention(&group.rows, &TENANT, RetentionClass(0)).expect("decodes");
    let dated = rule.expect("the rule was set").1.time.day();
    assert_eq!((dated, stored_day(&group)), (Day(110), Day(100)));
}
