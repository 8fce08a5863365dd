//! Golden encodings of a data group's operations and commands.

use eunoe_core::data::{
    Append, AttachmentLink, CreateConversation, DropUpload, Edit, KeySetRef, NewParticipant, Operation,
    ParticipantKind, ParticipantRef, Profile, Purge, Redact, RedactionReason, Section, StoreChunk,
    encode_command, encode_operation,
};
use eunoe_types::{
    AttachmentId, ConversationId, Day, KeyKind, KeyRef, KeyRefs, Kid, MessageId, RetentionClass, Seq, TimeMs,
};

use crate::support::table::assert_golden;

const GOLDEN: &[(&str, &str)] = &[
    (
        "create a SUPPORT conversation",
        "011111111111111111111111111111111101212121212121212121212121212121213131313131313131313131313131313180d095ffbc31030207737570706f7274087175616c6974c3a9057469746c650221212121212121212121212121212121010176222222222222222222222222222222220200",
    ),
    (
        "create a PEER conversation",
        "01121212121212121212121212121212120212121212121212121212121212121212313131313131313131313131313131310000000000",
    ),
    (
        "append with an inline key set",
        "021111111111111111111111111111111141414141414141414141414141414141acd295ffbc310001010101db9901050121212121212121212121212121212121010123232323232323232323232323232323010211111111111111111111111111111111010320202020202020202020202020202020010431313131313131313131313131313131010566697273740000",
    ),
    (
        "append by somebody new, after a predecessor",
        "0211111111111111111111111111111111424242424242424242424242424242428080babbc82e01242424242424242424242424242424240303626f74000200008201eeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeee01000302111111111111111111111111111111110103202020202020202020202020202020200104313131313131313131313131313131310100000141414141414141414141414141414141",
    ),
    ("close", "031212121212121212121212121212121281d095ffbc31"),
    (
        "edit",
        "1411111111111111111111111111111111414141414141414141414141414141416161616161616161616161616161616184d795ffbc3101010000067365636f6e6400",
    ),
    (
        "append what is to be redacted",
        "021111111111111111111111111111111143434343434343434343434343434343b6d795ffbc31000000010000067365637265740000",
    ),
    ("redact", "151111111111111111111111111111111103e8d795ffbc3102"),
    (
        "store a chunk",
        "1611111111111111111111111111111111818181818181818181818181818181810000d0df95ffbc310000056368756e6b",
    ),
    (
        "store the last chunk",
        "1611111111111111111111111111111111818181818181818181818181818181810101d0df95ffbc310000056368756e6b",
    ),
    (
        "append with an attachment",
        "021111111111111111111111111111111144444444444444444444444444444444b8e795ffbc310000000001818181818181818181818181818181810200",
    ),
    (
        "begin another upload",
        "1611111111111111111111111111111111828282828282828282828282828282820000d0df95ffbc310000056368756e6b",
    ),
    (
        "forget an upload",
        "171111111111111111111111111111111182828282828282828282828282828282cfdf95ffbc31",
    ),
    ("purge", "0a010199999999999999999999999999999999"),
    ("a command of none", "0100"),
    (
        "a command of two",
        "010201121212121212121212121212121212120212121212121212121212121212121212313131313131313131313131313131310000000000031212121212121212121212121212121281d095ffbc31",
    ),
];

pub(super) const CONVERSATION: ConversationId = ConversationId([0x11; 16]);
const PEER: ConversationId = ConversationId([0x12; 16]);
pub(super) const VISITOR: Kid = Kid([0x21; 16]);
const AGENT: Kid = Kid([0x22; 16]);
const TENANT: Kid = Kid([0x31; 16]);

fn participant(kid: Kid, kind: ParticipantKind, sealed: &'static [u8]) -> NewParticipant<'static> {
    NewParticipant { kid, kind, sealed }
}

/// The bucket key, under which content of the conversation is also encrypted.
pub(super) const BUCKET: Kid = Kid([0x20; 16]);

pub(super) fn refs(owners: &[Kid]) -> KeyRefs {
    let key = |kind, kid| KeyRef {
        kind,
        kid,
        generation: 1,
    };
    let owners = owners.iter().map(|kid| key(KeyKind::Subject, *kid));
    let others = [
        key(KeyKind::Conv, CONVERSATION.kid()),
        key(KeyKind::Bucket, BUCKET),
        key(KeyKind::Tenant, TENANT),
    ];
    KeyRefs::new(owners.chain(others).collect::<Vec<_>>()).expect("the key list is valid")
}

fn create() -> Operation<'static> {
    Operation::Create(CreateConversation {
        id: CONVERSATION,
        profile: Profile::Support,
        principal: VISITOR,
        tenant: TENANT,
        time: TimeMs(1_700_000_000_000),
        retention: RetentionClass(3),
        purposes: vec!["support", "qualité"],
        sealed: b"title",
        participants: vec![
            participant(VISITOR, ParticipantKind::Visitor, b"v"),
            participant(AGENT, ParticipantKind::Agent, b""),
        ],
    })
}

fn create_peer() -> Operation<'static> {
    Operation::Create(CreateConversation {
        id: PEER,
        profile: Profile::Peer,
        principal: PEER.kid(),
        tenant: TENANT,
        time: TimeMs(0),
        retention: RetentionClass::default(),
        purposes: Vec::new(),
        sealed: b"",
        participants: Vec::new(),
    })
}

