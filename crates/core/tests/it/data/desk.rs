//! The operations of a desk: notes, original times, assignment, reopening and the activity index.

use std::assert_matches;
use std::collections::BTreeSet;

use eunoe_core::data::{
    self, ActivityBefore, Append, AppendOptions, ConversationState, CreateConversation, DataMachine,
    DeskAction, DeskOf, IndexStatus, NewParticipant, Operation, ParticipantKind, ParticipantRef, Profile,
    Purge, Query as _, Rejection, Reply,
};
use eunoe_core::invariant::Pass;
use eunoe_types::{ConversationId, GroupId, Kid, MessageId, RetentionClass, Seq, TimeMs, limits};
use proptest::prelude::*;

use super::generate::{command, commands, desk_history, replies};
use super::invariants::checked_messages;
use crate::support::records::count;
use crate::support::{Rows, run};

pub(crate) const CHAT: ConversationId = ConversationId([0x11; 16]);
pub(super) const TENANT: Kid = Kid([0x31; 16]);
const DESK: u8 = 0x9b;
const INDEX: u8 = 0x9c;
const LISTING: u8 = 0x9d;
const ACTIVITY: u8 = 0x9e;
const CHANGE: u8 = 0x9f;

pub(crate) const NOTE: AppendOptions = AppendOptions {
    is_private: true,
    is_backdated: false,
    parent: None,
};
pub(crate) const BACKDATED: AppendOptions = AppendOptions {
    is_private: false,
    is_backdated: true,
    parent: None,
};

pub(super) fn numbered(number: u16) -> [u8; 16] {
    let mut bytes = [0x11; 16];
    bytes[..2].copy_from_slice(&number.to_be_bytes());
    bytes
}

pub(crate) fn agent(byte: u8) -> NewParticipant<'static> {
    NewParticipant {
        kid: Kid([byte; 16]),
        kind: ParticipantKind::Agent,
        sealed: b"a",
    }
}

/// Creates a conversation at time 200.
pub(crate) fn create(id: ConversationId) -> Operation<'static> {
    Operation::Create(CreateConversation {
        id,
        profile: Profile::Peer,
        principal: id.kid(),
        tenant: TENANT,
        time: TimeMs(200),
        retention: RetentionClass(0),
        purposes: vec!["support"],
        sealed: b"title",
        participants: Vec::new(),
    })
}

/// A message by the agent `0x21`.
pub(crate) fn message(conversation: ConversationId, number: u16, time: u64) -> Append<'static> {
    Append {
        conversation,
        id: MessageId(numbered(number)),
        time: TimeMs(time),
        author: ParticipantRef::New(agent(0x21)),
        purpose: 0,
        sections: Vec::new(),
        attachments: Vec::new(),
        after: None,
    }
}

/// Assigns an agent, and removes the previous one.
pub(crate) fn assign(id: ConversationId, byte: u8) -> Operation<'static> {
    let action = DeskAction::Assign {
        agent: Some(agent(byte)),
        remove_previous: true,
    };
    Operation::Desk(id, action)
}

fn note(number: u16) -> Operation<'static> {
    Operation::AppendWith(message(CHAT, number, 300), NOTE)
}

pub(super) fn close(conversation: ConversationId, time: u64) -> Operation<'static> {
    let time = TimeMs(time);
    Operation::Close { conversation, time }
}

