//! The two halves of a split together behave like the group that was not split.

use eunoe_core::data::{
    self, Append, DataMachine, KeySetRef, Operation, Purge, Rejection, Reply, Section, SplitRow, SplitStage,
    SplitStep,
};
use eunoe_core::invariant::Pass;
use eunoe_core::record::{Collection, Expected, RecordName};
use eunoe_core::{Row, ScanRange, ShardRange, StateView};
use eunoe_types::{ConversationId, Day, GroupId, Kid, MessageId, TimeMs, limits};
use proptest::prelude::*;

use super::desk::{create, message};
use super::generate::{bucket, command, commands, desk_history, history, refs, replies};
use crate::support::{Rows, records, run};

const CHILD: GroupId = GroupId(2);
/// The tables whose rows both halves keep: erased keys, and the progress of the purge, the index and the split.
const SHARED: [u8; 4] = [0x18, 0x19, 0x9c, 0xa6];

fn apply(rows: &mut Rows, operations: &[Operation<'_>]) -> Vec<Reply> {
    replies(&run(&DataMachine, rows, &commands(operations), 1))
}

fn step(rows: &mut Rows, step: SplitStep) {
    assert_eq!(apply(rows, &[Operation::Split(step)]), [Reply::Done]);
}

fn own(rows: &Rows) -> SplitRow {
    SplitRow::read(rows).expect("decodes").expect("it was split")
}

/// Returns the parent and the child. The lower half ends with the shard `middle`.
fn split(mut parent: Rows, middle: u8) -> [Rows; 2] {
    let shards = ShardRange::new(0, 2 * middle + 1).expect("a range");
    step(&mut parent, SplitStep::Freeze { child: CHILD, shards });
    let mut child = parent.clone();
    child.commit(data::inherit(&parent, CHILD).expect("decodes").expect("frozen").0);
    step(&mut parent, SplitStep::Resume(CHILD));
    [parent, child]
}

fn trim(rows: &mut Rows) {
    while own(rows).stage != SplitStage::Done {
        step(rows, SplitStep::Trim);
    }
}

fn purge_all(rows: &mut Rows, keys: &[Kid]) {
    while data::purged(rows).expect("decodes") < keys.len() as u64 {
        let keys = keys.to_vec();
        apply(rows, &[Operation::Purge(Purge { first: 1, keys })]);
    }
}

fn scan(view: &dyn StateView, backward: bool, rows_max: usize) -> Vec<Row> {
    let range = ScanRange {
        from: &[1],
        to: &[0xff],
        backward,
        rows_max,
        bytes_max: usize::MAX,
    };
    let mut rows = view.scan(&range).expect("reads");
    rows.retain(|(key, _)| !SHARED.contains(&key[0]));
    rows
}

fn visible(rows: &Rows, backward: bool, rows_max: usize) -> Vec<Row> {
    data::read_own(rows, |view| Ok(scan(view, backward, rows_max))).expect("reads")
}

fn union(halves: &[Rows; 2]) -> Vec<Row> {
    let mut rows = Vec::from_iter(halves.iter().flat_map(|half| visible(half, false, usize::MAX)));
    rows.sort();
    rows
}

/// A history has its conversations in the shards 1 to 3, and its records in 0x41 to 0x44.
fn middle() -> impl Strategy<Value = u8> {
    prop_oneof![Just(1), Just(2), Just(0x42)]
}

fn close(shard: u8) -> Operation<'static> {
    Operation::Close {
        conversation: ConversationId([shard; 16]),
        time: TimeMs(1),
    }
}

