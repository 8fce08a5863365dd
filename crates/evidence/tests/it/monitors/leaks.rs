//! A leaked key disproves a destruction claim.

use super::*;

fn scan_for_leak(fixture: &LogFixture, bytes: &[u8; 32]) -> (bool, Option<(LeakedKind, u64, String)>) {
    let mut scanner = LeakScanner::new(bytes);
    for (index, leaf) in (0..).zip(fixture.leaves()) {
        scanner.scan(index, &leaf).unwrap();
    }
    let is_known = scanner.is_known();
    let result = scanner.finish().map(|disproof| {
        assert!(disproof.destroyed_index > disproof.index);
        (
            disproof.surfaced,
            disproof.epoch,
            String::from_utf8(disproof.leaf).unwrap(),
        )
    });
    (is_known, result)
}

#[test]
fn p6_leaked_key_or_root_disproves_destruction() {
    let fixture = LogFixture::at_threshold();
    let leaf = |name| {
        fixture
            .0
            .iter()
            .find(|(other, _)| other == name)
            .unwrap()
            .1
            .clone()
    };
    assert_eq!(
        scan_for_leak(&fixture, &KEY),
        (true, Some((LeakedKind::Key, 0, leaf("erased"))))
    );
    assert_eq!(
        scan_for_leak(&fixture, &OLD_ROOT),
        (true, Some((LeakedKind::Root, 0, leaf("genesis"))))
    );
}

#[test]
fn p6_live_or_unknown_key_disproves_nothing() {
    let fixture = LogFixture::at_threshold();
    // The current root key, a key not yet claimed as destroyed, and bytes that no entry commits to.
    assert_eq!(scan_for_leak(&fixture, &NEW_ROOT), (true, None));
    assert_eq!(scan_for_leak(&LogFixture::until_switch(), &KEY), (true, None));
    assert_eq!(scan_for_leak(&fixture, &[0; 32]), (false, None));
}

#[test]
fn p6_leaked_key_parses_as_raw_hex_or_base64() {
    let key = [0xab; 32];
    for file in [
        key.to_vec(),
        "ab".repeat(32).into_bytes(),
        format!("{}\n", "AB".repeat(32)).into_bytes(),
        format!("{}\n", base64(&key)).into_bytes(),
    ] {
        assert_eq!(parse_secret(&file), Some(key));
    }
    for file in [
        &b"ab"[..],
        &[0; 31],
        "ä".repeat(32).as_bytes(),
        "+a".repeat(32).as_bytes(),
    ] {
        assert_eq!(parse_secret(file), None);
    }
}