fn append_by_number() -> Operation<'static> {
    let inline = KeySetRef::Inline {
        day: Day(19_675),
        refs: refs(&[VISITOR, Kid([0x23; 16])]),
    };
    Operation::Append(Append {
        conversation: CONVERSATION,
        id: MessageId([0x41; 16]),
        time: TimeMs(1_700_000_000_300),
        author: ParticipantRef::Number(1),
        purpose: 1,
        sections: vec![Section {
            keys: inline,
            envelope: b"first",
        }],
        attachments: Vec::new(),
        after: None,
    })
}

fn append_by_newcomer() -> Operation<'static> {
    let other = KeySetRef::Inline {
        day: Day(0),
        refs: refs(&[]),
    };
    Operation::Append(Append {
        conversation: CONVERSATION,
        id: MessageId([0x42; 16]),
        // Earlier than the preceding message: apply makes the time monotonic.
        time: TimeMs(1_600_000_000_000),
        author: ParticipantRef::New(participant(Kid([0x24; 16]), ParticipantKind::Bot, b"bot")),
        purpose: 0,
        sections: vec![
            Section {
                keys: KeySetRef::Number(0),
                envelope: &[0xee; 130],
            },
            Section {
                keys: other,
                envelope: b"",
            },
        ],
        attachments: Vec::new(),
        after: Some(MessageId([0x41; 16]).into()),
    })
}

fn edit() -> Operation<'static> {
    Operation::Edit(Edit {
        conversation: CONVERSATION,
        message: MessageId([0x41; 16]),
        id: MessageId([0x61; 16]),
        time: TimeMs(1_700_000_000_900),
        number: 1,
        sections: vec![Section {
            keys: KeySetRef::Number(0),
            envelope: b"second",
        }],
        attachments: Vec::new(),
    })
}

fn append_secret() -> Operation<'static> {
    Operation::Append(Append {
        conversation: CONVERSATION,
        id: MessageId([0x43; 16]),
        time: TimeMs(1_700_000_000_950),
        author: ParticipantRef::Number(0),
        purpose: 0,
        sections: vec![Section {
            keys: KeySetRef::Number(0),
            envelope: b"secret",
        }],
        attachments: Vec::new(),
        after: None,
    })
}

fn store_chunk(attachment: u8, number: u32, last: bool) -> Operation<'static> {
    Operation::StoreChunk(StoreChunk {
        conversation: CONVERSATION,
        attachment: AttachmentId([attachment; 16]),
        number,
        last,
        time: TimeMs(1_700_000_002_000),
        section: Section {
            keys: KeySetRef::Number(0),
            envelope: b"chunk",
        },
    })
}

fn append_attachment() -> Operation<'static> {
    Operation::Append(Append {
        conversation: CONVERSATION,
        id: MessageId([0x44; 16]),
        time: TimeMs(1_700_000_003_000),
        author: ParticipantRef::Number(0),
        purpose: 0,
        sections: Vec::new(),
        attachments: vec![AttachmentLink {
            id: AttachmentId([0x81; 16]),
            chunks: 2,
        }],
        after: None,
    })
}

fn drop_upload() -> Operation<'static> {
    Operation::DropUpload(DropUpload {
        conversation: CONVERSATION,
        attachment: AttachmentId([0x82; 16]),
        // A chunk arrived after this time, so the upload is kept.
        before: TimeMs(1_700_000_001_999),
    })
}

fn redact() -> Operation<'static> {
    Operation::Redact(Redact {
        conversation: CONVERSATION,
        seq: Seq(3),
        time: TimeMs(1_700_000_001_000),
        reason: RedactionReason::Sensitive,
    })
}

fn close() -> Operation<'static> {
    Operation::Close {
        conversation: PEER,
        time: TimeMs(1_700_000_000_001),
    }
}

/// A named operation of every kind.
pub(crate) fn operations() -> Vec<(&'static str, Operation<'static>)> {
    vec![
        ("create a SUPPORT conversation", create()),
        ("create a PEER conversation", create_peer()),
        ("append with an inline key set", append_by_number()),
        (
            "append by somebody new, after a predecessor",
            append_by_newcomer(),
        ),
        ("close", close()),
        ("edit", edit()),
        ("append what is to be redacted", append_secret()),
        ("redact", redact()),
        ("store a chunk", store_chunk(0x81, 0, false)),
        ("store the last chunk", store_chunk(0x81, 1, true)),
        ("append with an attachment", append_attachment()),
        ("begin another upload", store_chunk(0x82, 0, false)),
        ("forget an upload", drop_upload()),
        // Nothing in this history is encrypted under the purged key.
        (
            "purge",
            Operation::Purge(Purge {
                first: 1,
                keys: vec![Kid([0x99; 16])],
            }),
        ),
    ]
}

#[test]
fn operations_and_commands_match_golden_bytes() {
    let encoded: Vec<(String, Vec<u8>)> = operations()
        .iter()
        .map(|(name, operation)| ((*name).to_owned(), encode_operation(operation)))
        .collect();
    let two = [&encoded[1].1[..], &encoded[4].1];
    let commands = [
        ("a command of none".to_owned(), encode_command(std::iter::empty())),
        ("a command of two".to_owned(), encode_command(two.into_iter())),
    ];
    assert_golden(GOLDEN, &[&encoded[..], &commands].concat());
}
