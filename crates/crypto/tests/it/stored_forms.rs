//! Golden bytes of everything this crate stores other than envelopes, rows and tags, which `specification.rs`
//! covers. Changing an encoding without a new version makes stored keys unreadable.

use crate::common::{REALM, Seeded, arena, key, key_ref};
use eunoe_crypto::{
    ChildKeys, IndexKind, IndexRecord, Inherited, InheritedNames, KeyGeneration, KeyKind, KeyRecord, KeyRefs,
    KidMask, LocatorKey, MetaPage, PageId, PageKeys, RootKey, SecretBytes, Tree,
};
use eunoe_types::{Encoder, Kid, TenantId, TimeMs};

#[test]
fn a_key_record_that_has_moved_ends_with_its_hash_keys() {
    let mut record = KeyRecord {
        kind: KeyKind::Tenant,
        kid: Kid([0x0b; 16]),
        created_epoch: 2,
        generations: vec![KeyGeneration {
            generation: 1,
            key: key(0x11),
            created: TimeMs(300),
        }],
        flags: 0,
        inherited: None,
        locator: None,
        blind: None,
    };
    let own = hex::encode(record.encode().expose());
    let names = InheritedNames {
        locator: key(0x55),
        tenant: TenantId::new("acme").expect("a name"),
        mask: KidMask([0x66; 16]),
    };
    let of_tenant = format!("{}{}0461636d65", "55".repeat(32), "66".repeat(16));
    for (names, rest) in [(None, String::new()), (Some(names), of_tenant)] {
        let lookup = key(0x44);
        record.inherited = Some(Inherited { lookup, names });
        let encoded = record.encode();
        assert_eq!(
            hex::encode(encoded.expose()),
            format!("{own}{}{rest}", "44".repeat(32))
        );
        let decoded = KeyRecord::decode(&encoded).expect("a record");
        assert_eq!(decoded.encode().expose(), encoded.expose());
    }
}

#[test]
fn key_record_encoding_is_stable() {
    let generation = |generation, byte| KeyGeneration {
        generation,
        key: key(byte),
        created: TimeMs(300),
    };
    let mut record = KeyRecord {
        kind: KeyKind::Conv,
        kid: Kid([0x0b; 16]),
        created_epoch: 2,
        generations: vec![generation(1, 0x11), generation(3, 0x33)],
        flags: 0,
        inherited: None,
        locator: None,
        blind: Some(key(0x77)),
    };
    let expected = [
        "01".to_owned(),
        "02".to_owned(),
        "0b".repeat(16),
        "02".to_owned(),
        "00".to_owned(),
        "02".to_owned(),
        format!("01{}ac02", "11".repeat(32)),
        format!("03{}ac02", "33".repeat(32)),
        format!("01{}", "77".repeat(32)),
    ];
    assert_eq!(
        hex::encode(record.encode().expose()),
        format!("{}00", expected.concat())
    );

    let locators = LocatorKey::root(&arena(), &key(1)).expect("memory");
    let tenant = TenantId::new("acme").expect("a name");
    let locator = locators.locate(IndexKind::ConvRef, &tenant, b"ticket-1", 0);
    record.locator = Some(locator);
    let encoded = record.encode();
    let (before, locator_bytes) = encoded.expose().split_at(encoded.len() - 33);
    assert_eq!(hex::encode(before), expected.concat());
    assert_eq!(locator_bytes[0], 1, "the locator's own test pins its bytes");
    let decoded = KeyRecord::decode(&encoded).expect("its own encoding");
    assert_eq!(
        decoded.locator,
        Some(locator),
        "the locator of the record's index row round-trips"
    );
}

#[test]
fn malformed_key_record_is_refused() {
    let record = KeyRecord {
        kind: KeyKind::Subject,
        kid: Kid([0x0b; 16]),
        created_epoch: 2,
        generations: vec![KeyGeneration {
            generation: 1,
            key: key(0x11),
            created: TimeMs(300),
        }],
        flags: 0,
        inherited: None,
        locator: None,
        blind: None,
    };
    let encoded = record.encode();
    let bytes = encoded.expose();
    assert!(KeyRecord::decode(&encoded).is_ok());
    for length in 0..bytes.len() {
        assert!(
            KeyRecord::decode(&SecretBytes::from(&bytes[..length])).is_err(),
            "a record truncated to {length} was accepted"
        );
    }
    let (body, locator) = bytes.split_at(bytes.len() - 1);
    assert_eq!(locator, [0]);
    for tail in [&[2][..], &[1], &[0, 0], &[1, 7, 7]] {
        let bytes = SecretBytes::new([body, tail].concat());
        assert!(
            KeyRecord::decode(&bytes).is_err(),
            "{tail:?} was accepted as a locator"
        );
    }
}

#[test]
fn index_record_encoding_is_stable() {
    let locators = LocatorKey::root(&arena(), &key(1)).expect("memory");
    let tenant = TenantId::new("acme").expect("a name");
    let record = IndexRecord {
        kid: Kid([0x0c; 16]),
        blind: None,
        locator: locators.locate(IndexKind::Tenant, &tenant, b"", 0),
        payload: SecretBytes::new(vec![0xee, 0xff]),
    };
    let encoded = record.encode();
    let bytes = encoded.expose();
    // Version, kid, locator (pinned by its own test), no blind, and the length-prefixed payload.
    assert_eq!(hex::encode(&bytes[..17]), format!("01{}", "0c".repeat(16)));
    assert_eq!(hex::encode(&bytes[17 + 32..]), "0002eeff");
}

#[test]
fn key_list_and_root_encodings_are_stable() {
    let refs = vec![key_ref(KeyKind::Tenant, 4, 1), key_ref(KeyKind::Subject, 1, 200)];
    let mut e = Encoder::new();
    KeyRefs::new(refs).expect("a list").encode(&mut e);
    let expected = format!("0201{}c80104{}01", "01".repeat(16), "04".repeat(16));
    assert_eq!(hex::encode(e.as_slice()), expected);

    let root = format!("0100{}", "5a".repeat(32));
    let bytes = SecretBytes::new([&[1, 0][..], &[0x5a; 32]].concat());
    let decoded = RootKey::decode(&arena(), &bytes).expect("a root");
    assert_eq!(hex::encode(decoded.encode().expose()), root);
}

/// Sealed pages depend on their nonce, so a seeded source makes them deterministic.
#[test]
fn sealed_page_encodings_are_stable() {
    let keys = PageKeys::derive(&key(9));
    let children = ChildKeys::generate(&mut Seeded::new(1)).expect("randomness");
    let page = PageId::top(Tree::Key);
    let sealed = keys
        .seal_page(REALM, page, 7, &children, &mut Seeded::new(2))
        .expect("sealed");
    assert_eq!(fingerprint(&sealed), "1069 4b1d32957a17f900bae6961e539631a3");
    let meta = MetaPage {
        locator_root: key(3),
        log_key: key(5),
    };
    let sealed = meta.seal(&keys, REALM, 7, &mut Seeded::new(4)).expect("sealed");
    assert_eq!(fingerprint(&sealed), "110 284d2fafdef957b2fab288a3ef391fbe");
}

/// Length and hash, for values too long to list in full.
fn fingerprint(bytes: &[u8]) -> String {
    format!("{} {}", bytes.len(), &blake3::hash(bytes).to_hex()[..32])
}