proptest! {
    #[test]
    fn each_row_is_visible_in_one_half_and_trimming_deletes_exactly_the_others(
        operations in desk_history(),
        middle in 1u8..3,
        rows_max in 1usize..30,
    ) {
        let mut whole = Rows::default();
        apply(&mut whole, &[Operation::BuildIndex]);
        // The labels of a conversation are always in its shard, which those of this history are not.
        let is_usable = |it: &&Operation<'_>| !matches!(it.without_version(), Operation::WriteRecords(_) | Operation::Desk(_, data::DeskAction::Write(_)));
        apply(&mut whole, &Vec::from_iter(operations.iter().filter(is_usable).cloned()));
        let mut halves = split(whole.clone(), middle);
        prop_assert_eq!(union(&halves), scan(&whole, false, usize::MAX));
        for half in &mut halves {
            prop_assert_eq!(Pass::new(CHILD).finish(&*half).expect("reads"), []);
            let before = (visible(half, false, usize::MAX), visible(half, false, rows_max), visible(half, true, rows_max));
            trim(half);
            prop_assert_eq!(before, (scan(&*half, false, usize::MAX), scan(&*half, false, rows_max), scan(&*half, true, rows_max)));
        }
    }

    #[test]
    fn one_half_accepts_each_later_operation_with_the_result_of_the_whole_group(
        operations in history(),
        at in any::<prop::sample::Index>(),
        middle in middle(),
        erased in prop::sample::select(vec![Kid([2; 16]), Kid([0x42; 16]), bucket(2)]),
    ) {
        let has_shard = |it: &Operation<'_>| middle > 3 || !matches!(it, Operation::WriteRecords(_));
        let operations = Vec::from_iter(operations.into_iter().filter(has_shard));
        let (earlier, later) = operations.split_at(at.index(operations.len() + 1));
        let mut whole = Rows::default();
        apply(&mut whole, earlier);
        let mut halves = split(whole.clone(), middle);
        for operation in later.chunks(1) {
            let mut answers = Vec::from_iter(halves.iter_mut().flat_map(|half| apply(half, operation)));
            answers.retain(|reply| *reply != Reply::Rejected(Rejection::OtherGroup));
            prop_assert_eq!(answers, apply(&mut whole, operation));
        }
        purge_all(&mut whole, &[erased]);
        for half in &mut halves {
            trim(half);
            purge_all(half, &[erased]);
        }
        prop_assert_eq!(union(&halves), scan(&whole, false, usize::MAX));
    }
}

#[test]
fn a_frozen_group_changes_nothing_and_late_steps_have_no_effect() {
    let mut rows = Rows::default();
    let shards = ShardRange::ALL;
    let freeze = SplitStep::Freeze { child: CHILD, shards };
    step(&mut rows, freeze);
    let frozen = rows.clone();
    let purge = Operation::Purge(Purge {
        first: 1,
        keys: vec![Kid([1; 16])],
    });
    let refused = [close(127), close(128), Operation::BuildIndex, purge.clone()];
    let splitting = Rejection::Splitting;
    let other = Rejection::OtherGroup;
    assert_eq!(
        apply(&mut rows, &refused),
        [splitting, other, splitting, splitting].map(Reply::Rejected)
    );
    for late in [freeze, SplitStep::Resume(GroupId(3)), SplitStep::Trim] {
        step(&mut rows, late);
    }
    assert_eq!(rows, frozen);
    assert_eq!(data::inherit(&rows, GroupId(3)).expect("decodes"), None);

    step(&mut rows, SplitStep::Resume(CHILD));
    assert_eq!(
        apply(&mut rows, std::slice::from_ref(&purge)),
        [Reply::Rejected(splitting)],
        "until it is trimmed"
    );
    trim(&mut rows);
    step(&mut rows, freeze);
    step(&mut rows, SplitStep::Resume(CHILD));
    assert_eq!(own(&rows).stage, SplitStage::Done);
    assert_eq!(apply(&mut rows, &[purge]), [Reply::Purged { done: 1 }]);
}

#[test]
fn a_reader_that_missed_a_split_gets_no_answer() {
    let [lower, upper] = [(0, 127), (128, 255)].map(|(first, last)| ShardRange::new(first, last));
    let answers = |rows: &Rows| {
        [None, Some(ShardRange::ALL), lower, upper]
            .map(|shards| data::read_shards(rows, shards, |_| ()).expect("reads").is_some())
    };
    let [parent, child] = split(Rows::default(), 127);
    assert_eq!(answers(&Rows::default()), [true; 4]);
    assert_eq!(answers(&parent), [false, false, true, false]);
    assert_eq!(answers(&child), [false, false, false, true]);
}

