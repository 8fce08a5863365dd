//! Every row round-trips, has exactly one encoding, and no input makes a decoder panic.

use eunoe_evidence::Grade;
use eunoe_types::{
    BootId, Bucket, Day, ErasureId, Incarnation, Kid, NodeId, Realm, RequesterMac, RetentionClass, TimeMs,
};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;

use super::custody::row::{HolderRow, RootCommitments, RootRow, Sharing};
use super::erasure::row::{EpochRow, ErasureRow, ErasureState, PendingEpoch, PendingRow, ReinstatedRow};
use super::row::{GenesisRow, KeyState, KeyStateRow, NodeRow, NodeState, PastIncarnation};

const GRADES: [Grade; 3] = [Grade::Evidence, Grade::Threshold, Grade::Full];

fn genesis_row() -> impl Strategy<Value = GenesisRow> {
    let numbers = (any::<u32>(), any::<u8>(), any::<u32>(), any::<u64>());
    (any::<[u8; 16]>(), numbers).prop_map(
        |(realm, (incarnation, levels, data_groups, created))| GenesisRow {
            realm: Realm(realm),
            incarnation: Incarnation(incarnation),
            levels,
            data_groups,
            created: TimeMs(created),
            log_key: [levels; 32],
            recoveries: (levels % 3).into(),
            former: vec![
                PastIncarnation {
                    last: created,
                    leaf: u64::from(data_groups),
                };
                usize::from(levels % 3)
            ],
        },
    )
}

fn node_row() -> impl Strategy<Value = NodeRow> {
    let state = select(vec![NodeState::Admitted, NodeState::Leaving, NodeState::Removed]);
    (
        any::<u64>(),
        "\\PC{0,60}",
        "\\PC{0,60}",
        any::<[u8; 32]>(),
        "\\PC{0,60}",
        state,
    )
        .prop_map(
            |(id, client_address, peer_address, spki_sha256, site, state)| NodeRow {
                id: NodeId(id),
                client_address,
                peer_address,
                spki_sha256,
                site,
                state,
            },
        )
}

fn key_row() -> impl Strategy<Value = KeyStateRow> {
    let state = prop_oneof![
        Just(KeyState::Active),
        any::<([u8; 16], u64)>().prop_map(|(id, index)| KeyState::Fenced {
            erasure: ErasureId(id),
            index
        }),
        any::<u64>().prop_map(|epoch| KeyState::Erased { epoch }),
    ];
    (
        any::<u8>(),
        state,
        any::<Option<[u8; 16]>>(),
        any::<[u8; 32]>(),
        any::<[u8; 32]>(),
        any::<u64>(),
        any::<Option<(u8, u32)>>(),
    )
        .prop_map(
            |(kind, state, parent, commit, key_commit, created_leaf, bucket)| KeyStateRow {
                kind,
                state,
                parent: parent.map(Kid),
                commit,
                key_commit,
                created_leaf,
                bucket: bucket.map(|(class, day)| Bucket {
                    class: RetentionClass(class),
                    day: Day(day),
                }),
            },
        )
}

