//! A manifest has exactly one encoding, and any modification is rejected.

use eunoe_store::snapshot::FileEntry;
use proptest::prelude::*;

use super::*;

/// The start of the stored manifest of a backup set with two files.
const GOLDEN: &str = "0102a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a00204072a80d095ffbc3103010029";

fn keys() -> SetManifest {
    SetManifest {
        splits: Vec::new(),
        shared: None,
        stale: Vec::new(),
        header: Header {
            kind: BackupSetKind::Keys,
            realm: Realm([0xa0; 16]),
            incarnation: Incarnation(2),
            data_groups: 4,
            epoch: 7,
            epoch_start: None,
            control_index: 42,
            created: TimeMs(1_700_000_000_000),
            node: NodeId(3),
        },
        parts: vec![part(0, 41)],
    }
}

fn part(group: u32, index: u64) -> Part {
    let file = |name: &str, bytes| FileEntry {
        name: name.to_owned(),
        bytes,
        hash: [7; 32],
    };
    Part {
        group: GroupId(group),
        index,
        snapshot: Manifest {
            meta: b"meta".to_vec(),
            files: vec![file("000001.sst", 300), file("CURRENT", 16)],
        },
    }
}

#[test]
fn manifest_matches_golden_bytes() {
    let bytes = keys().encode();
    assert!(hex::encode(&bytes).starts_with(GOLDEN), "{}", hex::encode(&bytes));
    assert_eq!(SetManifest::decode(&bytes).unwrap(), keys());
    assert_eq!(keys().header.name(), "001700000000000-3");
    assert_eq!(keys().bytes(), 316);
}

#[test]
fn the_start_of_the_epoch_follows_the_header() {
    let mut set = keys();
    set.header.epoch_start = Some([0xee; 32]);
    let bytes = set.encode();
    let (header, parts) = GOLDEN[2..].split_at(GOLDEN.len() - 8);
    assert!(hex::encode(&bytes).starts_with(&format!("81{header}{}{parts}", "ee".repeat(32))));
    assert_eq!(SetManifest::decode(&bytes).unwrap(), set);
}

#[test]
fn bit_flips_and_truncations_are_refused() {
    let bytes = keys().encode();
    for at in 0..bytes.len() {
        let mut changed = bytes.clone();
        changed[at] ^= 1;
        assert!(SetManifest::decode(&changed).is_err(), "byte {at}");
        assert!(SetManifest::decode(&bytes[..at]).is_err(), "truncated at {at}");
    }
}

#[test]
fn a_set_has_the_groups_of_its_kind() {
    let with = |kind, groups: &[u32]| {
        let mut set = keys();
        set.header.kind = kind;
        set.parts = groups.iter().map(|group| part(*group, 1)).collect();
        SetManifest::decode(&set.encode()).is_ok()
    };
    assert!(with(BackupSetKind::Data, &[1, 2, 3, 4]) && with(BackupSetKind::Keys, &[0]));
    for groups in [
        &[][..],
        &[0],
        &[1, 2, 3],
        &[1, 2, 3, 5],
        &[2, 1, 3, 4],
        &[0, 1, 2, 3, 4],
    ] {
        assert!(!with(BackupSetKind::Data, groups), "{groups:?}");
    }
    assert!(!with(BackupSetKind::Keys, &[1]) && !with(BackupSetKind::Keys, &[0, 0]));
}

proptest! {
    #[test]
    fn manifest_round_trips(epoch: u64, index: u64, created: u64, node: u64, groups in 1u32..=64) {
        let mut set = keys();
        set.header = Header {
            kind: BackupSetKind::Data,
            data_groups: groups,
            epoch,
            epoch_start: None,
            control_index: index,
            created: TimeMs(created),
            node: NodeId(node),
            ..set.header
        };
        set.parts = (1..=groups).map(|group| part(group, index)).collect();
        prop_assert_eq!(SetManifest::decode(&set.encode()).unwrap(), set);
    }

    #[test]
    fn arbitrary_bytes_are_refused_without_a_panic(bytes: Vec<u8>) {
        prop_assert!(SetManifest::decode(&bytes).is_err());
    }
}

#[test]
fn data_with_splits_has_version_2_and_a_part_for_each_group() {
    let with = |groups: u32, splits: &[u32]| {
        let mut set = keys();
        set.header.kind = BackupSetKind::Data;
        set.splits = splits.iter().copied().map(GroupId).collect();
        set.parts = Vec::from_iter((1..=groups).map(|id| Part {
            group: GroupId(id),
            ..set.parts[0].clone()
        }));
        let bytes = set.encode();
        SetManifest::decode(&bytes)
            .ok()
            .filter(|decoded| *decoded == set)
            .map(|_| bytes[0])
    };
    assert_eq!([with(4, &[]), with(6, &[2, 5])], [Some(1), Some(2)]);
    assert_eq!([with(5, &[]), with(4, &[2]), with(5, &[5])], [None; 3]);
}

#[test]
fn a_scheduled_set_has_version_3_and_the_time_of_its_oldest_part() {
    let upload = |number| UploadId {
        cluster: 1,
        incarnation: 2,
        term: 3,
        number,
    };
    let mut set = keys();
    set.shared = Some(Shared {
        upload: upload(9),
        finished: TimeMs(8),
        parts: vec![SharedPart {
            node: NodeId(6),
            saved: TimeMs(7),
            origins: vec![upload(4), upload(9)],
        }],
    });
    let bytes = set.encode();
    let first = keys().encode();
    let body = first.len() - HASH_BYTES;
    assert_eq!((bytes[0], &bytes[1..body]), (3, &first[1..body]));
    assert_eq!(
        hex::encode(&bytes[body..bytes.len() - HASH_BYTES]),
        "00010203090806070102030401020309"
    );
    assert_eq!(SetManifest::decode(&bytes).unwrap(), set);
    assert_eq!((set.saved(), set.finished()), (TimeMs(7), TimeMs(8)));
}

#[test]
fn a_set_with_a_group_without_a_quorum_has_version_4_and_that_groups_time() {
    let mut set = keys();
    set.stale.push((set.parts[0].group, TimeMs(7)));
    let bytes = set.encode();
    let first = keys().encode();
    let body = first.len() - HASH_BYTES;
    assert_eq!((bytes[0], &bytes[1..body]), (4, &first[1..body]));
    assert_eq!(hex::encode(&bytes[body..bytes.len() - HASH_BYTES]), "00010007");
    assert_eq!(
        (SetManifest::decode(&bytes).unwrap(), TimeMs(7)),
        (set.clone(), set.saved())
    );
}
