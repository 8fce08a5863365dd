//! Generators of histories. They use few conversations, ids and people, so that operations often interact.

use eunoe_core::data::{
    Append, AppendOptions, AttachmentLink, ChildKind, CreateConversation, DeskAction, DropUpload, Edit,
    KeySetRef, NewParticipant, Operation, Parent, ParticipantKind, ParticipantRef, Profile, Purge, Redact,
    RedactionReason, Reply, Section, StoreChunk, decode_replies, encode_command, encode_operation,
};
use eunoe_core::record::Collection;
use eunoe_types::{
    AttachmentId, ConversationId, Day, KeyKind, KeyRef, KeyRefs, Kid, MessageId, RetentionClass, Seq, TimeMs,
};
use proptest::prelude::*;
use proptest::sample::select;

use crate::support::{CommandOutput, records};

pub(crate) fn conversation_id() -> impl Strategy<Value = ConversationId> {
    (1u8..=3).prop_map(|byte| ConversationId([byte; 16]))
}

/// Many start with the same bytes, which is all that a head keeps of them.
fn message_id() -> impl Strategy<Value = MessageId> {
    (1u8..=12).prop_map(|byte| {
        let mut id = [byte; 16];
        id[..2].fill(byte % 4);
        MessageId(id)
    })
}

pub(crate) fn kid() -> impl Strategy<Value = Kid> {
    (0x41u8..=0x44).prop_map(|byte| Kid([byte; 16]))
}

fn time() -> impl Strategy<Value = TimeMs> {
    prop_oneof![9 => 0u64..5_000, 1 => Just(u64::MAX)].prop_map(TimeMs)
}

fn sealed() -> impl Strategy<Value = &'static [u8]> {
    select(vec![&b""[..], b"\x00", b"sealed", &[0xff; 200]])
}

fn participant() -> impl Strategy<Value = NewParticipant<'static>> {
    let kind = select(vec![
        ParticipantKind::Visitor,
        ParticipantKind::Agent,
        ParticipantKind::Bot,
    ]);
    (kid(), kind, sealed()).prop_map(|(kid, kind, sealed)| NewParticipant { kid, kind, sealed })
}

fn author() -> impl Strategy<Value = ParticipantRef<'static>> {
    prop_oneof![
        (0u32..4).prop_map(ParticipantRef::Number),
        participant().prop_map(ParticipantRef::New)
    ]
}

/// The bucket key of a day.
pub(crate) fn bucket(day: u32) -> Kid {
    Kid([0x60 + day as u8; 16])
}

/// The keys under which content with these owners is encrypted.
pub(crate) fn refs(conversation: ConversationId, day: u32, mut owners: Vec<Kid>) -> KeyRefs {
    owners.sort_unstable();
    owners.dedup();
    let key = |kind, kid| KeyRef {
        kind,
        kid,
        generation: 1,
    };
    let mut keys: Vec<KeyRef> = owners.into_iter().map(|kid| key(KeyKind::Subject, kid)).collect();
    keys.push(key(KeyKind::Conv, conversation.kid()));
    keys.push(key(KeyKind::Bucket, bucket(day)));
    keys.push(key(KeyKind::Tenant, Kid([0x70; 16])));
    KeyRefs::new(keys).expect("the list has one key of each kind and few owners")
}

/// The days on which content is written.
pub(crate) const DAYS: std::ops::Range<u32> = 1..6;

fn section() -> impl Strategy<Value = Section<'static>> {
    // `within` fills in the conversation once it is known.
    let inline = (DAYS, prop::collection::vec(kid(), 0..=3));
    let keys = prop_oneof![
        (0u32..4).prop_map(KeySetRef::Number),
        inline.prop_map(|(day, owners)| KeySetRef::Inline {
            day: Day(day),
            refs: refs(ConversationId([0; 16]), day, owners),
        }),
    ];
    (keys, sealed()).prop_map(|(keys, envelope)| Section { keys, envelope })
}

