//! A second implementation of the envelope and the tree, written from the specification, must agree byte for
//! byte. It calls BLAKE3 directly and uses RustCrypto's ChaCha20-Poly1305 instead of aws-lc's.

use crate::common::*;
use chacha20poly1305::aead::{Aead, KeyInit, Payload};
use chacha20poly1305::{ChaCha20Poly1305, Nonce, XChaCha20Poly1305, XNonce};
use eunoe_crypto::{
    ChunkAad, EditAad, Entropy, IndexKind, LeafName, LocatorKey, LookupKey, PageId, PageKeys, RequesterKey,
    RowHeader, Tree, key_commitment, open, seal, subject_commitment,
};
use eunoe_types::{AttachmentId, ErasureId, Kid, TenantId};
use proptest::prelude::*;

fn content_key_by_hand() -> [u8; 32] {
    let mut material = Vec::new();
    for (key_ref, secret) in refs().iter().zip([11u8, 12, 13, 14, 15]) {
        let part = [
            &[key_ref.kind.tag()][..],
            &key_ref.kid.0,
            &key_ref.generation.to_le_bytes(),
            &[secret; 32],
        ]
        .concat();
        material.push(part.len() as u8);
        material.extend(part);
    }
    blake3::derive_key("eunoe v1 content key", &material)
}