fn erasure_row() -> impl Strategy<Value = ErasureRow> {
    let state = prop_oneof![
        Just(ErasureState::Requested),
        Just(ErasureState::Deferred),
        Just(ErasureState::Fenced),
        any::<(u64, u64)>().prop_map(|(epoch, time)| ErasureState::Rekeyed {
            epoch,
            time: TimeMs(time)
        }),
        (any::<(u64, u64, u64, Option<u64>)>(), select(GRADES.to_vec())).prop_map(|(numbers, grade)| {
            let (epoch, rekeyed, time, full) = numbers;
            ErasureState::Destroyed {
                epoch,
                rekeyed: TimeMs(rekeyed),
                time: TimeMs(time),
                full: full.map(TimeMs),
                grade,
            }
        }),
        any::<u64>().prop_map(|time| ErasureState::Cancelling { time: TimeMs(time) }),
        any::<u64>().prop_map(|time| ErasureState::Cancelled { time: TimeMs(time) }),
    ];
    let names = any::<([u8; 16], [u8; 16], [u8; 8], [u8; 32])>();
    let numbers = any::<([u64; 8], Option<u64>)>();
    (state, names, numbers, any::<(u8, u8, bool, u32)>()).prop_map(
        |(state, (target, tenant, requester, commit), numbers, (kind, reason, urgent, hold_s))| {
            let ([number, requested, fenced, index, keys, left, expanding, dead], purged) = numbers;
            ErasureRow {
                number,
                kind,
                state,
                reason,
                urgent,
                hold_s,
                target: Kid(target),
                tenant: Kid(tenant),
                requester: RequesterMac(requester),
                commit,
                requested: TimeMs(requested),
                fenced: (TimeMs(fenced), index),
                keys,
                left,
                expanding,
                last_erased: dead,
                purged: purged.map(TimeMs),
            }
        },
    )
}

fn epoch_row() -> impl Strategy<Value = EpochRow> {
    let pending = option::of(any::<(u32, [u8; 32])>());
    (any::<(u64, u64, u32)>(), any::<[u8; 32]>(), pending).prop_map(
        |((epoch, attempt, last_attempt), root_commit, pending)| EpochRow {
            epoch,
            attempt,
            root_commit,
            last_attempt,
            pending: pending.map(|(chunks, digest)| PendingEpoch { chunks, digest }),
        },
    )
}

fn pending_row() -> impl Strategy<Value = PendingRow> {
    (vec(any::<[u8; 16]>(), 0..4), vec(any::<(u8, u32)>(), 0..4)).prop_map(|(keys, pages)| PendingRow {
        keys: keys.into_iter().map(Kid).collect(),
        pages,
    })
}

fn reinstated_row() -> impl Strategy<Value = ReinstatedRow> {
    (any::<u64>(), vec(any::<[u8; 16]>(), 0..4)).prop_map(|(number, kids)| ReinstatedRow {
        number,
        kids: kids.into_iter().map(Kid).collect(),
    })
}

fn holder_row() -> impl Strategy<Value = HolderRow> {
    any::<([u64; 4], [u64; 3], [u8; 16], bool)>().prop_map(|(held, unattested, boot, retired)| HolderRow {
        share: held[0],
        memory: held[1],
        memory_by_lease: held[2],
        boot: BootId(boot),
        lease_ms: held[3],
        retired,
        unattested_before: unattested[0],
        evidence_before: unattested[1],
        evidence_leaf: unattested[2],
    })
}

fn nodes() -> impl Strategy<Value = Vec<NodeId>> {
    vec(any::<u64>().prop_map(NodeId), 0..4)
}

fn root_row() -> impl Strategy<Value = RootRow> {
    let commitments = (any::<[u8; 32]>(), vec(any::<[u8; 32]>(), 0..4), nodes());
    let commitments = commitments.prop_map(|(root_commit, sub_keys, stored_by)| RootCommitments {
        root_commit,
        sub_keys,
        stored_by,
    });
    (
        any::<u64>(),
        (nodes(), any::<u8>()),
        option::of(commitments),
        nodes(),
    )
        .prop_map(
            |(unwraps_epoch, (holders, threshold), commitments, verified)| RootRow {
                unwraps_epoch,
                sharing: Sharing { holders, threshold },
                commitments,
                verified,
            },
        )
}

