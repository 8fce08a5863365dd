//! An envelope opens only with its own AAD and keys, and is rejected otherwise.

use std::collections::HashMap;

use crate::common::*;
use eunoe_crypto::{
    ChunkAad, ContentKey, ConversationRowAad, DraftAad, ENVELOPE_OVERHEAD, EditAad, KeyKind, MessageAad,
    OpenError, Opener, SealError, open, seal, seal_into,
};
use eunoe_types::{AttachmentId, ConversationId, Day, MessageId, Realm};
use proptest::prelude::*;

fn sealed(content: &[u8]) -> Vec<u8> {
    seal(&content_key(), &message_aad(), content, &mut Seeded::new(1)).expect("seals")
}

fn row() -> ConversationRowAad {
    ConversationRowAad {
        realm: REALM,
        conversation: ConversationId([3; 16]),
        row: 1,
        item: 4,
        version: 9,
    }
}

#[test]
fn overhead_matches_the_constant() {
    // 300 + 1 bytes are padded to 304.
    assert_eq!(sealed(&[7; 300]).len(), ENVELOPE_OVERHEAD + 304);
}

#[test]
fn an_opener_reuses_its_buffer_and_returns_nothing_of_an_earlier_content() {
    let mut opener = Opener::default();
    let mut buffer_of = |content: &[u8]| {
        let opened = opener.open(&content_key(), &message_aad(), &sealed(content));
        let opened = opened.expect("opens");
        assert_eq!(opened, content);
        opened.as_ptr()
    };
    buffer_of(b"first");
    let grown = buffer_of(&[0x80; 300]);
    assert_eq!([buffer_of(b"yes"), buffer_of(&[7; 300])], [grown; 2]);
}

#[test]
fn sealing_appends_and_a_failure_leaves_nothing_behind() {
    let mut out = b"before".to_vec();
    assert_eq!(
        seal_into(&content_key(), &message_aad(), b"text", &mut Empty, &mut out),
        Err(SealError::Entropy(eunoe_crypto::EntropyError))
    );
    assert_eq!(out, b"before");
    seal_into(
        &content_key(),
        &message_aad(),
        b"text",
        &mut Seeded::new(1),
        &mut out,
    )
    .expect("seals");
    assert_eq!(
        open(&content_key(), &message_aad(), &out[6..])
            .expect("opens")
            .expose(),
        b"text"
    );
}

/// E16: even with a source of randomness that repeats itself, different contents or different AADs never
/// share key and nonce.
#[test]
fn frozen_rng_repeats_a_nonce_only_for_the_same_content_and_aad() {
    let key = content_key();
    let mut seen = HashMap::new();
    for content in 0..200u32 {
        for message in 0..50u8 {
            let at = MessageAad {
                message: MessageId([message; 16]),
                ..message_aad()
            };
            let envelope = seal(&key, &at, &content.to_le_bytes(), &mut Frozen).expect("seals");
            assert_eq!(seen.insert(envelope[2..26].to_vec(), (content, message)), None);
        }
    }
    let one = sealed_frozen(b"same");
    let two = sealed_frozen(b"same");
    assert_eq!(one, two);
    assert_ne!(sealed_frozen(b"same")[2..26], sealed_frozen(b"samf")[2..26]);
}

fn sealed_frozen(content: &[u8]) -> Vec<u8> {
    seal(&content_key(), &message_aad(), content, &mut Frozen).expect("seals")
}

#[test]
fn e17_a_moved_envelope_is_refused() {
    let envelope = sealed(b"text");
    let moved = [
        MessageAad {
            realm: Realm([1; 16]),
            ..message_aad()
        },
        MessageAad {
            conversation: ConversationId([4; 16]),
            ..message_aad()
        },
        MessageAad {
            message: MessageId([8; 16]),
            ..message_aad()
        },
        MessageAad {
            envelope: 1,
            ..message_aad()
        },
        MessageAad {
            day: Day(20_001),
            ..message_aad()
        },
    ];
    for aad in moved {
        assert_eq!(
            open(&content_key(), &aad, &envelope).expect_err("moved"),
            OpenError::WrongKey
        );
    }
    assert_eq!(
        open(&content_key(), &row(), &envelope).expect_err("moved"),
        OpenError::WrongKey
    );
}