/// Applies one command per operation, checks the invariants, and returns the last reply.
pub(super) fn apply(rows: &mut Rows, operations: &[Operation<'_>]) -> Reply {
    let answers = run(&DataMachine, rows, &commands(operations), 1_000);
    let violated = Pass::new(GroupId(1)).finish(&*rows).expect("reads");
    assert_eq!(violated, vec![]);
    replies(&answers).pop().expect("there is an operation")
}

pub(super) fn inbox(rows: &Rows, owner: Kid) -> Vec<(ConversationId, u64)> {
    let query = ActivityBefore {
        owner,
        before: None,
        rows: 10,
    };
    let listed = query.run(rows).expect("reads");
    listed.iter().map(|it| (it.id, it.time.0)).collect()
}

/// Returns a state without the numbers of changes, which depend on when the index was built, and the
/// conversations that have such a number.
fn without_change_numbers(rows: &Rows) -> (Rows, BTreeSet<Vec<u8>>) {
    let changes = rows.0.range(vec![CHANGE]..vec![CHANGE + 1]);
    let mut rest = rows.clone();
    rest.0
        .retain(|key, _| ![INDEX, LISTING, CHANGE].contains(&key[0]));
    (rest, changes.map(|(_, id)| id.clone()).collect())
}

#[test]
fn a_copy_of_a_creation_reports_it_and_another_creation_does_not() {
    let (mut rows, Operation::Create(first)) = (Rows::default(), create(CHAT)) else {
        panic!("not a creation");
    };
    assert_eq!(
        apply(&mut rows, &[create(CHAT), create(CHAT)]),
        Reply::Created { new: true }
    );
    let other = Operation::Create(CreateConversation {
        sealed: b"other",
        ..first
    });
    assert_eq!(apply(&mut rows, &[other]), Reply::Created { new: false });
}

#[test]
fn notes_are_left_out_of_the_numbers_that_visitors_see() {
    let public = |number| Operation::Append(message(CHAT, number, 300));
    let operations = [
        create(CHAT),
        note(1),
        public(2),
        note(3),
        note(3),
        note(4),
        public(5),
    ];
    let mut rows = Rows::default();
    let mut merged = Rows::default();
    apply(&mut rows, &operations);
    run(&DataMachine, &mut merged, &[command(&operations)], 1);
    assert_eq!(merged, rows);
    assert_eq!(checked_messages(&rows, &CHAT).len(), 5);
    let desk = DeskOf(CHAT).run(&rows).expect("reads");
    assert_eq!(desk.notes, [1, 3, 4].map(Seq));
    assert_eq!([2, 5].map(|stored| desk.public_seq(Seq(stored)).0), [1, 2]);
    assert_eq!([1, 2].map(|shown| desk.stored_seq(Seq(shown)).0), [2, 5]);
}

#[test]
fn a_note_beyond_the_limit_is_refused_but_a_retry_is_answered() {
    let mut rows = Rows::default();
    let last = u16::try_from(limits::NOTES_MAX).expect("fits");
    let operations: Vec<_> = [create(CHAT)].into_iter().chain((1..=last).map(note)).collect();
    assert_matches!(apply(&mut rows, &operations), Reply::Appended(_));
    let full = rows.clone();
    assert_eq!(
        apply(&mut rows, &[note(last + 1)]),
        Reply::Rejected(Rejection::TooManyNotes)
    );
    assert_eq!(
        apply(&mut rows, &[note(1)]),
        Reply::AppendedBefore { seq: Seq(1) }
    );
    assert_eq!(rows, full);
    let public = Operation::AppendWith(message(CHAT, last + 1, 300), BACKDATED);
    assert_matches!(apply(&mut rows, &[public]), Reply::Appended(_));
}

#[test]
fn only_the_first_original_time_moves_the_creation_back() {
    let mut rows = Rows::default();
    apply(&mut rows, &[Operation::BuildIndex, create(CHAT)]);
    for (number, time) in [(1, 100), (2, 50)] {
        apply(
            &mut rows,
            &[Operation::AppendWith(message(CHAT, number, time), BACKDATED)],
        );
        let row = data::conversation(&rows, &CHAT)
            .expect("decodes")
            .expect("exists");
        assert_eq!(row.created, TimeMs(100));
        assert_eq!(inbox(&rows, TENANT), [(CHAT, 100)]);
    }
}

#[test]
fn assignment_and_removal_move_a_conversation_between_inboxes() {
    let mut rows = Rows::default();
    apply(&mut rows, &[Operation::BuildIndex, create(CHAT)]);
    let change = |action| Operation::Desk(CHAT, action);
    for (operation, assignee, listed) in [
        (assign(CHAT, 0x21), Some(0), [1, 0]),
        (assign(CHAT, 0x22), Some(1), [0, 1]),
        (assign(CHAT, 0x22), Some(1), [0, 1]),
        (change(DeskAction::Add(agent(0x21))), Some(1), [1, 1]),
        (change(DeskAction::Remove(agent(0x22).kid)), None, [1, 0]),
    ] {
        assert_eq!(apply(&mut rows, &[operation]), Reply::Done);
        assert_eq!(DeskOf(CHAT).run(&rows).expect("reads").assignee, assignee);
        assert_eq!(
            [0x21, 0x22].map(|byte| inbox(&rows, agent(byte).kid).len()),
            listed
        );
    }
}

#[test]
fn reopening_undoes_only_the_closing_that_it_names() {
    let mut rows = Rows::default();
    let reopen = |time| Operation::Desk(CHAT, DeskAction::Reopen(TimeMs(time)));
    apply(&mut rows, &[create(CHAT), close(CHAT, 400)]);
    assert_eq!(
        apply(&mut rows, &[reopen(399)]),
        Reply::Rejected(Rejection::RecordConflict)
    );
    assert_eq!(apply(&mut rows, &[reopen(400), reopen(400)]), Reply::Done);
    let head = data::head(&rows, &CHAT).expect("decodes").expect("exists");
    assert_eq!((head.state, count(&rows, 0x1a)), (ConversationState::Open, 0));
    assert_matches!(apply(&mut rows, &[note(1)]), Reply::Appended(_));
}

#[test]
fn a_purged_conversation_leaves_the_index_permanently() {
    let mut rows = Rows::default();
    let purge = Operation::Purge(Purge {
        first: 1,
        keys: vec![CHAT.kid()],
    });
    let sizes = |rows: &Rows| [DESK, LISTING, ACTIVITY, CHANGE].map(|table| count(rows, table));
    apply(
        &mut rows,
        &[Operation::BuildIndex, create(CHAT), assign(CHAT, 0x21), note(1)],
    );
    assert_eq!(sizes(&rows), [1, 1, 2, 1]);
    let late = apply(&mut rows, &[purge, close(CHAT, 400), assign(CHAT, 0x22)]);
    assert_eq!(late, Reply::Rejected(Rejection::KeyErased));
    // A purge keeps the positions of messages, and with them the row that distinguishes which are notes.
    assert_eq!(sizes(&rows), [1, 0, 0, 0]);
}

#[test]
fn an_index_built_in_steps_equals_one_kept_from_the_start() {
    let id = |number| ConversationId(numbered(number));
    let creations: Vec<_> = (0..600).map(|number| create(id(number))).collect();
    let mut kept = Rows::default();
    let mut built = Rows::default();
    apply(&mut kept, &[Operation::BuildIndex]);
    apply(&mut kept, &creations);
    apply(&mut built, &creations);
    assert_eq!(IndexStatus.run(&built).expect("reads"), None);
    for step in 0..3u16 {
        // Each kind of change occurs on both sides of the conversation that the build has reached.
        let operations = [
            Operation::BuildIndex,
            Operation::Append(message(id(10 + step), 1, 500)),
            Operation::AppendWith(message(id(590 + step), 1, 100), BACKDATED),
            assign(id(20 + step), 0x22),
            assign(id(580 + step), 0x22),
            Operation::Purge(Purge {
                first: 1 + 2 * u64::from(step),
                keys: vec![id(30 + step).kid(), id(570 + step).kid()],
            }),
            close(id(570 + step), 400),
            create(id(600 + step)),
        ];
        apply(&mut kept, &operations);
        apply(&mut built, &operations);
        let status = IndexStatus
            .run(&built)
            .expect("reads")
            .expect("the build has started");
        assert_eq!(status.is_complete, step == 2);
    }
    assert_eq!(count(&built, LISTING), 603 - 6);
    assert_eq!(without_change_numbers(&built), without_change_numbers(&kept));
}

proptest! {
    #[test]
    fn every_history_keeps_the_invariants_and_a_rejection_writes_nothing(operations in desk_history()) {
        let mut rows = Rows::default();
        apply(&mut rows, &[Operation::BuildIndex]);
        for operation in operations {
            let before = rows.clone();
            if matches!(apply(&mut rows, &[operation]), Reply::Rejected(_)) {
                prop_assert_eq!(&rows, &before);
            }
        }
    }

    #[test]
    fn the_index_does_not_depend_on_its_start_or_on_batching(
        mut operations in desk_history(),
        start in any::<prop::sample::Index>(),
        per_command in 1usize..9,
    ) {
        let mut kept = Rows::default();
        let mut built = Rows::default();
        apply(&mut kept, &[Operation::BuildIndex]);
        run(&DataMachine, &mut kept, &commands(&operations), 1);
        let start = start.index(operations.len() + 1);
        operations.insert(start, Operation::BuildIndex);
        let merged: Vec<Vec<u8>> = operations.chunks(per_command).map(command).collect();
        run(&DataMachine, &mut built, &merged, 3);
        prop_assert_eq!(without_change_numbers(&built), without_change_numbers(&kept));
    }
}

#[test]
fn a_late_copy_of_an_assignment_does_not_undo_a_removal() {
    let mut rows = Rows::default();
    let at = |version, action| Operation::Desk(CHAT, DeskAction::AtVersion(version, Box::new(action)));
    let add = at(0, DeskAction::Add(agent(0x21)));
    let remove = at(1, DeskAction::Remove(agent(0x21).kid));
    assert_eq!(
        apply(&mut rows, &[create(CHAT), add.clone(), remove]),
        Reply::Done
    );
    assert_eq!(
        apply(&mut rows, &[add]),
        Reply::Rejected(Rejection::RecordConflict)
    );
    assert_eq!(DeskOf(CHAT).run(&rows).expect("reads").removed, [0]);
}
