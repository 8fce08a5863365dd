//! The AAD of records, and the longest AAD of each kind.

use eunoe_crypto::{
    ChunkAad, ContentKey, Context, ConversationRowAad, EditAad, KeyArena, KeyKind, KeyRef, KeyRefs, Locking,
    MessageAad, OsEntropy, RecordAad, SecretKey, open, seal,
};
use eunoe_types::{AttachmentId, ConversationId, Day, Kid, MessageId, Realm};

const RECORD: RecordAad<'static> = RecordAad {
    realm: Realm([1; 16]),
    name: b"name",
    version: 7,
};

/// A key whose references have the longest encoding.
fn longest_key() -> ContentKey {
    let others = [KeyKind::Conv, KeyKind::Bucket, KeyKind::Tenant];
    let kinds = [KeyKind::Subject; KeyRefs::OWNERS_MAX].into_iter().chain(others);
    let secret = SecretKey::from_bytes(&[5; 32]);
    let pair = |(kind, byte)| {
        (
            KeyRef {
                kind,
                kid: Kid([byte; 16]),
                generation: u32::MAX,
            },
            &secret,
        )
    };
    let pairs: Vec<_> = kinds.zip(0u8..).map(pair).collect();
    assert_eq!(pairs.len(), KeyRefs::MAX);
    let arena = KeyArena::new(Locking::BestEffort, 64).expect("memory");
    ContentKey::derive(&arena, &pairs).expect("a valid list")
}

fn assert_round_trip(context: &impl Context) {
    let key = longest_key();
    let envelope = seal(&key, context, b"content", &mut OsEntropy).expect("encrypts");
    assert_eq!(
        open(&key, context, &envelope).expect("decrypts").expose(),
        b"content"
    );
}

#[test]
fn longest_aad_of_each_kind_fits() {
    let realm = RECORD.realm;
    let conversation = ConversationId([2; 16]);
    let day = Day(1);
    let message = MessageAad {
        realm,
        conversation,
        message: MessageId([3; 16]),
        envelope: 0,
        day,
    };
    assert_round_trip(&message);
    assert_round_trip(&EditAad { message, number: 1 });
    assert_round_trip(&ChunkAad {
        realm,
        conversation,
        attachment: AttachmentId([4; 16]),
        number: 0,
        last: true,
        day,
    });
    assert_round_trip(&ConversationRowAad {
        realm,
        conversation,
        row: 1,
        item: 0,
        version: 0,
    });
    assert_round_trip(&RecordAad {
        name: &[9; 512],
        ..RECORD
    });
}

#[test]
fn record_opens_only_with_its_realm_name_and_version() {
    let key = longest_key();
    let envelope = seal(&key, &RECORD, b"content", &mut OsEntropy).expect("encrypts");
    assert!(open(&key, &RECORD, &envelope).is_ok());
    for other in [
        RecordAad {
            realm: Realm([2; 16]),
            ..RECORD
        },
        RecordAad {
            name: b"other",
            ..RECORD
        },
        RecordAad { version: 8, ..RECORD },
    ] {
        assert!(open(&key, &other, &envelope).is_err(), "{other:?}");
    }
}
