//! A purge removes, in bounded steps, exactly the ciphertext of erased keys. Messages and chunks keep their
//! positions, and no new ciphertext is accepted under those keys.

use std::collections::BTreeSet;

use eunoe_core::data::{
    self, Append, CreateConversation, DataMachine, Edit, KeySetRef, NewParticipant, Operation,
    ParticipantKind, ParticipantRef, Profile, Purge, Rejection, Reply, Section, StoreChunk, Stored,
};
use eunoe_core::invariant::Pass;
use eunoe_types::{
    AttachmentId, ConversationId, Day, GroupId, Kid, MessageId, RetentionClass, Seq, TimeMs, limits,
};
use proptest::prelude::*;

use super::generate::{DAYS, bucket, command, commands, desk_history, history, kid, refs, replies};
use super::stream::{CONVERSATION, created};
use crate::support::records::version;
use crate::support::{Rows, run};

fn conversations() -> impl Iterator<Item = ConversationId> {
    (1u8..=3).map(|byte| ConversationId([byte; 16]))
}

/// The key of a person, a conversation or a day.
fn some_key() -> impl Strategy<Value = Kid> {
    prop_oneof![
        kid(),
        (1u8..=3).prop_map(|byte| Kid([byte; 16])),
        DAYS.prop_map(bucket),
    ]
}

fn apply(rows: &mut Rows, operations: &[Operation<'_>]) -> Vec<Reply> {
    replies(&run(&DataMachine, rows, &commands(operations), 1))
}

fn purge(first: u64, keys: &[Kid]) -> Operation<'static> {
    Operation::Purge(Purge {
        first,
        keys: keys.to_vec(),
    })
}

/// Repeats the purge until it is complete, as the purge driver does.
fn purge_all(rows: &mut Rows, keys: &[Kid]) {
    while data::purged(rows).expect("decodes") < keys.len() as u64 {
        apply(rows, &[purge(1, keys)]);
    }
}

/// The location of a ciphertext within a conversation.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Location {
    Message(Seq),
    Chunk(AttachmentId, u32),
}

/// Every message and chunk ciphertext, with the keys that it is encrypted under and its location.
fn ciphertexts(rows: &Rows) -> Vec<(Vec<Kid>, ConversationId, Location, Vec<u8>)> {
    let mut found = Vec::new();
    for id in conversations() {
        let keys_of = |number| {
            let set = data::key_set(rows, &id, number)
                .expect("decodes")
                .expect("the key set exists");
            set.refs.as_slice().iter().map(|key| key.kid).collect()
        };
        let messages = data::messages(rows, &id, Seq(1), Seq(u64::MAX), false, usize::MAX, usize::MAX);
        for (seq, message) in messages.expect("decode") {
            for section in message.sections {
                let keys = keys_of(section.key_set);
                found.push((keys, id, Location::Message(seq), section.envelope));
            }
        }
        for attachment in (0x61u8..=0x63).map(|byte| AttachmentId([byte; 16])) {
            let row = data::attachment(rows, &id, &attachment).expect("decodes");
            for number in 0..row.map_or(0, |row| row.chunks) {
                let chunk = data::chunk(rows, &id, &attachment, number).expect("decodes");
                let chunk = chunk.expect("the chunk exists");
                let keys = keys_of(chunk.key_set);
                found.push((keys, id, Location::Chunk(attachment, number), chunk.envelope));
            }
        }
    }
    found
}

