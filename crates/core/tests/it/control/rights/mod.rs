//! Records, adoptions and legal holds in the control group.

mod adoption;
mod holds;
mod properties;
mod records;

use eunoe_core::control::{Command, HoldRow, Reply, RightsAction, RightsCommand, WriteRecords};
use eunoe_core::invariant::Pass;
use eunoe_core::record::RecordWrite;
use eunoe_types::{GroupId, HoldId, Kid, TimeMs};

use super::group::{Group, TENANT, erasure_id, kid, request};

pub(crate) const HOLD: HoldId = HoldId([0x68; 16]);
const TIME: TimeMs = TimeMs(300);

/// A group at version 7 with one tenant that has `count` subjects.
pub(crate) fn upgraded(count: u32) -> Group {
    let mut group = Group::with_subjects(count);
    assert_eq!(group.propose(&Command::RaiseVersion(7)), Reply::Done);
    group
}

pub(crate) fn command(action: RightsAction) -> Command<'static> {
    Command::Rights(RightsCommand {
        tenant: TENANT,
        time: TIME,
        action,
    })
}

pub(crate) fn write(writes: Vec<RecordWrite>) -> Command<'static> {
    command(RightsAction::Write(WriteRecords {
        writes,
        ..WriteRecords::default()
    }))
}

pub(crate) fn adopt(adopter: Kid, dependent: Kid) -> Command<'static> {
    command(RightsAction::Write(WriteRecords {
        adoptions: vec![(adopter, dependent)],
        ..WriteRecords::default()
    }))
}

pub(crate) fn place(id: HoldId, target: Kid) -> Command<'static> {
    let hold = HoldRow {
        target,
        ground: 5,
        review: TimeMs(400),
        placed: TIME,
        is_released: false,
    };
    command(RightsAction::PlaceHold {
        id,
        hold,
        writes: Vec::new(),
    })
}

/// Requests the erasure of a subject.
fn erase(number: u32) -> Command<'static> {
    request(erasure_id(number), kid(number), 1, false)
}

fn rekey(group: &mut Group, keys: Vec<Kid>) {
    assert_eq!(group.start_rekey(keys, Vec::new()), Reply::Done);
    group.switch();
}

pub(crate) fn assert_valid(group: &Group) {
    assert_eq!(
        Pass::new(GroupId::CONTROL).finish(&group.rows).expect("reads"),
        vec![]
    );
}