/// Rebinds the section's inline keys to `conversation`.
fn within(conversation: ConversationId, mut section: Section<'static>) -> Section<'static> {
    if let KeySetRef::Inline { day, refs: keys } = &mut section.keys {
        let owners = keys.owners().map(|key| key.kid).collect();
        *keys = refs(conversation, day.0, owners);
    }
    section
}

fn all_within(conversation: ConversationId, sections: Vec<Section<'static>>) -> Vec<Section<'static>> {
    let sections = sections.into_iter();
    sections.map(|section| within(conversation, section)).collect()
}

fn create() -> impl Strategy<Value = CreateConversation<'static>> {
    let profile = select(vec![Profile::Support, Profile::Peer]);
    let purposes = prop::collection::vec(select(vec!["support", "quality"]), 0..=2);
    let participants = prop::collection::vec(participant(), 0..=3);
    (
        conversation_id(),
        profile,
        kid(),
        kid(),
        time(),
        purposes,
        sealed(),
        participants,
        0u8..2,
    )
        .prop_map(
            |(id, profile, principal, tenant, time, purposes, sealed, participants, class)| {
                CreateConversation {
                    id,
                    profile,
                    principal,
                    tenant,
                    time,
                    retention: RetentionClass(class),
                    purposes,
                    sealed,
                    participants,
                }
            },
        )
}

fn creation() -> impl Strategy<Value = Operation<'static>> {
    prop_oneof![
        create().prop_map(Operation::Create),
        create().prop_map(Operation::CreateWithShortIds),
    ]
}

fn append() -> impl Strategy<Value = Append<'static>> {
    let sections = prop::collection::vec(section(), 0..=3);
    (
        conversation_id(),
        message_id(),
        time(),
        author(),
        0u8..3,
        (sections, attachment_refs()),
        prop::option::of(message_id()),
    )
        .prop_map(
            |(conversation, id, time, author, purpose, (sections, attachments), after)| Append {
                conversation,
                id,
                time,
                author,
                purpose,
                sections: all_within(conversation, sections),
                attachments,
                after: after.map(Into::into),
            },
        )
}

fn attachment_id() -> impl Strategy<Value = AttachmentId> {
    (0x61u8..=0x63).prop_map(|byte| AttachmentId([byte; 16]))
}

/// Attachment references. Usually empty, because a message that references a missing attachment is rejected.
fn attachment_refs() -> impl Strategy<Value = Vec<AttachmentLink>> {
    let one = (attachment_id(), 1u32..3).prop_map(|(id, chunks)| vec![AttachmentLink { id, chunks }]);
    prop_oneof![4 => Just(Vec::new()), 1 => one]
}

fn store_chunk() -> impl Strategy<Value = StoreChunk<'static>> {
    (
        conversation_id(),
        attachment_id(),
        0u32..3,
        any::<bool>(),
        time(),
        section(),
    )
        .prop_map(
            |(conversation, attachment, number, last, time, section)| StoreChunk {
                conversation,
                attachment,
                number,
                last,
                time,
                section: within(conversation, section),
            },
        )
}

fn drop_upload() -> impl Strategy<Value = DropUpload> {
    (conversation_id(), attachment_id(), time()).prop_map(|(conversation, attachment, before)| DropUpload {
        conversation,
        attachment,
        before,
    })
}

fn edit() -> impl Strategy<Value = Edit<'static>> {
    let sections = prop::collection::vec(section(), 0..=3);
    (
        conversation_id(),
        message_id(),
        message_id(),
        time(),
        1u32..4,
        sections,
        attachment_refs(),
    )
        .prop_map(
            |(conversation, message, id, time, number, sections, attachments)| Edit {
                conversation,
                message,
                id,
                time,
                number,
                sections: all_within(conversation, sections),
                attachments,
            },
        )
}

fn redact() -> impl Strategy<Value = Redact> {
    let reason = select(vec![RedactionReason::Withdrawn, RedactionReason::Other]);
    (conversation_id(), 0u64..5, time(), reason).prop_map(|(conversation, seq, time, reason)| Redact {
        conversation,
        seq: Seq(seq),
        time,
        reason,
    })
}

pub(crate) fn operation() -> impl Strategy<Value = Operation<'static>> {
    prop_oneof![
        2 => creation(),
        10 => append().prop_map(Operation::Append),
        5 => edit().prop_map(Operation::Edit),
        1 => edit().prop_map(Operation::Rectify),
        2 => records::write(Collection::Attribute, kid()).prop_map(|write| Operation::WriteRecords(vec![write])),
        1 => redact().prop_map(Operation::Redact),
        8 => store_chunk().prop_map(Operation::StoreChunk),
        1 => drop_upload().prop_map(Operation::DropUpload),
        1 => (conversation_id(), time()).prop_map(|(conversation, time)| Operation::Close { conversation, time }),
    ]
}