proptest! {
    #[test]
    fn a_late_write_loses_its_ciphertext_and_keeps_its_outcome(
        operations in prop_oneof![history(), desk_history()],
        (stored, keys) in (any::<prop::sample::Index>(), prop::collection::vec(some_key(), 1..3)),
    ) {
        let mut rows = Rows::default();
        let mut first = operations[..stored.index(operations.len() + 1)].to_vec();
        // The keys below get the first numbers.
        first.retain(|operation| !matches!(operation, Operation::Purge(_)));
        apply(&mut rows, &first);
        purge_all(&mut rows, &keys);
        // The first operations are retries. All are checked before any is applied.
        let late = commands(&operations);
        let emptied = Vec::from_iter(late.iter().map(|command| {
            let emptied = data::without_erased_ciphertext(&rows, command).expect("reads");
            emptied.unwrap_or_else(|| command.clone())
        }));
        let mut expected = rows.clone();
        let outputs = run(&DataMachine, &mut expected, &late, 1);
        for (operation, emptied) in operations.iter().zip(&emptied) {
            let (Operation::Append(message) | Operation::AppendWith(message, _)) = operation else { continue };
            let is_late = message.sections.iter().any(|section| match &section.keys {
                KeySetRef::Inline { refs, .. } => keys.iter().any(|kid| refs.contains(*kid)),
                KeySetRef::Number(number) => data::key_set(&rows, &message.conversation, *number)
                    .expect("decodes")
                    .is_some_and(|set| set.erased),
            });
            let decoded = data::decode_command(emptied).expect("decodes");
            let [Operation::Append(logged) | Operation::AppendWith(logged, _)] = &decoded[..] else {
                panic!("another operation");
            };
            prop_assert!(!is_late || logged.sections.iter().all(|section| section.envelope.is_empty()));
        }
        prop_assert_eq!(run(&DataMachine, &mut rows, &emptied, 1), outputs);
        prop_assert_eq!(rows, expected);
    }

    #[test]
    fn purge_removes_exactly_the_ciphertext_of_erased_keys(
        operations in history(),
        erased in prop::collection::vec(some_key(), 1..6),
    ) {
        let mut rows = Rows::default();
        apply(&mut rows, &operations);
        let before = ciphertexts(&rows);
        purge_all(&mut rows, &erased);
        for ((keys, id, location, old_envelope), (_, same_id, same_location, new_envelope)) in before.iter().zip(ciphertexts(&rows)) {
            prop_assert_eq!((*id, *location), (same_id, same_location));
            let is_erased = keys.iter().any(|key| erased.contains(key));
            prop_assert_eq!(&new_envelope, if is_erased { &Vec::new() } else { old_envelope }, "{:?} {:?}", id, location);
        }
        prop_assert_eq!(before.len(), ciphertexts(&rows).len());
        for id in conversations().filter(|id| erased.contains(&id.kid())) {
            for person in data::participants(&rows, &id).expect("decode") {
                prop_assert!(person.sealed.is_empty());
            }
            if let Some(row) = data::conversation(&rows, &id).expect("decodes") {
                prop_assert!(row.sealed.is_empty());
            }
        }
        for id in conversations() {
            for person in data::participants(&rows, &id).expect("decode") {
                prop_assert!(person.sealed.is_empty() || !erased.contains(&person.kid));
            }
        }
        prop_assert_eq!(Pass::new(GroupId(1)).finish(&rows).expect("reads"), vec![]);
    }

    #[test]
    fn purge_result_is_independent_of_splitting_and_retries(
        operations in history(),
        later in history(),
        erased in prop::collection::vec(some_key(), 1..6),
        cut in 0usize..6,
        batch in 1usize..9,
    ) {
        let cut = cut.min(erased.len());
        let (head, tail) = erased.split_at(cut);
        let whole: Vec<_> = operations.iter().cloned().chain([purge(1, &erased)]).chain(later.clone()).collect();
        let parts: Vec<_> = operations
            .into_iter()
            .chain([purge(1, head), purge(1, &erased), purge(cut as u64 + 1, tail)])
            .chain(later)
            .collect();
        let mut one = Rows::default();
        let mut other = Rows::default();
        let mut merged = Rows::default();
        run(&DataMachine, &mut one, &commands(&whole), 1);
        run(&DataMachine, &mut other, &commands(&parts), batch);
        run(&DataMachine, &mut merged, &[command(&whole)], 1);
        prop_assert_eq!(&one, &other);
        prop_assert_eq!(one, merged);
    }

    #[test]
    fn no_new_ciphertext_is_accepted_under_a_purged_key(
        operations in history(),
        erased in prop::collection::vec(some_key(), 1..4),
        late in history(),
    ) {
        let mut rows = Rows::default();
        apply(&mut rows, &operations);
        purge_all(&mut rows, &erased);
        for operation in &late {
            let uses_erased_key = |section: &Section<'_>| match &section.keys {
                KeySetRef::Inline { refs, .. } => erased.iter().any(|kid| refs.contains(*kid)),
                KeySetRef::Number(_) => false,
            };
            let references_erased_key = match operation {
                Operation::Append(append) | Operation::AppendWith(append, _) => {
                    append.sections.iter().any(uses_erased_key)
                        || matches!(&append.author, ParticipantRef::New(person) if erased.contains(&person.kid))
                }
                Operation::Edit(edit) | Operation::Rectify(edit) => edit.sections.iter().any(uses_erased_key),
                Operation::WriteRecords(writes) => writes
                    .iter()
                    // A retry of a stored version succeeds and writes nothing.
                    .flat_map(|write| write.sealed.iter().filter(|it| version(&rows, &write.name) != Some(it.version)))
                    .any(|sealed| erased.iter().any(|kid| sealed.refs.contains(*kid))),
                Operation::StoreChunk(chunk) => {
                    let existing = data::chunk(&rows, &chunk.conversation, &chunk.attachment, chunk.number);
                    existing.expect("decodes").is_none() && uses_erased_key(&chunk.section)
                }
                Operation::Create(_)
                | Operation::CreateWithShortIds(_)
                | Operation::Close { .. }
                | Operation::Purge(_) | Operation::ListedPurge(_)
                | Operation::Redact(_)
                | Operation::Desk(..)
                | Operation::Batch(_)
                | Operation::BuildIndex
| Operation::StartJournal
| Operation::DeleteErased(_)
                | Operation::AtVersion(..)
                | Operation::RaiseVersion(_)
                | Operation::Split(_)
                | Operation::DropUpload(_) => false,
            };
            let reply = apply(&mut rows, std::slice::from_ref(operation)).remove(0);
            // A retry of an earlier operation gets the original reply.
            let is_stored = match &reply {
                Reply::Edited(edited) => !edited.replayed,
                Reply::Appended(_) | Reply::BatchAppended(_) | Reply::Stored(_) | Reply::RecordsWritten => true,
                Reply::AppendedBefore { .. }
                | Reply::Created { .. }
                | Reply::Closed { .. }
                | Reply::Purged { .. }
                | Reply::Rejected(_)
                | Reply::Redacted(_)
                | Reply::Done
                | Reply::UploadDropped => false,
            };
            prop_assert!(!(references_erased_key && is_stored), "{:?}", reply);
            prop_assert_eq!(Pass::new(GroupId(1)).finish(&rows).expect("reads"), vec![]);
        }
        let left: BTreeSet<Kid> = ciphertexts(&rows)
            .into_iter()
            .filter(|(.., envelope)| !envelope.is_empty())
            .flat_map(|(keys, ..)| keys)
            .collect();
        prop_assert!(erased.iter().all(|kid| !left.contains(kid)));
    }
}