proptest! {
    #[test]
    fn rows_round_trip(
        (genesis, node, key) in (genesis_row(), node_row(), key_row()),
        (erasure, epoch, pending) in (erasure_row(), epoch_row(), pending_row()),
        (holder, root, returned) in (holder_row(), root_row(), reinstated_row()),
    ) {
        prop_assert_eq!(GenesisRow::decode(&genesis.encode()), Ok(genesis));
        prop_assert_eq!(NodeRow::decode(&node.encode()), Ok(node));
        prop_assert_eq!(KeyStateRow::decode(&key.encode()), Ok(key));
        prop_assert_eq!(ErasureRow::decode(&erasure.encode()), Ok(erasure));
        prop_assert_eq!(EpochRow::decode(&epoch.encode()), Ok(epoch));
        prop_assert_eq!(PendingRow::decode(&pending.encode()), Ok(pending));
        prop_assert_eq!(HolderRow::decode(&holder.encode()), Ok(holder));
        prop_assert_eq!(RootRow::decode(&root.encode()), Ok(root));
        prop_assert_eq!(ReinstatedRow::decode(&returned.encode()), Ok(returned));
    }

    #[test]
    fn decodable_input_is_canonical(
        bytes in vec(any::<u8>(), 0..120),
        (genesis, node, key) in (genesis_row(), node_row(), key_row()),
        (erasure, epoch, pending) in (erasure_row(), epoch_row(), pending_row()),
        (holder, root, returned) in (holder_row(), root_row(), reinstated_row()),
        (at, to) in any::<(usize, u8)>(),
    ) {
        let rows = [
            genesis.encode(), node.encode(), key.encode(), erasure.encode(), epoch.encode(), pending.encode(),
            holder.encode(), root.encode(), returned.encode(),
        ];
        let damaged = rows.into_iter().map(|mut row| {
            let at = at % row.len();
            row[at] = to;
            row
        });
        let encodings: Vec<Vec<u8>> = damaged.chain([bytes.clone(), [&[1][..], &bytes].concat()]).collect();
        for bytes in &encodings {
            let again = [
                GenesisRow::decode(bytes).map(|row| row.encode()),
                NodeRow::decode(bytes).map(|row| row.encode()),
                KeyStateRow::decode(bytes).map(|row| row.encode()),
                ErasureRow::decode(bytes).map(|row| row.encode()),
                EpochRow::decode(bytes).map(|row| row.encode()),
                PendingRow::decode(bytes).map(|row| row.encode()),
                HolderRow::decode(bytes).map(|row| row.encode()),
                RootRow::decode(bytes).map(|row| row.encode()),
                ReinstatedRow::decode(bytes).map(|row| row.encode()),
            ];
            for row in again.into_iter().flatten() {
                prop_assert_eq!(&row, bytes);
            }
        }
    }

    #[test]
    fn truncated_or_extended_row_is_rejected(
        (genesis, key, erasure, epoch) in (genesis_row(), key_row(), erasure_row(), epoch_row()),
        (pending, holder, root, returned) in (pending_row(), holder_row(), root_row(), reinstated_row()),
    ) {
        fn refuses<T>(row: &[u8], decode: impl Fn(&[u8]) -> Result<T, eunoe_types::DecodeError>) -> bool {
            (0..row.len()).all(|length| decode(&row[..length]).is_err()) && decode(&[row, &[0]].concat()).is_err()
        }
        // The number of recoveries is an optional last field.
        prop_assert!(GenesisRow::decode(&[&genesis.encode()[..], &[0]].concat()).is_err());
        let genesis = GenesisRow { recoveries: 0, ..genesis };
        prop_assert!(refuses(&genesis.encode(), GenesisRow::decode));
        prop_assert!(refuses(&key.encode(), KeyStateRow::decode));
        prop_assert!(refuses(&erasure.encode(), ErasureRow::decode));
        prop_assert!(refuses(&epoch.encode(), EpochRow::decode));
        prop_assert!(refuses(&pending.encode(), PendingRow::decode));
        prop_assert!(refuses(&holder.encode(), HolderRow::decode));
        prop_assert!(refuses(&root.encode(), RootRow::decode));
        prop_assert!(refuses(&returned.encode(), ReinstatedRow::decode));
    }
}
