//! Every row and command round-trips, has exactly one encoding, and no input makes a decoder panic.

use eunoe_types::{
    AttachmentId, ConversationId, Day, KeyKind, KeyRef, KeyRefs, Kid, MessageId, RetentionClass, Seq, TimeMs,
    limits,
};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

use super::attach::{AttachmentLink, DropUpload, StoreChunk};
use super::attachment::{AttachmentRow, ChunkRow, UploadRow};
use super::command::{
    Append, CreateConversation, KeySetRef, NewParticipant, Operation, ParticipantRef, Purge, Section,
    decode_command, encode_command, encode_operation,
};
use super::parent::row::{ChildKind, Parent};
use super::purge_row::{PurgeCursor, PurgeRow};
use super::revise::{Edit, Redact};
use super::revision_state::{EditRow, RedactionReason, RevisionRow, RevisionState};
use super::row::{
    ConversationRow, ConversationState, HeadRow, KeySetRow, MessageIdRow, MessageRow, ParticipantKind,
    ParticipantRow, Profile, StoredSection, SubjectRow, UsableKeySets,
};

fn kid() -> impl Strategy<Value = Kid> {
    any::<[u8; 16]>().prop_map(Kid)
}

fn time() -> impl Strategy<Value = TimeMs> {
    any::<u64>().prop_map(TimeMs)
}

fn profile() -> impl Strategy<Value = Profile> {
    select(vec![Profile::Support, Profile::Peer])
}

fn kind() -> impl Strategy<Value = ParticipantKind> {
    select(vec![
        ParticipantKind::Visitor,
        ParticipantKind::Agent,
        ParticipantKind::Bot,
    ])
}

/// Ciphertext that outlives the command that borrows it.
fn sealed() -> impl Strategy<Value = &'static [u8]> {
    select(vec![&b""[..], &[0], &[0x80; 127], &[0xff; 128], &[7; 20_000]])
}

/// A list of key references, as used by messages.
fn refs() -> impl Strategy<Value = KeyRefs> {
    let key = |kind| {
        (kid(), any::<u32>()).prop_map(move |(kid, generation)| KeyRef {
            kind,
            kid,
            generation,
        })
    };
    let owners = vec(key(KeyKind::Subject), 0..2);
    (
        owners,
        key(KeyKind::Conv),
        key(KeyKind::Bucket),
        key(KeyKind::Tenant),
    )
        .prop_map(|(mut keys, conversation, bucket, tenant)| {
            keys.dedup_by_key(|key| key.kid);
            keys.extend([conversation, bucket, tenant]);
            KeyRefs::new(keys).expect("the list has one key of each kind and few owners")
        })
}

fn key_set_row() -> impl Strategy<Value = KeySetRow> {
    (refs(), any::<(u32, u64, u32, bool)>()).prop_map(|(refs, (day, first, usable_from, erased))| KeySetRow {
        day: Day(day),
        refs,
        first: Seq(first),
        usable_from,
        erased,
    })
}

fn purge_row() -> impl Strategy<Value = PurgeRow> {
    let cursor = any::<Option<([u8; 16], u32, u64, u64)>>();
    (any::<(u64, bool)>(), cursor).prop_map(|((done, own_done), cursor)| PurgeRow {
        done,
        own_done,
        cursor: cursor.map(|(id, set, next, last)| PurgeCursor {
            conversation: ConversationId(id),
            set,
            messages: (Seq(next), Seq(last)),
        }),
    })
}

fn conversation_row() -> impl Strategy<Value = ConversationRow> {
    let purposes = vec("\\PC{0,20}", 0..=limits::PURPOSES_MAX);
    (
        profile(),
        kid(),
        kid(),
        time(),
        purposes,
        vec(any::<u8>(), 0..200),
        any::<u8>(),
    )
        .prop_map(
            |(profile, principal, tenant, created, purposes, sealed, class)| ConversationRow {
                profile,
                principal,
                tenant,
                created,
                retention: RetentionClass(class),
                purposes,
                sealed,
            },
        )
}