#[test]
fn records_follow_the_shard_of_their_name_over_many_steps() {
    let mut whole = Rows::default();
    let tenant = Kid([0x41; 16]);
    for shard in 0..=u8::MAX {
        let of_tenant = |collection, id: &[u8]| RecordName::new(collection, tenant, id);
        let names = (0..40)
            .map(|id| RecordName::new(Collection::Attribute, Kid([shard; 16]), [id]))
            .chain([
                of_tenant(Collection::ImportedLine, &[shard, 1]),
                of_tenant(Collection::Update, &[7, 7, 7, 7, 7, 7, 7, shard / 2, shard, 1]),
                of_tenant(Collection::Update, &[7, 7, shard]),
            ]);
        let writes = names.map(|name| records::put(&name, Expected::Any, 1));
        apply(&mut whole, &[Operation::WriteRecords(writes.collect())]);
    }
    let mut halves = split(whole.clone(), 127);
    for half in &mut halves {
        step(half, SplitStep::Trim);
        assert_ne!(own(half).stage, SplitStage::Done, "a step is bounded");
        trim(half);
        let names = half.0.keys().filter_map(|key| RecordName::from_key(key).ok());
        assert!(
            names
                .into_iter()
                .all(|name| own(half).shards.contains(name.shard()))
        );
        assert_eq!(Pass::new(CHILD).finish(&*half).expect("reads"), []);
    }
    assert_eq!(union(&halves), scan(&whole, false, usize::MAX));
}

#[test]
fn a_write_for_another_groups_shard_is_logged_without_its_ciphertext() {
    let [mut parent, _] = split(Rows::default(), 127);
    trim(&mut parent);
    purge_all(&mut parent, &[Kid([1; 16])]);
    let name = RecordName::new(Collection::Attribute, Kid([200; 16]), []);
    let late = command(&[Operation::WriteRecords(vec![records::put(
        &name,
        Expected::Any,
        1,
    )])]);
    let logged = data::without_erased_ciphertext(&parent, &late)
        .expect("reads")
        .expect("changed");
    assert!(!logged.windows(6).any(|bytes| bytes == b"sealed"));
    let answers = replies(&run(&DataMachine, &mut parent, &[late, logged], 1));
    assert_eq!(answers, [Rejection::OtherGroup; 2].map(Reply::Rejected));
}

#[test]
fn a_purge_that_a_split_interrupts_ends_in_both_halves() {
    let mut whole = Rows::default();
    let person = Kid([0x42; 16]);
    for id in [1, 200].map(|shard| ConversationId([shard; 16])) {
        let append = |number: usize| {
            let refs = refs(id, 1, vec![person]);
            let keys = match number {
                0 => KeySetRef::Inline { day: Day(1), refs },
                _ => KeySetRef::Number(0),
            };
            Operation::Append(Append {
                id: MessageId((number as u128).to_be_bytes()),
                sections: vec![Section {
                    keys,
                    envelope: b"secret",
                }],
                ..message(id, 1, 300)
            })
        };
        let operations = [create(id)]
            .into_iter()
            .chain((0..limits::PURGE_ROWS_MAX + 9).map(append));
        run(
            &DataMachine,
            &mut whole,
            &commands(&Vec::from_iter(operations)),
            512,
        );
    }
    let has_secret = |rows: &Rows| {
        rows.0
            .values()
            .any(|row| row.windows(6).any(|it| it == b"secret"))
    };
    // The cursor is in the lower half, and then in the upper.
    for _ in 0..2 {
        let keys = vec![person];
        assert_eq!(
            apply(&mut whole, &[Operation::Purge(Purge { first: 1, keys })]),
            [Reply::Purged { done: 0 }]
        );
        assert!(has_secret(&whole));
        for mut half in split(whole.clone(), 127) {
            trim(&mut half);
            purge_all(&mut half, &[person]);
            assert!(!has_secret(&half));
        }
    }
}
