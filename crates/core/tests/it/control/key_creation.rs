//! Keys that one command creates together.

use eunoe_core::control::{self, Command, KeyOutcome, NewKey, NewRow, Reply};
use eunoe_types::{KeyKind, Kid, TimeMs};

use super::group::{Group, TENANT};

#[test]
fn a_person_gets_no_key_if_the_name_of_their_conversation_is_taken() {
    let mut group = Group::with_subjects(0);
    let create = |group: &mut Group, byte: u8| {
        let person = Kid([byte; 16]);
        let conversation = NewKey {
            kind: KeyKind::Conv.tag(),
            rows: vec![NewRow {
                tree: 2,
                page: 7,
                generation: 0,
                tag: [9; 16],
                sealed: b"row",
            }],
            ..group.new_key(Kid([byte + 1; 16]), Some(person))
        };
        let keys = vec![group.new_key(person, Some(TENANT)), conversation];
        let reply = group.propose(&Command::CreateKeys {
            time: TimeMs(2),
            keys,
        });
        (reply, control::key_state(&group.rows, &person).unwrap().is_some())
    };
    let created = KeyOutcome::Created;
    let exists = KeyOutcome::Exists;
    assert_eq!(
        create(&mut group, 0x70),
        (Reply::Keys(vec![created, created]), true)
    );
    // The log of an earlier cluster version is applied as it was.
    assert_eq!(
        create(&mut group, 0x72),
        (Reply::Keys(vec![created, exists]), true)
    );
    group.propose(&Command::RaiseVersion(16));
    assert_eq!(
        create(&mut group, 0x74),
        (Reply::Keys(vec![exists, KeyOutcome::ParentErased]), false)
    );
}
