//! Properties of the data machine: it is deterministic and idempotent, a rejection changes nothing, and
//! sequence numbers have no gaps.

use std::collections::BTreeMap;

use eunoe_core::Effect;
use eunoe_core::data::{
    self, Appended, DataMachine, DeskOf, Edited, Operation, Query as _, Redacted, Reply, RevisionState,
    Section,
};
use eunoe_types::{ConversationId, Seq};
use proptest::prelude::*;

use super::generate::{command, commands, history, operation, replies};
use super::invariants::checked_messages;
use crate::support::{Rows, run};

fn conversations() -> impl Iterator<Item = ConversationId> {
    (1u8..=3).map(|byte| ConversationId([byte; 16]))
}

proptest! {
    #[test]
    fn batching_into_transactions_and_commands_changes_nothing(
        operations in history(),
        batch in 1usize..20,
        per_command in 1usize..9,
    ) {
        let mut one_by_one = Rows::default();
        let mut batched = Rows::default();
        let mut merged = Rows::default();
        let expected = run(&DataMachine, &mut one_by_one, &commands(&operations), 1);
        let answers = run(&DataMachine, &mut batched, &commands(&operations), batch);
        prop_assert_eq!(&answers, &expected);
        prop_assert_eq!(&batched, &one_by_one);

        let larger: Vec<Vec<u8>> = operations.chunks(per_command).map(command).collect();
        let answers = run(&DataMachine, &mut merged, &larger, batch);
        prop_assert_eq!(replies(&answers), replies(&expected));
        prop_assert_eq!(&merged, &one_by_one);
    }

    #[test]
    fn rejection_writes_nothing_and_has_no_effects(operations in history()) {
        let mut rows = Rows::default();
        for command in commands(&operations) {
            let before = rows.clone();
            let answers = run(&DataMachine, &mut rows, &[command], 1);
            let rejected = matches!(replies(&answers)[..], [Reply::Rejected(_)]);
            if rejected {
                prop_assert_eq!(&rows, &before);
                prop_assert!(answers[0].effects.is_empty());
            }
        }
    }

    #[test]
    fn an_effect_carries_a_row_only_if_that_is_all_that_a_reader_would_find(operations in history()) {
        let mut rows = Rows::default();
        for command in commands(&operations) {
            let before = rows.clone();
            for effect in &run(&DataMachine, &mut rows, &[command], 1)[0].effects {
                let Effect::MessageAppended(id, appended) = effect else { continue };
                prop_assert_eq!(appended.decode().ok(), data::message(&rows, id, appended.seq).unwrap());
                let [old, new] = [&before, &rows].map(|rows| {
                    let head = data::head(rows, id).unwrap().unwrap();
                    (head.last_seq.0, (head.state, head.revisions, DeskOf(*id).run(rows).unwrap()))
                });
                prop_assert_eq!((old.0 + 1, new.0, old.1), (appended.seq.0, appended.seq.0, new.1));
            }
        }
    }

    #[test]
    fn a_repeated_operation_adds_nothing_and_gets_the_first_answer(
        operations in history(),
        interlude in prop::collection::vec(operation(), 0..8),
    ) {
        let mut rows = Rows::default();
        let first = replies(&run(&DataMachine, &mut rows, &commands(&operations), 1));
        run(&DataMachine, &mut rows, &commands(&interlude), 1);
        let before = rows.clone();
        for (operation, first) in operations.iter().zip(first) {
            if matches!(first, Reply::Rejected(_)) {
                // A rejected operation had no effect, so a retry counts as a new operation and may succeed.
                continue;
            }
            if matches!(operation, Operation::WriteRecords(_)) {
                // A retry is recognised only until the record changes again.
                continue;
            }
            if matches!(operation, Operation::StoreChunk(_) | Operation::DropUpload(_)) {
                // A dropped upload may start again.
                continue;
            }
            let again = replies(&run(&DataMachine, &mut rows, &commands(std::slice::from_ref(operation)), 1));
            let again: Vec<Reply> = again.into_iter().map(as_repeated).collect();
            prop_assert_eq!(&again, &vec![as_repeated(first)]);
            prop_assert_eq!(&rows, &before);
        }
    }

    #[test]
    fn every_history_produces_a_valid_state(operations in history(), batch in 1usize..9) {
        let mut rows = Rows::default();
        let answers = replies(&run(&DataMachine, &mut rows, &commands(&operations), batch));
        for conversation in conversations() {
            let acknowledged: Vec<_> = operations.iter().zip(&answers).filter_map(|(operation, reply)| {
                match (operation, reply) {
                    (Operation::Append(message), Reply::Appended(_))
                        if message.conversation == conversation => Some(message.id),
                    _ => None,
                }
            }).collect();
            prop_assert_eq!(checked_messages(&rows, &conversation), acknowledged);
        }
    }
}

