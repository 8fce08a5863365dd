//! An erased conversation keeps a constant number of rows, and reads still return the positions of its messages.

use std::collections::BTreeSet;
use std::fmt::Debug;

use eunoe_core::ShardRange;
use eunoe_core::data::{
    self, Append, AppendOptions, ChildKind, DataMachine, KeySetRef, MessageAt, MessageRef, MessagesFrom,
    Operation, Parent, Purge, Query, ReadLimit, Redact, RedactionReason, Rejection, Reply, Section,
    SplitStep, Start, ThreadFrom, Viewer,
};
use eunoe_types::{ConversationId, Day, GroupId, Kid, MessageId, Seq, TimeMs};
use proptest::prelude::*;

use super::answers::{Check, all_queries};
use super::desk::{CHAT, NOTE, apply, create, message, numbered};
use super::generate::{bucket, command, commands, conversation_id, desk_history, history, refs};
use crate::support::{Rows, run};

const PERSON: Kid = Kid([0x21; 16]);

fn keys(keys: &[Kid]) -> Purge {
    Purge {
        first: 1,
        keys: keys.to_vec(),
    }
}

fn purge_all(rows: &mut Rows, erased: &[Kid]) {
    while data::purged(rows).expect("decodes") < erased.len() as u64 {
        run(
            &DataMachine,
            rows,
            &commands(&[Operation::Purge(keys(erased))]),
            1,
        );
    }
}

fn delete_all(rows: &mut Rows, erased: &[Kid]) {
    while data::deleted(rows).expect("decodes") < erased.len() as u64 {
        apply(rows, &[Operation::DeleteErased(keys(erased))]);
    }
}

/// A message of the day that its number falls on, with a hundred on each.
pub(super) fn sealed(id: ConversationId, number: u16) -> Append<'static> {
    let day = u32::from(number / 100);
    Append {
        sections: vec![Section {
            keys: KeySetRef::Inline {
                day: Day(day),
                refs: refs(id, day, vec![PERSON]),
            },
            envelope: b"sealed",
        }],
        ..message(id, number, 300 + u64::from(number))
    }
}

fn reply(id: ConversationId, number: u16, root: u16) -> Operation<'static> {
    let parent = Some(Parent {
        id: MessageId(numbered(root)),
        kind: ChildKind::Reply,
    });
    let options = AppendOptions {
        parent,
        is_private: false,
        is_backdated: false,
    };
    Operation::AppendWith(sealed(id, number), options)
}

fn redact(conversation: ConversationId, seq: u64) -> Operation<'static> {
    Operation::Redact(Redact {
        conversation,
        seq: Seq(seq),
        reason: RedactionReason::Other,
        time: TimeMs(9_000),
    })
}

/// The second message is a note, the third is redacted, and the last is a reply.
fn chat(id: ConversationId, messages: u16) -> Vec<Operation<'static>> {
    let mut operations = vec![create(id)];
    operations.extend((1..messages).map(|number| match number {
        2 => Operation::AppendWith(sealed(id, number), NOTE),
        _ => Operation::Append(sealed(id, number)),
    }));
    operations.extend([reply(id, messages, messages - 1), redact(id, 3)]);
    operations
}

fn purged_chat(messages: u16) -> Rows {
    let mut rows = Rows::default();
    run(&DataMachine, &mut rows, &commands(&chat(CHAT, messages)), 1_000);
    purge_all(&mut rows, &[CHAT.kid()]);
    rows
}

fn tables(rows: &Rows) -> Vec<u8> {
    rows.0.keys().map(|key| key[0]).collect()
}

fn from(viewer: Viewer, start: Start, backward: bool) -> MessagesFrom {
    let limit = ReadLimit {
        rows: 3,
        bytes: 1_000,
    };
    MessagesFrom {
        id: CHAT,
        viewer,
        start,
        backward,
        limit,
    }
}

/// Runs a query directly and as a replica.
struct Answers<'a>(&'a Rows);

impl Check for Answers<'_> {
    fn check<Q: Query<Answer: PartialEq + Debug>>(&mut self, query: Q) {
        let sent = data::answer(self.0, &query.to_bytes()).expect("the state is sound");
        let direct = query.run(self.0).expect("the state is sound");
        assert_eq!(data::replay(&query, &sent).map(|it| it.0), Some(direct));
    }
}

#[test]
fn an_erased_conversation_keeps_the_same_rows_whatever_its_length() {
    // The conversation, its head, its participant, a key set, the index rows of that set's person and day, the tombstone,
    // the purge's progress, the desk row and the deletion's progress.
    let kept = [0x10, 0x11, 0x12, 0x13, 0x16, 0x16, 0x18, 0x19, 0x9b, 0xb4];
    for messages in [150, 2_500] {
        let mut rows = purged_chat(messages);
        delete_all(&mut rows, &[CHAT.kid()]);
        assert_eq!(tables(&rows), kept, "{messages}");
        let before = rows.clone();
        apply(&mut rows, &chat(CHAT, messages));
        assert_eq!(rows, before, "late retries store nothing");
    }
}