fn head_row() -> impl Strategy<Value = HeadRow> {
    let state = prop_oneof![
        Just(ConversationState::Open),
        time().prop_map(ConversationState::Closed)
    ];
    let counts = any::<([u32; 6], u64)>();
    let times = (time(), prop::option::of(time()));
    let short_ids = vec(any::<[u8; 16]>(), 0..70).prop_map(|ids| {
        let mut short_ids = super::ShortIds::default();
        ids.into_iter().for_each(|id| _ = short_ids.push(&MessageId(id)));
        short_ids
    });
    (any::<u64>(), times, counts, prop::option::of(short_ids), state).prop_map(
        |(last_seq, (last_time, before_annotations), (counts, revisions), short_ids, state)| {
            let [participants, key_sets, day, newest_from, from, erased_before] = counts;
            HeadRow {
                last_seq: Seq(last_seq),
                last_time,
                participants,
                key_sets,
                revisions,
                usable: UsableKeySets {
                    newest: Day(day),
                    newest_from,
                    from,
                    erased_before,
                },
                short_ids,
                state,
                before_annotations,
            }
        },
    )
}

fn reason() -> impl Strategy<Value = RedactionReason> {
    select(vec![
        RedactionReason::Withdrawn,
        RedactionReason::Sensitive,
        RedactionReason::Abuse,
        RedactionReason::Other,
    ])
}

fn revision_state() -> impl Strategy<Value = RevisionState> {
    prop_oneof![
        Just(RevisionState::Original),
        (any::<u32>(), time(), any::<u64>()).prop_map(|(number, time, revision)| RevisionState::Edited {
            number,
            time,
            revision
        }),
        (reason(), time(), any::<u64>()).prop_map(|(reason, time, revision)| RevisionState::Redacted {
            reason,
            time,
            revision
        }),
    ]
}

fn message_row() -> impl Strategy<Value = MessageRow> {
    let section = (any::<u32>(), vec(any::<u8>(), 0..200))
        .prop_map(|(key_set, envelope)| StoredSection { key_set, envelope });
    let sections = vec(section, 0..=limits::PARTS_MAX);
    let facts = (any::<[u8; 16]>(), time(), any::<u32>(), any::<u8>());
    let parent = (
        any::<[u8; 16]>(),
        select(vec![ChildKind::Reply, ChildKind::Annotation]),
    );
    let parent = prop::option::of(parent.prop_map(|(id, kind)| Parent {
        id: MessageId(id),
        kind,
    }));
    (facts, sections, attachment_ids(), revision_state(), parent).prop_map(
        |((id, time, participant, purpose), sections, attachments, revision_state, parent)| MessageRow {
            parent,
            id: MessageId(id),
            time,
            participant,
            purpose,
            sections,
            attachments,
            revision_state,
        },
    )
}

fn attachment_ids() -> impl Strategy<Value = Vec<AttachmentId>> {
    vec(any::<[u8; 16]>().prop_map(AttachmentId), 0..=limits::PARTS_MAX)
}

fn links() -> impl Strategy<Value = Vec<AttachmentLink>> {
    (attachment_ids(), any::<u32>())
        .prop_map(|(ids, chunks)| ids.into_iter().map(|id| AttachmentLink { id, chunks }).collect())
}

fn participant() -> impl Strategy<Value = NewParticipant<'static>> {
    (kid(), kind(), sealed()).prop_map(|(kid, kind, sealed)| NewParticipant { kid, kind, sealed })
}

fn create() -> impl Strategy<Value = Operation<'static>> {
    let purposes = vec(select(vec!["", "support", "qualité"]), 0..=limits::PURPOSES_MAX);
    (
        kid(),
        profile(),
        kid(),
        kid(),
        time(),
        purposes,
        sealed(),
        vec(participant(), 0..5),
        any::<u8>(),
    )
        .prop_map(
            |(id, profile, principal, tenant, time, purposes, sealed, participants, class)| {
                let id = ConversationId(id.0);
                Operation::Create(CreateConversation {
                    id,
                    profile,
                    principal,
                    tenant,
                    time,
                    retention: RetentionClass(class),
                    purposes,
                    sealed,
                    participants,
                })
            },
        )
}

