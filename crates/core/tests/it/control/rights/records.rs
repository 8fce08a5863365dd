//! Versions of records, their erasure, the list of changes, and restores.

use eunoe_core::control::{
    self, Command, ErasedElsewhere, KeyState, REASON_RETENTION, Rejection, Reply, RightsAction,
    StartIncarnation, WriteRecords,
};
use eunoe_core::record::{Collection, Expected, RecordName};
use eunoe_types::{TimeMs, limits};

use super::{TIME, assert_valid, command, erase, rekey, upgraded, write};
use crate::control::group::{GENESIS_TIME, Group, TENANT, erasure_created, erasure_id, kid, node, request};
use crate::support::records::{count, put, version};

fn status(subject: u32) -> RecordName {
    RecordName::new(Collection::Status, kid(subject), [])
}

#[test]
fn commands_are_rejected_before_version_7() {
    let mut group = Group::with_subjects(1);
    let reply = group.propose(&write(vec![put(&status(0), Expected::Any, 1)]));
    assert_eq!(reply, Reply::Rejected(Rejection::WrongVersion));
    assert_eq!(version(&group.rows, &status(0)), None);
}

#[test]
fn only_a_moving_tenant_marks_keys_as_erased_and_only_unknown_ones() {
    let mut group = upgraded(1);
    let keys = [kid(0), kid(9)].map(|kid| ErasedElsewhere { kid, is_day: false });
    let mark = command(RightsAction::MarkErased(keys.to_vec()));
    assert_eq!(group.propose(&mark), Reply::Rejected(Rejection::RecordConflict));
    let start = write(vec![put(&control::move_name(TENANT), Expected::Absent, 1)]);
    assert_eq!(group.propose(&start), Reply::Done);
    assert_eq!(group.propose(&mark), Reply::Done);
    let states = keys.map(|key| {
        control::key_state(&group.rows, &key.kid)
            .expect("reads")
            .map(|row| row.state)
    });
    assert_eq!(
        states,
        [Some(KeyState::Active), Some(KeyState::Erased { epoch: 0 })]
    );
    assert_valid(&group);
}

#[test]
fn retry_and_conflict_change_nothing() {
    let mut group = upgraded(2);
    let first = write(vec![put(&status(0), Expected::Absent, 1)]);
    assert_eq!(group.propose(&first), Reply::Done);
    let before = group.rows.clone();
    assert_eq!(group.propose(&first), Reply::Done);
    for expected in [Expected::Absent, Expected::Version(9)] {
        let stale = vec![put(&status(1), Expected::Any, 2), put(&status(0), expected, 2)];
        assert_eq!(
            group.propose(&write(stale)),
            Reply::Rejected(Rejection::RecordConflict)
        );
    }
    assert_eq!(group.rows, before);
    group.propose(&write(vec![put(&status(0), Expected::Version(1), 2)]));
    assert_eq!(version(&group.rows, &status(0)), Some(2));
}

#[test]
fn fenced_tenant_takes_jobs_and_from_version_19_its_settings() {
    let mut group = upgraded(1);
    assert_eq!(group.propose(&Command::RaiseVersion(18)), Reply::Done);
    group.propose(&request(erasure_id(0), TENANT, 1, false));
    let of_tenant = |collection| {
        write(vec![put(
            &RecordName::new(collection, TENANT, []),
            Expected::Any,
            1,
        )])
    };
    let refused = Reply::Rejected(Rejection::KeyErased);
    assert_eq!(group.propose(&of_tenant(Collection::Job)), Reply::Done);
    assert_eq!(group.propose(&of_tenant(Collection::Settings)), refused);
    assert_eq!(group.propose(&Command::RaiseVersion(19)), Reply::Done);
    assert_eq!(group.propose(&of_tenant(Collection::Settings)), Reply::Done);
    assert_eq!(group.propose(&of_tenant(Collection::Case)), refused);
}

#[test]
fn fenced_key_takes_no_records_and_sweeps_delete_those_of_an_erased_key() {
    let mut group = upgraded(2);
    let text = |id: usize| RecordName::new(Collection::CaseText, kid(0), id.to_be_bytes());
    let texts = (0..limits::RECORD_WRITES_MAX).map(text).collect();
    for names in [texts, vec![text(usize::MAX), status(0), status(1)]] {
        let writes = names.iter().map(|name| put(name, Expected::Absent, 1));
        assert_eq!(group.propose(&write(writes.collect())), Reply::Done);
    }
    group.propose(&erase(0));
    let late = write(vec![put(&status(0), Expected::Any, 2)]);
    assert_eq!(group.propose(&late), Reply::Rejected(Rejection::KeyErased));
    rekey(&mut group, vec![kid(0)]);
    assert_eq!(version(&group.rows, &status(0)), None);
    assert_eq!(
        control::rule_changes(&group.rows, 2).expect("reads"),
        Some(vec![kid(0)])
    );
    assert_eq!(
        group.rows.0.get(&[&[0x93][..], &kid(0).0].concat()),
        Some(&Vec::new())
    );
    for left in [(2, 1), (1, 0)] {
        assert_eq!(group.propose(&Command::Sweep), Reply::Done);
        assert_eq!((count(&group.rows, 0x90), count(&group.rows, 0x93)), left);
        assert_valid(&group);
    }
    assert_eq!(version(&group.rows, &status(1)), Some(1));
}

#[test]
fn reader_that_missed_more_changes_than_are_listed_gets_none() {
    let mut group = upgraded(1);
    for number in 0..16 {
        group.propose(&write(vec![put(&status(0), Expected::Any, number); 256]));
    }
    let listed = |group: &Group, after| {
        let changes = control::rule_changes(&group.rows, after).expect("reads");
        changes.map(|owners| owners.len())
    };
    assert_eq!(listed(&group, 0), Some(4_096));
    group.propose(&write(vec![put(&status(0), Expected::Any, 16)]));
    assert_eq!(
        [0, 1, 4_097].map(|after| listed(&group, after)),
        [None, Some(4_096), Some(0)]
    );
}

#[test]
fn expiry_waits_for_the_confirmation_of_a_restore() {
    let mut group = upgraded(2);
    let binding = WriteRecords {
        is_binding: true,
        ..WriteRecords::default()
    };
    assert_eq!(group.propose(&command(RightsAction::Write(binding))), Reply::Done);
    let since = |group: &Group| control::unconfirmed_since(&group.rows, &TENANT).expect("reads");
    assert_eq!(since(&group), None);
    let restore = Command::StartIncarnation(StartIncarnation {
        node: node(4),
        keys: [0x4e; 32],
        data: [0xda; 32],
        time: TimeMs(GENESIS_TIME.0 + 1),
        is_behind: false,
    });
    assert_eq!(group.propose(&restore), Reply::Done);
    assert_eq!(since(&group), Some(TIME));
    let mut expiry = erase(0);
    if let Command::RequestErasure(request) = &mut expiry {
        request.reason = REASON_RETENTION;
    }
    assert_eq!(group.propose(&expiry), Reply::Rejected(Rejection::Held));
    assert_eq!(group.propose(&erase(1)), erasure_created(erasure_id(1)));
    assert_eq!(group.propose(&command(RightsAction::ConfirmRestore)), Reply::Done);
    assert_eq!(since(&group), None);
    assert_eq!(group.propose(&expiry), erasure_created(erasure_id(0)));
}