proptest! {
    #[test]
    fn a_message_shows_its_newest_content_and_none_once_it_is_redacted(operations in history()) {
        let mut rows = Rows::default();
        let mut expected: BTreeMap<(ConversationId, Seq), ExpectedMessage> = BTreeMap::new();
        for operation in &operations {
            let reply = replies(&run(&DataMachine, &mut rows, &commands(std::slice::from_ref(operation)), 1)).remove(0);
            let envelopes = |sections: &[Section<'_>]| -> Vec<Vec<u8>> {
                sections.iter().map(|section| section.envelope.to_vec()).collect()
            };
            match (operation, reply) {
                (Operation::Append(append), Reply::Appended(appended)) => {
                    expected.insert((append.conversation, appended.seq), (0, false, envelopes(&append.sections)));
                }
                (Operation::Edit(edit) | Operation::Rectify(edit), Reply::Edited(edited)) if !edited.replayed => {
                    let seq = data::message_seq(&rows, &edit.conversation, &edit.message).expect("decodes");
                    let position = (edit.conversation, seq.expect("the message was appended"));
                    let message = expected.get_mut(&position).expect("the message was appended");
                    prop_assert!(!message.1, "an edit was accepted after a redaction");
                    prop_assert_eq!(edited.number, message.0 + 1);
                    *message = (edited.number, false, envelopes(&edit.sections));
                }
                (Operation::Redact(redact), Reply::Redacted(_)) => {
                    expected.insert((redact.conversation, redact.seq), (0, true, Vec::new()));
                }
                _ => {}
            }
        }
        for ((id, seq), (edits, redacted, envelopes)) in expected {
            let row = data::message(&rows, &id, seq).expect("decodes").expect("the message keeps its position");
            prop_assert_eq!(row.revision_state.edits(), edits);
            prop_assert_eq!(matches!(row.revision_state, RevisionState::Redacted { .. }), redacted);
            let stored: Vec<Vec<u8>> = row.sections.into_iter().map(|section| section.envelope).collect();
            prop_assert_eq!(stored, envelopes);
        }
    }

    /// A reader that resumes from a known revision finds each changed message once, ordered by its last
    /// change.
    #[test]
    fn later_changes_are_found_page_by_page(operations in history(), split in 0usize..40, rows_max in 1usize..4) {
        let mut rows = Rows::default();
        let split = split.min(operations.len());
        run(&DataMachine, &mut rows, &commands(&operations[..split]), 5);
        let before = rows.clone();
        run(&DataMachine, &mut rows, &commands(&operations[split..]), 5);
        for id in conversations() {
            let Some(head) = data::head(&before, &id).expect("decodes") else { continue };
            let mut at = head.revisions;
            let mut found = Vec::new();
            loop {
                let page = data::revised(&rows, &id, at, rows_max).expect("decodes");
                let Some((last, _)) = page.last() else { break };
                prop_assert!(*last > at && page.len() <= rows_max);
                at = *last;
                found.extend(page.into_iter().map(|(_, seq)| seq));
            }
            let revision_state = |rows: &Rows, seq| {
                data::message(rows, &id, seq).expect("decodes").map(|row| row.revision_state)
            };
            let last = data::head(&rows, &id).expect("decodes").expect("the head exists").last_seq;
            let changed = (1..=last.0).map(Seq).filter(|seq| {
                let now = revision_state(&rows, *seq);
                now != Some(RevisionState::Original) && now != revision_state(&before, *seq)
            });
            found.sort();
            prop_assert_eq!(found, changed.collect::<Vec<_>>());
        }
    }
}

/// A message's edit count, whether it was redacted, and its envelopes.
type ExpectedMessage = (u32, bool, Vec<Vec<u8>>);

/// Converts an operation's original reply into the reply that a retry gets.
fn as_repeated(first: Reply) -> Reply {
    match first {
        Reply::Appended(Appended { seq, .. }) => Reply::AppendedBefore { seq },
        Reply::BatchAppended(all) => Reply::AppendedBefore {
            seq: all[all.len() - 1].seq,
        },
        Reply::Edited(edited) => Reply::Edited(Edited {
            replayed: true,
            ..edited
        }),
        Reply::Redacted(redacted) => Reply::Redacted(Redacted {
            replayed: true,
            ..redacted
        }),
        Reply::Created { .. }
        | Reply::AppendedBefore { .. }
        | Reply::Closed { .. }
        | Reply::Purged { .. }
        | Reply::Stored(_)
        | Reply::UploadDropped
        | Reply::RecordsWritten
        | Reply::Done
        | Reply::Rejected(_) => first,
    }
}