/// A history that starts by creating conversations, so that most appends target an existing one.
pub(crate) fn history() -> impl Strategy<Value = Vec<Operation<'static>>> {
    (
        prop::collection::vec(creation(), 0..4),
        prop::collection::vec(operation(), 0..60),
    )
        .prop_map(|(creates, rest)| creates.into_iter().chain(rest).collect())
}

fn desk_action() -> impl Strategy<Value = DeskAction<'static>> {
    let assign = (prop::option::of(participant()), any::<bool>());
    prop_oneof![
        time().prop_map(DeskAction::Reopen),
        participant().prop_map(DeskAction::Add),
        kid().prop_map(DeskAction::Remove),
        Just(DeskAction::Rename(b"renamed")),
        assign.prop_map(|(agent, remove_previous)| DeskAction::Assign {
            agent,
            remove_previous
        }),
        records::write(Collection::Details, kid()).prop_map(|write| DeskAction::Write(vec![write])),
    ]
}

fn batch() -> impl Strategy<Value = eunoe_core::data::Batch<'static>> {
    let parts = (
        conversation_id(),
        prop::option::weighted(0.3, 0u64..3),
        prop::collection::vec(append(), 1..4),
    );
    parts.prop_map(|(conversation, head, messages)| eunoe_core::data::Batch {
        conversation,
        expected_head: head.map(Seq),
        messages: Vec::from_iter(messages.into_iter().map(|it| {
            let sections = all_within(conversation, it.sections);
            (
                Append {
                    conversation,
                    sections,
                    ..it
                },
                AppendOptions::default(),
            )
        })),
    })
}

/// A history that also has the operations of a desk, and purges. It is separate from [`history`], because a
/// late retry of such an operation takes effect again.
pub(crate) fn desk_history() -> impl Strategy<Value = Vec<Operation<'static>>> {
    let kind = select(vec![ChildKind::Reply, ChildKind::Annotation]);
    let parent = prop::option::of((message_id(), kind).prop_map(|(id, kind)| Parent { id, kind }));
    let options =
        (any::<(bool, bool)>(), parent).prop_map(|((is_private, is_backdated), parent)| AppendOptions {
            parent,
            is_private,
            is_backdated,
        });
    let purge = (1usize..3).prop_map(|count| Purge {
        first: 1,
        keys: [Kid([2; 16]), Kid([0x44; 16])][..count].to_vec(),
    });
    let one = prop_oneof![
        16 => operation(),
        24 => (append(), options).prop_map(|(message, it)| Operation::AppendWith(message, it)),
        12 => (conversation_id(), desk_action()).prop_map(|(id, action)| Operation::Desk(id, action)),
        2 => conversation_id().prop_map(Operation::RaiseVersion),
        4 => (0u64..2, conversation_id(), desk_action())
            .prop_map(|(version, id, action)| Operation::AtVersion(version, Box::new(Operation::Desk(id, action)))),
        6 => batch().prop_map(Operation::Batch),
        1 => purge.prop_map(Operation::Purge),
    ];
    (
        prop::collection::vec(creation(), 1..4),
        prop::collection::vec(one, 0..50),
    )
        .prop_map(|(creates, rest)| creates.into_iter().chain(rest).collect())
}

/// Encodes all `operations` as one command.
pub(crate) fn command(operations: &[Operation<'_>]) -> Vec<u8> {
    let encoded: Vec<Vec<u8>> = operations.iter().map(encode_operation).collect();
    encode_command(encoded.iter().map(Vec::as_slice))
}

/// Encodes each operation as a separate command.
pub(crate) fn commands(operations: &[Operation<'_>]) -> Vec<Vec<u8>> {
    operations
        .iter()
        .map(|operation| command(std::slice::from_ref(operation)))
        .collect()
}

/// All replies of a run, one for each operation.
pub(crate) fn replies(answers: &[CommandOutput]) -> Vec<Reply> {
    answers
        .iter()
        .flat_map(|answer| decode_replies(&answer.reply).expect("a reply decodes"))
        .collect()
}