#[test]
fn keys_are_purged_in_sequence_order() {
    let mut rows = Rows::default();
    let [one, other] = [Kid([8; 16]), Kid([9; 16])];
    let refused = Reply::Rejected(Rejection::OutOfOrder);
    assert_eq!(apply(&mut rows, &[purge(2, &[other])]), [refused]);
    assert_eq!(apply(&mut rows, &[purge(1, &[one])]), [Reply::Purged { done: 1 }]);
    assert_eq!(
        apply(&mut rows, &[purge(2, &[other])]),
        [Reply::Purged { done: 2 }]
    );
    assert_eq!(apply(&mut rows, &[purge(1, &[one])]), [Reply::Purged { done: 2 }]);
}

#[test]
fn long_conversation_is_purged_in_steps_during_appends() {
    let id = ConversationId([1; 16]);
    let person = Kid([0x41; 16]);
    let append = |number: u64, day| {
        let mut message = [0; 16];
        message[..8].copy_from_slice(&number.to_be_bytes());
        Operation::Append(Append {
            conversation: id,
            id: MessageId(message),
            time: TimeMs(number),
            author: ParticipantRef::Number(0),
            purpose: 0,
            sections: vec![Section {
                keys: KeySetRef::Inline {
                    day: Day(day),
                    refs: refs(id, day, vec![person]),
                },
                envelope: b"sealed",
            }],
            attachments: Vec::new(),
            after: None,
        })
    };
    let mut rows = Rows::default();
    let create = Operation::Create(CreateConversation {
        id,
        profile: Profile::Peer,
        principal: id.kid(),
        tenant: Kid([0x70; 16]),
        time: TimeMs(0),
        retention: RetentionClass::default(),
        purposes: vec!["support"],
        sealed: b"title",
        participants: vec![NewParticipant {
            kid: person,
            kind: ParticipantKind::Visitor,
            sealed: b"name",
        }],
    });
    let per_day = 2 * limits::PURGE_ROWS_MAX as u64;
    let days = [1, 2, 3].map(|day| (u64::from(day - 1) * per_day..u64::from(day) * per_day, day));
    let messages = days
        .into_iter()
        .flat_map(|(numbers, day)| numbers.map(move |number| (number, day)));
    let all: Vec<_> = [create]
        .into_iter()
        .chain(messages.map(|(number, day)| append(number, day)))
        .collect();
    run(&DataMachine, &mut rows, &commands(&all), 256);

    let mut steps = 0;
    while data::purged(&rows).expect("decodes") == 0 {
        apply(&mut rows, &[purge(1, &[bucket(2)]), append(1_000_000 + steps, 4)]);
        steps += 1;
        assert!(steps < 20, "the purge does not terminate");
    }
    assert!(steps > 2, "each step is bounded");
    let purged = ciphertexts(&rows)
        .into_iter()
        .filter(|(.., envelope)| envelope.is_empty());
    let purged: Vec<Location> = purged.map(|(_, _, location, _)| location).collect();
    let second_day = (per_day + 1..=2 * per_day).map(|seq| Location::Message(Seq(seq)));
    assert_eq!(purged, second_day.collect::<Vec<_>>());
}