fn section() -> impl Strategy<Value = Section<'static>> {
    let inline = (any::<u32>(), refs());
    let keys = prop_oneof![
        any::<u32>().prop_map(KeySetRef::Number),
        inline.prop_map(|(day, refs)| KeySetRef::Inline { day: Day(day), refs }),
    ];
    (keys, sealed()).prop_map(|(keys, envelope)| Section { keys, envelope })
}

fn append() -> impl Strategy<Value = Operation<'static>> {
    let author = prop_oneof![
        any::<u32>().prop_map(ParticipantRef::Number),
        participant().prop_map(ParticipantRef::New),
    ];
    let ids = (kid(), kid(), proptest::option::of(kid()));
    (
        ids,
        time(),
        author,
        any::<u8>(),
        vec(section(), 0..=limits::PARTS_MAX),
        links(),
    )
        .prop_map(
            |((conversation, id, after), time, author, purpose, sections, attachments)| {
                Operation::Append(Append {
                    conversation: ConversationId(conversation.0),
                    id: MessageId(id.0),
                    time,
                    author,
                    purpose,
                    sections,
                    attachments,
                    after: after.map(|id| super::Predecessor {
                        id: MessageId(id.0),
                        fingerprint: (purpose % 2 == 0).then_some([purpose; 8]),
                    }),
                })
            },
        )
}

fn operation() -> impl Strategy<Value = Operation<'static>> {
    let close = (kid(), time()).prop_map(|(id, time)| Operation::Close {
        conversation: ConversationId(id.0),
        time,
    });
    let purge =
        (any::<u64>(), vec(kid(), 0..9)).prop_map(|(first, keys)| Operation::Purge(Purge { first, keys }));
    prop_oneof![
        create(),
        append(),
        close,
        purge,
        edit(),
        redact(),
        store_chunk(),
        drop_upload()
    ]
}

fn store_chunk() -> impl Strategy<Value = Operation<'static>> {
    let ids = (kid(), kid());
    (ids, any::<u32>(), any::<bool>(), time(), section()).prop_map(
        |((conversation, id), number, last, time, section)| {
            Operation::StoreChunk(StoreChunk {
                conversation: ConversationId(conversation.0),
                attachment: AttachmentId(id.0),
                number,
                last,
                time,
                section,
            })
        },
    )
}

fn drop_upload() -> impl Strategy<Value = Operation<'static>> {
    (kid(), kid(), time()).prop_map(|(conversation, id, before)| {
        Operation::DropUpload(DropUpload {
            conversation: ConversationId(conversation.0),
            attachment: AttachmentId(id.0),
            before,
        })
    })
}

fn edit() -> impl Strategy<Value = Operation<'static>> {
    let ids = (kid(), kid(), kid());
    let sections = vec(section(), 0..=limits::PARTS_MAX);
    (ids, any::<u32>(), time(), sections, links()).prop_map(
        |((conversation, message, id), number, time, sections, attachments)| {
            Operation::Edit(Edit {
                conversation: ConversationId(conversation.0),
                message: MessageId(message.0),
                id: MessageId(id.0),
                time,
                number,
                sections,
                attachments,
            })
        },
    )
}

fn redact() -> impl Strategy<Value = Operation<'static>> {
    (kid(), any::<u64>(), time(), reason()).prop_map(|(conversation, seq, time, reason)| {
        Operation::Redact(Redact {
            conversation: ConversationId(conversation.0),
            seq: Seq(seq),
            time,
            reason,
        })
    })
}