#[test]
fn reads_return_the_positions_with_distinct_ids_and_without_the_notes_for_a_visitor() {
    let mut rows = purged_chat(6);
    delete_all(&mut rows, &[CHAT.kid()]);
    let seqs = |query: MessagesFrom| {
        let answer = query.run(&rows).expect("reads");
        (
            Vec::from_iter(answer.page.messages.iter().map(|(seq, _)| seq.0)),
            answer.head.0,
        )
    };
    assert_eq!(seqs(from(Viewer::TENANT, Start::End, false)), (vec![1, 2, 3], 6));
    assert_eq!(seqs(from(Viewer::TENANT, Start::End, true)), (vec![6, 5, 4], 6));
    assert_eq!(
        seqs(from(Viewer::SUBJECT, Start::Seq(Seq(4)), false)),
        (vec![4, 5], 5)
    );
    assert_eq!(
        seqs(from(Viewer::TENANT, Start::Time(TimeMs(306)), false)),
        (vec![1, 2, 3], 6)
    );
    assert_eq!(
        seqs(from(Viewer::TENANT, Start::Time(TimeMs(307)), false)),
        (vec![], 6)
    );
    let page = from(Viewer::TENANT, Start::End, false)
        .run(&rows)
        .expect("reads")
        .page;
    assert_eq!(page.notes, [Seq(2)]);
    assert_eq!(
        BTreeSet::from_iter(page.messages.iter().map(|(_, row)| row.id)).len(),
        3
    );
    assert!(page.key_sets[&0].erased && page.participants[&0].sealed.is_empty());
    for (seq, row) in page.messages {
        assert_eq!(
            (row.time, row.envelope_bytes(), row.sections.len()),
            (TimeMs(306), 0, 1)
        );
        let query = MessageAt {
            id: CHAT,
            viewer: Viewer::TENANT,
            message: MessageRef::Id(row.id),
        };
        assert_eq!(query.run(&rows).expect("reads").messages, [(seq, row)]);
    }
}

#[test]
fn midway_every_read_is_answered_and_every_late_write_is_rejected() {
    let mut rows = purged_chat(2_500);
    while data::deleted(&rows).expect("decodes") == 0 {
        apply(&mut rows, &[Operation::DeleteErased(keys(&[CHAT.kid()]))]);
        for (number, flag) in [(1, false), (2_499, true), (u64::MAX, false)] {
            all_queries(CHAT, PERSON, number, flag, &mut Answers(&rows));
        }
        let page = from(Viewer::TENANT, Start::End, true);
        let threads = ThreadFrom { page, root: None }.run(&rows).expect("reads");
        assert_eq!(threads.expect("it has no root").page.messages.len(), 3);
        let before = rows.clone();
        for late in [
            reply(CHAT, 2_501, 2_499),
            redact(CHAT, 2_499),
            Operation::Append(sealed(CHAT, 2_501)),
        ] {
            assert_eq!(apply(&mut rows, &[late]), Reply::Rejected(Rejection::KeyErased));
        }
        assert_eq!(rows, before);
    }
}

#[test]
fn nothing_is_deleted_before_its_purge_or_for_other_keys() {
    let mut rows = Rows::default();
    apply(&mut rows, &chat(CHAT, 150));
    let erased = [bucket(0), PERSON, CHAT.kid()];
    purge_all(&mut rows, &erased[..2]);
    let before = tables(&rows);
    assert_eq!(
        apply(&mut rows, &[Operation::DeleteErased(keys(&erased))]),
        Reply::Purged { done: 2 }
    );
    assert_eq!(tables(&rows), [&before[..], &[0xb4]].concat());
}

#[test]
fn each_half_of_a_split_finishes_a_deletion_that_was_under_way() {
    let mut parent = purged_chat(2_500);
    let erased = [CHAT.kid()];
    let child = GroupId(2);
    let shards = ShardRange::ALL;
    let freeze = Operation::Split(SplitStep::Freeze { child, shards });
    apply(&mut parent, &[Operation::DeleteErased(keys(&erased)), freeze]);
    let mut other = parent.clone();
    other.commit(data::inherit(&parent, child).expect("decodes").expect("frozen").0);
    apply(&mut parent, &[Operation::Split(SplitStep::Resume(child))]);
    for (mut half, kept) in [(parent, 11), (other, 4)] {
        assert_eq!(
            apply(&mut half, &[Operation::DeleteErased(keys(&erased))]),
            Reply::Rejected(Rejection::Splitting)
        );
        apply(&mut half, &vec![Operation::Split(SplitStep::Trim); 2]);
        delete_all(&mut half, &erased);
        assert_eq!(half.0.len(), kept);
    }
}

proptest! {
    #[test]
    fn a_deletion_changes_no_other_conversation_and_no_late_write_undoes_it(
        operations in prop_oneof![history(), desk_history()],
        stored in any::<prop::sample::Index>(),
        id in conversation_id(),
    ) {
        let mut operations = operations;
        operations.retain(|operation| !matches!(operation, Operation::Purge(_)));
        let mut purged = Rows::default();
        run(&DataMachine, &mut purged, &commands(&operations[..stored.index(operations.len() + 1)]), 1);
        let erased = [id.kid(), bucket(1), Kid([0x41; 16])];
        purge_all(&mut purged, &erased[..1]);
        let mut deleted = purged.clone();
        delete_all(&mut deleted, &erased[..1]);
        for rows in [&mut purged, &mut deleted] {
            run(&DataMachine, rows, &[command(&operations)], 1);
            purge_all(rows, &erased);
        }
        delete_all(&mut deleted, &erased);
        all_queries(id, Kid([0x41; 16]), 1, false, &mut Answers(&deleted));
        let is_own = |key: &[u8]| key.windows(16).any(|part| part == id.0);
        let others = |rows: &Rows| Vec::from_iter(rows.0.clone().into_iter().filter(|(key, _)| !is_own(key) && key[0] != 0xb4));
        prop_assert_eq!(others(&deleted), others(&purged));
        let per_message = [0x14, 0x15, 0x1b, 0x1c, 0x1d, 0x1e, 0x1f, 0xab];
        prop_assert!(!deleted.0.keys().any(|key| per_message.contains(&key[0]) && key[1..17] == id.0));
    }
}
