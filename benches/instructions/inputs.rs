//! Inputs for the measured steps. Building them is not counted.

use std::collections::BTreeMap;

use eunoe_core::data::{
    Append, CreateConversation, DataMachine, KeySetRef, NewParticipant, Operation, ParticipantKind,
    ParticipantRef, Profile, Section, encode_command, encode_operation,
};
use eunoe_core::{Machine as _, Row, ScanRange, StateView, Txn};
use eunoe_crypto::{
    ContentKey, Entropy, EntropyError, KeyArena, KeyKind, KeyRef, KeyRefs, Locking, MessageAad, SecretKey,
    seal,
};
use eunoe_types::{ConversationId, Day, Fault, Kid, LogPosition, MessageId, Realm, RetentionClass, TimeMs};

/// The size of a message's content.
const CONTENT_BYTES: usize = 512;
/// Number of messages per command.
const MESSAGES: u8 = 64;
const CONVERSATION: ConversationId = ConversationId([1; 16]);
const DAY: Day = Day(20_000);
const TIME: TimeMs = TimeMs(20_000 * 86_400_000);

/// An encoded command.
pub(crate) type Command = Vec<u8>;

/// The same "random" bytes in every run.
pub(crate) struct FixedEntropy;

impl Entropy for FixedEntropy {
    fn fill(&mut self, out: &mut [u8]) -> Result<(), EntropyError> {
        out.fill(7);
        Ok(())
    }
}

/// The rows of a group.
#[derive(Default)]
pub(crate) struct Rows(BTreeMap<Vec<u8>, Vec<u8>>);

impl StateView for Rows {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        Ok(self.0.get(key).cloned())
    }

    fn scan(&self, _: &ScanRange<'_>) -> Result<Vec<Row>, Fault> {
        Err(Fault::broken("an append reads only single rows"))
    }
}

/// Content with the key and the AAD to encrypt it with.
pub(crate) struct Message {
    pub(crate) key: ContentKey,
    pub(crate) aad: MessageAad,
    pub(crate) content: Vec<u8>,
}

fn refs() -> Vec<KeyRef> {
    let kinds = [KeyKind::Subject, KeyKind::Conv, KeyKind::Bucket, KeyKind::Tenant];
    let of = |(number, kind)| KeyRef {
        kind,
        kid: Kid([number; 16]),
        generation: 1,
    };
    (1..).zip(kinds).map(of).collect()
}

pub(crate) fn message() -> Message {
    let arena = KeyArena::new(Locking::BestEffort, 64).expect("memory");
    let secret = SecretKey::from_bytes(&[9; 32]);
    let keys: Vec<_> = refs().into_iter().map(|key| (key, &secret)).collect();
    Message {
        key: ContentKey::derive(&arena, &keys).expect("keys of four kinds"),
        aad: MessageAad {
            realm: Realm([2; 16]),
            conversation: CONVERSATION,
            message: MessageId([3; 16]),
            envelope: 0,
            day: DAY,
        },
        content: vec![b'x'; CONTENT_BYTES],
    }
}

pub(crate) fn sealed() -> (Message, Vec<u8>) {
    let message = message();
    let envelope = seal(&message.key, &message.aad, &message.content, &mut FixedEntropy);
    (message, envelope.expect("a key and randomness"))
}

/// The conversation's first message, written by its principal, which lists its keys inline.
pub(crate) fn first() -> Operation<'static> {
    append(
        0,
        KeySetRef::Inline {
            day: DAY,
            refs: KeyRefs::new(refs()).expect("keys of four kinds"),
        },
    )
}

fn append(number: u8, keys: KeySetRef) -> Operation<'static> {
    static ENVELOPE: [u8; CONTENT_BYTES] = [0xee; CONTENT_BYTES];
    Operation::Append(Append {
        conversation: CONVERSATION,
        id: MessageId([number; 16]),
        time: TIME,
        author: ParticipantRef::Number(0),
        purpose: 0,
        sections: vec![Section {
            keys,
            envelope: &ENVELOPE,
        }],
        attachments: Vec::new(),
        after: None,
    })
}

/// The operation that creates a conversation, which decides where its message ids are kept.
pub(crate) type Creation = fn(CreateConversation<'static>) -> Operation<'static>;

/// A command with many messages, and the rows of their conversation.
pub(crate) fn command(creation: Creation) -> (Rows, Command) {
    let principal = refs()[0].kid;
    let create = creation(CreateConversation {
        id: CONVERSATION,
        profile: Profile::Support,
        principal,
        tenant: refs()[3].kid,
        time: TIME,
        retention: RetentionClass::default(),
        purposes: vec!["support"],
        sealed: b"title",
        participants: vec![NewParticipant {
            kid: principal,
            kind: ParticipantKind::Visitor,
            sealed: b"visitor",
        }],
    });
    let mut rows = Rows::default();
    let mut txn = Txn::new(&rows);
    let initial = [create, first()].map(|operation| encode_operation(&operation));
    let at = LogPosition { term: 1, index: 1 };
    let applied = DataMachine.apply(&mut txn, at, &encode_command(initial.iter().map(Vec::as_slice)));
    assert!(applied.is_ok(), "a valid command applies");
    let changes = txn.into_changes();
    rows.0
        .extend(changes.into_iter().filter_map(|(key, value)| Some((key, value?))));
    // All later messages refer to their keys by number, as a node does after its first reply.
    let operations = (1..=MESSAGES).map(|number| encode_operation(&append(number, KeySetRef::Number(0))));
    let operations: Vec<_> = operations.collect();
    (rows, encode_command(operations.iter().map(Vec::as_slice)))
}