#[test]
fn a_draft_opens_neither_as_its_message_nor_as_another_draft() {
    let message = message_aad();
    let draft = |number| DraftAad { message, number };
    let envelope = seal(&content_key(), &draft(1), b"Hel", &mut Seeded::new(1)).expect("seals");
    let opened = open(&content_key(), &draft(1), &envelope).expect("opens");
    assert_eq!(opened.expose(), b"Hel");
    assert!(open(&content_key(), &draft(2), &envelope).is_err());
    assert!(open(&content_key(), &message, &envelope).is_err());
    assert!(open(&content_key(), &EditAad { message, number: 1 }, &envelope).is_err());
}

#[test]
fn e17_an_edit_is_bound_to_its_message_and_number() {
    let edit = |number| EditAad {
        message: message_aad(),
        number,
    };
    let envelope = seal(&content_key(), &edit(2), b"new", &mut Seeded::new(1)).expect("seals");
    let opened = open(&content_key(), &edit(2), &envelope).expect("opens");
    assert_eq!(opened.expose(), b"new");
    let elsewhere = EditAad {
        message: MessageAad {
            message: MessageId([8; 16]),
            ..message_aad()
        },
        number: 2,
    };
    let refused = [
        open(&content_key(), &edit(1), &envelope),
        open(&content_key(), &edit(3), &envelope),
        open(&content_key(), &elsewhere, &envelope),
        open(&content_key(), &message_aad(), &envelope),
        open(&content_key(), &edit(1), &sealed(b"first")),
    ];
    for opened in refused {
        assert_eq!(opened.expect_err("different content"), OpenError::WrongKey);
    }
}

#[test]
fn e17_a_moved_chunk_or_truncated_attachment_is_refused() {
    let aad = |number, last| ChunkAad {
        realm: message_aad().realm,
        conversation: message_aad().conversation,
        attachment: AttachmentId([9; 16]),
        number,
        last,
        day: message_aad().day,
    };
    let envelope = seal(&content_key(), &aad(3, false), b"piece", &mut Seeded::new(1)).expect("seals");
    let opened = open(&content_key(), &aad(3, false), &envelope).expect("opens");
    assert_eq!(opened.expose(), b"piece");
    let elsewhere = ChunkAad {
        attachment: AttachmentId([8; 16]),
        ..aad(3, false)
    };
    // Another chunk number, a truncation after this chunk, and another attachment.
    for moved in [aad(2, false), aad(3, true), elsewhere] {
        let refused = open(&content_key(), &moved, &envelope).expect_err("moved");
        assert_eq!(refused, OpenError::WrongKey);
    }
}

#[test]
fn e17_a_moved_or_outdated_row_of_a_conversation_is_refused() {
    let envelope = seal(&content_key(), &row(), b"title", &mut Seeded::new(1)).expect("seals");
    assert_eq!(
        open(&content_key(), &row(), &envelope).expect("opens").expose(),
        b"title"
    );
    let moved = [
        ConversationRowAad {
            realm: Realm([1; 16]),
            ..row()
        },
        ConversationRowAad {
            conversation: ConversationId([4; 16]),
            ..row()
        },
        ConversationRowAad { row: 2, ..row() },
        ConversationRowAad { item: 5, ..row() },
        ConversationRowAad { version: 10, ..row() },
    ];
    for row in moved {
        assert_eq!(
            open(&content_key(), &row, &envelope).expect_err("moved"),
            OpenError::WrongKey
        );
    }
}