const PERSON: Kid = Kid([0x41; 16]);
const FRIEND: Kid = Kid([0x42; 16]);
static CHUNK_BYTES: [u8; limits::CHUNK_BYTES_MAX] = [7; limits::CHUNK_BYTES_MAX];

fn keys(day: u32, owners: &[Kid]) -> KeySetRef {
    KeySetRef::Inline {
        day: Day(day),
        refs: refs(CONVERSATION, day, owners.to_vec()),
    }
}

/// Four messages on four days, then an edit that makes the first message also concern a friend.
fn messages_and_an_edit() -> Vec<Operation<'static>> {
    let append = |number: u8| {
        Operation::Append(Append {
            conversation: CONVERSATION,
            id: MessageId([number; 16]),
            time: TimeMs(u64::from(number)),
            author: ParticipantRef::Number(0),
            purpose: 0,
            sections: vec![Section {
                keys: keys(number.into(), &[PERSON]),
                envelope: b"sealed",
            }],
            attachments: Vec::new(),
            after: None,
        })
    };
    let edit = Operation::Edit(Edit {
        conversation: CONVERSATION,
        message: MessageId([1; 16]),
        id: MessageId([0x99; 16]),
        time: TimeMs(50),
        number: 1,
        sections: vec![Section {
            keys: keys(1, &[PERSON, FRIEND]),
            envelope: b"of a friend",
        }],
        attachments: Vec::new(),
    });
    (1..=4).map(append).chain([edit]).collect()
}

/// A chunk of an attachment that also concerns the friend. It uses the sixth key set.
fn chunk(number: u32) -> Operation<'static> {
    Operation::StoreChunk(StoreChunk {
        conversation: CONVERSATION,
        attachment: AttachmentId([0x61; 16]),
        number,
        last: false,
        time: TimeMs(60),
        section: Section {
            keys: match number {
                0 => keys(4, &[PERSON, FRIEND]),
                _ => KeySetRef::Number(5),
            },
            envelope: &CHUNK_BYTES,
        },
    })
}

#[test]
fn late_edit_and_large_attachment_are_purged_with_their_keys() {
    let mut rows = Rows::default();
    let all: Vec<_> = [created()]
        .into_iter()
        .chain(messages_and_an_edit())
        .chain((0..12).map(chunk))
        .collect();
    let replies = apply(&mut rows, &all);
    assert!(
        !replies.iter().any(|reply| matches!(reply, Reply::Rejected(_))),
        "{replies:?}"
    );

    let mut steps = 0;
    while data::purged(&rows).expect("decodes") == 0 {
        apply(&mut rows, &[purge(1, &[FRIEND])]);
        // A partly purged attachment accepts no more chunks.
        let refused = apply(&mut rows, &[chunk(12)]);
        assert_eq!(refused, [Reply::Rejected(Rejection::KeyErased)]);
        assert_eq!(Pass::new(GroupId(1)).finish(&rows).expect("reads"), vec![]);
        steps += 1;
        assert!(steps < 20, "the purge does not terminate");
    }
    assert!(steps > 2, "each step is bounded");
    for (keys, _, location, envelope) in ciphertexts(&rows) {
        assert_eq!(envelope.is_empty(), keys.contains(&FRIEND), "{location:?}");
    }
    // A retried upload gets the original reply.
    assert_eq!(
        apply(&mut rows, &[chunk(3)]),
        [Reply::Stored(Stored {
            key_set: 5,
            replayed: true
        })]
    );
}
