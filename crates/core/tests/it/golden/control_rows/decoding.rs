//! The golden rows decode to the values that the commands stored.

use super::*;

#[test]
fn golden_rows_decode() {
    let rows = golden();
    let genesis = control::genesis(&rows)
        .expect("decodes")
        .expect("the genesis row exists");
    assert_eq!(
        (genesis.realm, genesis.incarnation),
        (Realm([0xa0; 16]), Incarnation(1))
    );
    let nodes = control::nodes(&rows).expect("decodes");
    assert_eq!(
        nodes.iter().map(|node| node.id).collect::<Vec<_>>(),
        [NodeId(1), NodeId(300)]
    );
    assert_eq!(nodes[1].state, NodeState::Removed);
    assert_eq!(
        control::page(&rows, STAGED).expect("reads").as_deref(),
        Some(&b"page, anew"[..])
    );
    assert_eq!(
        control::placement_policy(&rows).expect("decodes"),
        Some(Policy::Eu27)
    );
    assert_eq!(control::cluster_version(&rows).expect("decodes"), Some(1));
    let fenced = KeyState::Fenced {
        erasure: HELD,
        index: 28,
    };
    let key = control::key_state(&rows, &Kid([0x21; 16]))
        .expect("decodes")
        .expect("the key exists");
    assert_eq!(
        (key.kind, key.key_commit, key.state, key.parent),
        (1, [0x72; 32], fenced, None)
    );
    let key = control::key_state(&rows, &Kid([0x22; 16]))
        .expect("decodes")
        .expect("the key exists");
    assert_eq!((key.kind, key.state), (2, KeyState::Erased { epoch: 0 }));
    assert_eq!(control::page_generation(&rows, 2, 300).expect("decodes"), 2);
    let row = control::leaf_row(&rows, 2, 300, &[0x83; 16]).expect("reads");
    assert_eq!(row.as_deref(), Some(&b"record, anew"[..]));
    assert_eq!(control::event_count(&rows).expect("decodes"), 28);
    let export = control::last_export(&rows)
        .expect("decodes")
        .expect("an export is recorded");
    assert_eq!((export.epoch, export.index), (1, 28));
}

#[test]
fn golden_epoch_rows_decode() {
    let rows = golden();
    let epoch = control::epoch(&rows)
        .expect("decodes")
        .expect("the epoch row exists");
    assert_eq!((epoch.epoch, epoch.attempt, epoch.last_attempt), (1, 2, 3));
    assert_eq!(
        (epoch.root_commit, epoch.pending.map(|pending| pending.chunks)),
        ([0x62; 32], Some(1))
    );
    let pending = control::pending_epoch(&rows)
        .expect("decodes")
        .expect("an epoch is pending");
    assert_eq!((pending.keys, pending.pages), (vec![], vec![(1, 300), (2, 300)]));
    let holders = control::holders(&rows).expect("decodes");
    assert_eq!(holders.len(), 1);
    let held = holders[0].1;
    assert_eq!(
        (holders[0].0, held.share, held.memory, held.memory_by_lease),
        (NodeId(1), 1, 1, 1)
    );
    let root = control::current_root(&rows, &epoch)
        .expect("decodes")
        .expect("the current root exists");
    assert_eq!((root.unwraps_epoch, root.verified), (1, vec![NodeId(1)]));
    assert_eq!(
        root.commitments.map(|commitments| commitments.sub_keys),
        Some(vec![[0x72; 32]])
    );
    let next = control::pending_root(&rows, &epoch)
        .expect("decodes")
        .expect("the pending root exists");
    assert_eq!(
        (next.unwraps_epoch, next.commitments, next.sharing),
        (1, None, root.sharing)
    );
    assert!(control::is_sealed(&rows).expect("reads"));
    // The re-key installed a new log key, and an operator has requested another replacement.
    assert_eq!(control::log_key(&rows).expect("decodes"), Some([0x4c; 32]));
    let log_key = control::log_key_row(&rows).expect("decodes");
    assert_eq!((log_key.exposed_since, log_key.next), (Some(3), None));
}

#[test]
fn golden_erasure_rows_decode() {
    let rows = golden();
    let erasures = control::erasures_of(&rows, &Kid([0x21; 16]), None, 9).expect("decodes");
    let states: Vec<_> = erasures.iter().map(|(_, row)| (row.number, row.state)).collect();
    let destroyed = ErasureState::Destroyed {
        epoch: 0,
        rekeyed: TimeMs(1_700_000_000_300),
        time: TimeMs(1_700_000_000_400),
        full: Some(TimeMs(1_700_000_000_400)),
        grade: Grade::Full,
    };
    let cancelled = ErasureState::Cancelled {
        time: TimeMs(1_700_000_000_500),
    };
    assert_eq!(
        states,
        [
            (3, ErasureState::Fenced),
            (2, ErasureState::Requested),
            (1, cancelled),
            (0, destroyed)
        ]
    );
    let counts = |at: usize| (erasures[at].0, erasures[at].1.keys, erasures[at].1.left);
    assert_eq!((counts(0), counts(3)), ((HELD, 1, 1), (ERASURE, 1, 0)));
    assert_eq!(erasures[0].1.hold_s, 86_400);
    let held = control::erasures_in_progress(&rows, Stage::Held, None, 9).expect("decodes");
    assert_eq!(held, [(28, HELD)]);
    assert_eq!(
        control::keys_of_erasure(&rows, &HELD, 9).expect("decodes"),
        [Kid([0x21; 16])]
    );
    let reinstated = control::reinstated(&rows).expect("decodes");
    assert_eq!((reinstated.number, reinstated.kids), (1, vec![Kid([0x21; 16])]));
}