proptest! {
    #[test]
    fn rows_round_trip(
        conversation in conversation_row(),
        head in head_row(),
        message in message_row(),
        (kid, kind, bytes) in (kid(), kind(), vec(any::<u8>(), 0..200)),
        number in any::<u64>(),
        participant in proptest::option::of(0..u32::MAX),
        (key_set, purge) in (key_set_row(), purge_row()),
    ) {
        prop_assert_eq!(ConversationRow::decode(&conversation.encode()), Ok(conversation));
        prop_assert_eq!(HeadRow::decode(&head.encode()), Ok(head));
        prop_assert_eq!(MessageRow::decode(&message.to_bytes()), Ok(message));
        let row = ParticipantRow::encode(&kid, kind, &bytes);
        prop_assert_eq!(ParticipantRow::decode(&row), Ok(ParticipantRow { kid, kind, sealed: bytes }));
        prop_assert_eq!(KeySetRow::decode(&key_set.encode()), Ok(key_set));
        prop_assert_eq!(PurgeRow::decode(&purge.encode()), Ok(purge));
        let row = MessageIdRow { seq: Seq(number) };
        prop_assert_eq!(MessageIdRow::decode(&row.encode()), Ok(row));
        let row = AttachmentRow {
            key_set: number as u32,
            chunks: number as u32,
            complete: participant.is_some(),
            message: Some(Seq(number)).filter(|seq| *seq != Seq(0)),
        };
        prop_assert_eq!(AttachmentRow::decode(&row.encode()), Ok(row));
        let row = ChunkRow { key_set: number as u32, envelope: vec![9; 40] };
        prop_assert_eq!(ChunkRow::decode(&ChunkRow::encode(row.key_set, &row.envelope)), Ok(row));
        let row = UploadRow { time: TimeMs(number) };
        prop_assert_eq!(UploadRow::decode(&row.encode()), Ok(row));
        let row = RevisionRow { seq: Seq(number) };
        prop_assert_eq!(RevisionRow::decode(&row.encode()), Ok(row));
        let row = EditRow { seq: Seq(number), number: number as u32, time: TimeMs(number) };
        prop_assert_eq!(EditRow::decode(&row.encode()), Ok(row));
        let row = SubjectRow { participant };
        prop_assert_eq!(SubjectRow::decode(&row.encode()), Ok(row));
    }

    #[test]
    fn commands_round_trip(operations in vec(operation(), 0..6)) {
        let encoded: Vec<Vec<u8>> = operations.iter().map(encode_operation).collect();
        let command = encode_command(encoded.iter().map(Vec::as_slice));
        prop_assert_eq!(decode_command(&command), Ok(operations));
    }

    #[test]
    fn decodable_input_is_canonical(bytes in vec(any::<u8>(), 0..90), head in head_row(), at in 0usize..90) {
        // Random bytes rarely decode; a damaged row often does.
        let mut damaged = head.encode();
        let at = at % damaged.len();
        damaged[at] = bytes.first().copied().unwrap_or(0);
        for bytes in [&bytes[..], &[&[1][..], &bytes].concat(), &damaged] {
            if let Ok(row) = ConversationRow::decode(bytes) {
                prop_assert_eq!(row.encode(), bytes);
            }
            if let Ok(row) = HeadRow::decode(bytes) {
                prop_assert_eq!(row.encode(), bytes);
            }
            if let Ok(row) = MessageRow::decode(bytes) {
                prop_assert_eq!(row.to_bytes(), bytes);
            }
            if let Ok(row) = ParticipantRow::decode(bytes) {
                prop_assert_eq!(ParticipantRow::encode(&row.kid, row.kind, &row.sealed), bytes);
            }
            if let Ok(row) = KeySetRow::decode(bytes) {
                prop_assert_eq!(row.encode(), bytes);
            }
            if let Ok(row) = MessageIdRow::decode(bytes) {
                prop_assert_eq!(row.encode(), bytes);
            }
            if let Ok(row) = AttachmentRow::decode(bytes) {
                prop_assert_eq!(row.encode(), bytes);
            }
            if let Ok(row) = ChunkRow::decode(bytes) {
                prop_assert_eq!(ChunkRow::encode(row.key_set, &row.envelope), bytes);
            }
            if let Ok(row) = UploadRow::decode(bytes) {
                prop_assert_eq!(row.encode(), bytes);
            }
            if let Ok(row) = RevisionRow::decode(bytes) {
                prop_assert_eq!(row.encode(), bytes);
            }
            if let Ok(row) = EditRow::decode(bytes) {
                prop_assert_eq!(row.encode(), bytes);
            }
            if let Ok(row) = SubjectRow::decode(bytes) {
                prop_assert_eq!(row.encode(), bytes);
            }
        }
    }
}