/// What content is bound to: the label of its kind, and its associated data.
type LabelledAad = (&'static [u8; 3], Vec<u8>);

fn message_by_hand() -> LabelledAad {
    (
        b"msg",
        [&b"\x0c\0eunoe/msg/v1"[..], &message_fields_by_hand()].concat(),
    )
}

fn edit_by_hand(number: u32) -> LabelledAad {
    let domain = &b"\x0d\0eunoe/edit/v1"[..];
    (
        b"edt",
        [domain, &number.to_le_bytes(), &message_fields_by_hand()].concat(),
    )
}

fn chunk_by_hand(chunk: &ChunkAad) -> LabelledAad {
    let mut aad = b"\x0e\0eunoe/chunk/v1".to_vec();
    aad.extend([chunk.realm.0, chunk.conversation.0, chunk.attachment.0].concat());
    aad.extend(chunk.number.to_le_bytes());
    aad.push(u8::from(chunk.last));
    let refs = refs_by_hand();
    aad.extend((refs.len() as u16).to_le_bytes());
    aad.extend(refs);
    aad.extend(chunk.day.0.to_le_bytes());
    aad.push(1);
    (b"chk", aad)
}

fn refs_by_hand() -> Vec<u8> {
    let mut encoded = vec![5];
    for key_ref in refs() {
        encoded.push(key_ref.kind.tag());
        encoded.extend(key_ref.kid.0);
        encoded.extend(match key_ref.generation {
            300 => vec![0xac, 0x02],
            small => vec![small as u8],
        });
    }
    encoded
}

fn message_fields_by_hand() -> Vec<u8> {
    let refs_encoded = refs_by_hand();
    let message = message_aad();
    let mut aad = Vec::new();
    aad.extend([message.realm.0, message.conversation.0, message.message.0].concat());
    aad.push(message.envelope);
    aad.extend((refs_encoded.len() as u16).to_le_bytes());
    aad.extend(refs_encoded);
    aad.extend(message.day.0.to_le_bytes());
    aad.push(1);
    aad
}

fn seal_by_hand((label, aad): LabelledAad, content: &[u8], padded_len: usize, seed: u64) -> Vec<u8> {
    let content_key = content_key_by_hand();
    let aad_hash = blake3::hash(&aad);
    let mut padded = [content, &[0x80]].concat();
    padded.resize(padded_len, 0);

    let mut hedge = [0; 32];
    Seeded::new(seed).fill(&mut hedge).expect("seeded");
    let nonce_key = blake3::derive_key("eunoe v1 nonce", &content_key);
    let hedged = [&hedge[..], aad_hash.as_bytes(), &padded].concat();
    let hash = blake3::keyed_hash(&nonce_key, &hedged);
    let nonce = &hash.as_bytes()[..24];

    let mut expanded = [0; 64];
    let mut hasher = blake3::Hasher::new_keyed(&content_key);
    hasher.update(&[&label[..], nonce, aad_hash.as_bytes()].concat());
    hasher.finalize_xof().fill(&mut expanded);
    let cipher = ChaCha20Poly1305::new_from_slice(&expanded[..32]).expect("32 bytes");
    let sealed = cipher
        .encrypt(
            &Nonce::default(),
            Payload {
                msg: &padded,
                aad: &aad,
            },
        )
        .expect("encrypts");
    [&[1, 1][..], nonce, &expanded[32..], &sealed].concat()
}

proptest! {
    #[test]
    fn both_implementations_seal_the_same_bytes(content in prop::collection::vec(any::<u8>(), 0..600), seed in any::<u64>()) {
        let sealed = seal(&content_key(), &message_aad(), &content, &mut Seeded::new(seed)).expect("seals");
        let by_hand = seal_by_hand(message_by_hand(), &content, sealed.len() - 74, seed);
        prop_assert_eq!(&sealed, &by_hand);
        let opened = open(&content_key(), &message_aad(), &by_hand).expect("opens");
        prop_assert_eq!(opened.expose(), &content[..]);
    }

    #[test]
    fn both_implementations_seal_the_same_edits(content in prop::collection::vec(any::<u8>(), 0..300), number: u32) {
        let edit = EditAad { message: message_aad(), number };
        let sealed = seal(&content_key(), &edit, &content, &mut Seeded::new(9)).expect("seals");
        let by_hand = seal_by_hand(edit_by_hand(number), &content, sealed.len() - 74, 9);
        prop_assert_eq!(&sealed, &by_hand);
    }
}

proptest! {
    #[test]
    fn both_implementations_seal_the_same_chunks(content in prop::collection::vec(any::<u8>(), 0..300), number: u32, last: bool) {
        let chunk = ChunkAad {
            realm: REALM,
            conversation: message_aad().conversation,
            attachment: AttachmentId([7; 16]),
            number,
            last,
            day: message_aad().day,
        };
        let sealed = seal(&content_key(), &chunk, &content, &mut Seeded::new(4)).expect("seals");
        let by_hand = seal_by_hand(chunk_by_hand(&chunk), &content, sealed.len() - 74, 4);
        prop_assert_eq!(&sealed, &by_hand);
    }
}

#[test]
fn row_and_tag_match_the_specification() {
    let mut derived = [0; 64];
    let mut hasher = blake3::Hasher::new_derive_key("eunoe v1 page");
    hasher.update(&[6; 32]);
    hasher.finalize_xof().fill(&mut derived);
    let naming: [u8; 32] = derived[32..].try_into().expect("32 bytes");

    let keys = PageKeys::derive(&key(6));
    let tag = keys.tag(&LeafName::Key(Kid([0xee; 16])));
    assert_eq!(tag.0, blake3::keyed_hash(&naming, &[0xee; 16]).as_bytes()[..16]);

    let page = PageId {
        tree: Tree::Key,
        level: 3,
        index: 0x0102,
    };
    let header = RowHeader {
        generation: 5,
        version: 2,
    };
    let sealed = keys
        .seal_row(REALM, page, tag, header, &secret(b"record"), &mut Seeded::new(3))
        .expect("seals");
    let mut nonce = [0; 24];
    Seeded::new(3).fill(&mut nonce).expect("seeded");
    let aad = [
        b"eunoe/row/v1",
        &REALM.0[..],
        &[2, 3, 2, 1, 0, 0, 5, 0, 0, 0],
        &tag.0,
        &[2, 0, 0, 0],
    ]
    .concat();
    let cipher = XChaCha20Poly1305::new_from_slice(&derived[..32]).expect("32 bytes");
    let ciphertext = cipher
        .encrypt(
            &XNonce::from(nonce),
            Payload {
                msg: b"record",
                aad: &aad,
            },
        )
        .expect("encrypts");
    assert_eq!(
        sealed,
        [&[2, 5, 0, 0, 0, 2, 0, 0, 0][..], &nonce, &ciphertext].concat()
    );
}

#[test]
fn locators_and_ids_match_the_specification() {
    let tenant = TenantId::new("acme").expect("valid");
    let locators = LocatorKey::tenant(&arena(), &key(1), &key(2)).expect("memory");
    let located = locators.locate(IndexKind::Subject, &tenant, b"user-1", 3);
    let locator_key = blake3::derive_key("eunoe v1 tenant locator key", &[[1; 32], [2; 32]].concat());
    let expected = blake3::keyed_hash(&locator_key, b"\x02\x04acme\x06user-1\x03\x00\x00\x00");
    // A locator is observable only through the row tag derived from it.
    let keys = PageKeys::derive(&key(6));
    let mut derived = [0; 64];
    let mut hasher = blake3::Hasher::new_derive_key("eunoe v1 page");
    hasher.update(&[6; 32]);
    hasher.finalize_xof().fill(&mut derived);
    let naming: [u8; 32] = derived[32..].try_into().expect("32 bytes");
    let row_tag = keys.tag(&LeafName::Index(located));
    assert_eq!(
        row_tag.0,
        blake3::keyed_hash(&naming, expected.as_bytes()).as_bytes()[..16]
    );

    let mut derived = [0; 64];
    let mut hasher = blake3::Hasher::new_derive_key("eunoe v1 lookup key");
    hasher.update(&[4; 32]);
    hasher.finalize_xof().fill(&mut derived);
    let ids: [u8; 32] = derived[..32].try_into().expect("32 bytes");
    let lookup = LookupKey::derive(&arena(), &key(4)).expect("memory");
    assert_eq!(
        lookup.message_id(b"request").0,
        blake3::keyed_hash(&ids, b"request").as_bytes()[..16]
    );
}

#[test]
fn commitments_are_sha_256_as_published() {
    use aws_lc_rs::digest::{SHA256, digest};
    let named = digest(&SHA256, b"acme\0user-1");
    let input = [
        b"eunoe/subject-commit/v1\0",
        &REALM.0[..],
        &[7; 16],
        &[8; 32],
        named.as_ref(),
    ]
    .concat();
    let commitment = subject_commitment(REALM, Kid([7; 16]), &key(8), "acme", b"user-1");
    assert_eq!(commitment, digest(&SHA256, &input).as_ref());
    let input = [&b"eunoe/key-commit/v1\0"[..], &[8; 32]].concat();
    assert_eq!(key_commitment(&key(8)), digest(&SHA256, &input).as_ref());
}

#[test]
fn requester_macs_and_erasure_ids_are_keyed_by_the_blind() {
    let of = |blind| RequesterKey::derive(&key(blind));
    let one = ErasureId([1; 16]);
    let other = ErasureId([2; 16]);
    let mac = |blind, erasure, name: &[u8]| of(blind).requester(erasure, name).0;
    assert_eq!(mac(1, &one, b"anna"), mac(1, &one, b"anna"));
    assert_ne!(mac(1, &one, b"anna"), mac(1, &one, b"bert"));
    assert_ne!(mac(1, &one, b"anna"), mac(1, &other, b"anna"));
    assert_ne!(mac(1, &one, b"anna"), mac(2, &one, b"anna"));
    assert_eq!(of(1).own_erasure(b"r"), of(1).own_erasure(b"r"));
    assert_ne!(of(1).own_erasure(b"r"), of(2).own_erasure(b"r"));

    let derived = blake3::derive_key("eunoe v1 requester key", &[1; 32]);
    let expected = blake3::keyed_hash(&derived, &[&[2][..], &[1; 16], b"anna"].concat());
    assert_eq!(mac(1, &one, b"anna"), expected.as_bytes()[..8]);
}