/// Every part of every key reference affects the content key.
#[test]
fn e17_an_envelope_opens_under_no_other_keys() {
    let envelope = sealed(b"text");
    let mut others = Vec::new();
    for changed in 0..5 {
        let mut keys = [11, 12, 13, 14, 15];
        keys[changed] += 100;
        others.push(content_key_of(&refs(), keys));
        let mut renamed = refs();
        renamed[changed].generation += 1;
        others.push(content_key_of(&renamed, [11, 12, 13, 14, 15]));
    }
    let mut renamed = refs();
    renamed[1].kid = eunoe_types::Kid([9; 16]);
    others.push(content_key_of(&renamed, [11, 12, 13, 14, 15]));
    // The same record keys in swapped roles, and one owner fewer.
    others.push(content_key_of(&refs(), [12, 11, 13, 14, 15]));
    others.push(content_key_of(&refs()[1..], [12, 13, 14, 15]));
    let mut other_kind = refs();
    other_kind[4].kind = KeyKind::Purpose;
    others.push(content_key_of(&other_kind, [11, 12, 13, 14, 15]));
    for other in &others {
        assert_eq!(
            open(other, &message_aad(), &envelope).expect_err("another key"),
            OpenError::WrongKey
        );
    }
    assert!(open(&content_key(), &message_aad(), &envelope).is_ok());
}

#[test]
fn key_order_does_not_matter() {
    let envelope = sealed(b"text");
    let mut reversed = refs();
    reversed.reverse();
    let key = content_key_of(&reversed, [15, 14, 13, 12, 11]);
    assert_eq!(
        open(&key, &message_aad(), &envelope).expect("opens").expose(),
        b"text"
    );
}

#[test]
fn invalid_key_list_derives_no_key() {
    let secret = key(1);
    let refs = refs();
    assert!(ContentKey::derive(&arena(), &[]).is_err());
    assert!(ContentKey::derive(&arena(), &[(refs[0], &secret), (refs[0], &secret)]).is_err());
}

#[test]
fn e18_every_flipped_bit_cut_and_extension_of_an_envelope_is_refused() {
    let envelope = sealed(b"a message");
    let key = content_key();
    for bit in 0..envelope.len() * 8 {
        let mut changed = envelope.clone();
        changed[bit / 8] ^= 1 << (bit % 8);
        assert!(open(&key, &message_aad(), &changed).is_err(), "bit {bit}");
    }
    for len in 0..envelope.len() {
        assert!(
            open(&key, &message_aad(), &envelope[..len]).is_err(),
            "truncated to {len}"
        );
    }
    for more in [2, 16, 64] {
        let longer = [&envelope[..], &vec![0; more]].concat();
        assert!(open(&key, &message_aad(), &longer).is_err(), "extended by {more}");
    }
    let longer = [&envelope[..], &[0]].concat();
    assert_eq!(
        open(&key, &message_aad(), &longer).expect_err("longer"),
        OpenError::Forged
    );
}

#[test]
fn unknown_versions_and_suites_are_reported() {
    let mut envelope = sealed(b"text");
    envelope[1] = 2;
    assert_eq!(
        open(&content_key(), &message_aad(), &envelope).expect_err("suite"),
        OpenError::UnknownSuite(2)
    );
    envelope[0] = 2;
    assert_eq!(
        open(&content_key(), &message_aad(), &envelope).expect_err("version"),
        OpenError::UnknownVersion(2)
    );
}

#[test]
fn lengths_of_short_contents_are_hidden() {
    assert_eq!(sealed(b"no").len(), sealed(b"yes, tomorrow").len());
}

proptest! {
    #[test]
    fn sealing_round_trips(content in prop::collection::vec(any::<u8>(), 0..3000), seed in any::<u64>()) {
        let key = content_key();
        let envelope = seal(&key, &message_aad(), &content, &mut Seeded::new(seed)).expect("seals");
        let opened = open(&key, &message_aad(), &envelope).expect("opens");
        prop_assert_eq!(opened.expose(), &content[..]);
    }

    #[test]
    fn arbitrary_bytes_do_not_open(mut bytes in prop::collection::vec(any::<u8>(), 0..300), valid_header in any::<bool>()) {
        if valid_header && bytes.len() >= 2 {
            bytes[..2].copy_from_slice(&[1, 1]);
        }
        prop_assert!(open(&content_key(), &message_aad(), &bytes).is_err());
    }
}
