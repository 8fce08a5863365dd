//! Tests how much the offline check reads.

use std::fs;

use eunoe_core::data::{
    Append, CreateConversation, KeySetRef, NewParticipant, Operation, ParticipantKind, ParticipantRef,
    Profile, Section,
};
use eunoe_types::{
    ConversationId, Day, GroupId, KeyKind, KeyRef, KeyRefs, Kid, MessageId, RetentionClass, TimeMs,
};

use super::tests::changes_of;
use super::{RocksOptions, RocksState, RocksStates};
use crate::fsck::{self, Condition};
use crate::{StateEngine as _, StateFactory as _, disk};

const CONVERSATION: ConversationId = ConversationId([1; 16]);
const PERSON: Kid = Kid([2; 16]);
const MESSAGES_PER_COMMAND: u32 = 100;
/// Each table gets about 4 MB.
const COMMANDS_PER_TABLE: u32 = 40;
/// One table fewer than start a compaction on a node with scheduled backups.
const TABLES: u32 = 15;

fn apply(engine: &RocksState, operations: impl Iterator<Item = Operation<'static>>) {
    engine.commit(changes_of(engine, operations), b"1").unwrap();
}

fn create() -> Operation<'static> {
    Operation::Create(CreateConversation {
        id: CONVERSATION,
        profile: Profile::Peer,
        principal: PERSON,
        tenant: Kid([3; 16]),
        time: TimeMs(4),
        retention: RetentionClass::default(),
        purposes: vec!["support"],
        sealed: b"title",
        participants: vec![NewParticipant {
            kid: PERSON,
            kind: ParticipantKind::Visitor,
            sealed: b"visitor",
        }],
    })
}

/// Message ids are MACs, so their order is unrelated to that of the messages.
fn append(number: u32) -> Operation<'static> {
    let key = KeyRef {
        kind: KeyKind::Subject,
        kid: PERSON,
        generation: 1,
    };
    let hash = blake3::hash(&number.to_be_bytes());
    Operation::Append(Append {
        conversation: CONVERSATION,
        id: MessageId(*hash.as_bytes().first_chunk().unwrap()),
        time: TimeMs(5),
        author: ParticipantRef::Number(0),
        purpose: 0,
        sections: vec![Section {
            keys: KeySetRef::Inline {
                day: Day(0),
                refs: KeyRefs::new([key]).unwrap(),
            },
            envelope: &[0xee; 1_000],
        }],
        attachments: Vec::new(),
        after: None,
    })
}

/// The bytes that this thread has read from files, whether or not the kernel had them cached.
fn bytes_read() -> u64 {
    let counters = fs::read_to_string("/proc/thread-self/io").unwrap();
    let line = counters.lines().find_map(|line| line.strip_prefix("rchar: "));
    line.unwrap().parse().unwrap()
}

#[test]
fn a_long_conversation_in_many_tables_is_read_about_twice() {
    let dir = tempfile::tempdir().unwrap();
    let options = RocksOptions {
        flushes_early: true,
        ..RocksOptions::default()
    };
    let states = RocksStates::new(dir.path(), &options).unwrap();
    let engine = states.open(GroupId(1)).unwrap();
    apply(&engine, [create()].into_iter());
    for command in 1..=TABLES * COMMANDS_PER_TABLE {
        let first = command * MESSAGES_PER_COMMAND;
        apply(&engine, (first..first + MESSAGES_PER_COMMAND).map(append));
        if command % COMMANDS_PER_TABLE == 0 {
            engine.flush().unwrap();
        }
    }
    drop((engine, states));
    let stored = disk::bytes_below(dir.path());
    assert!(stored > 60_000_000, "{stored} bytes are stored");

    let before = bytes_read();
    let found = fsck::check_states(dir.path()).unwrap();
    let read = bytes_read() - before;
    assert!(
        found.iter().all(|it| it.condition == Condition::Sound),
        "{found:?}"
    );
    // Once for the checksums, and once for the invariants.
    assert!(read < stored * 5 / 2, "read {read} of {stored} bytes");
}
