use std::sync::{Arc, Mutex};

use eunoe_core::{ScanRange, StateView};
use eunoe_evidence::{Cosigner, KeyName};

use super::*;

const ORIGIN: &str = "eunoe/07070707070707070707070707070707";

#[derive(Clone)]
struct MemoryStore(Arc<Mutex<Vec<u8>>>);

impl MemoryStore {
    fn of(bytes: &[u8]) -> Self {
        Self(Arc::new(Mutex::new(bytes.to_vec())))
    }
}

impl LastCosigned for MemoryStore {
    fn read(&self) -> Result<Vec<u8>, Fault> {
        Ok(self.0.lock().unwrap().clone())
    }

    fn replace(&self, checkpoint: &[u8]) -> Result<(), Fault> {
        *self.0.lock().unwrap() = checkpoint.to_vec();
        Ok(())
    }
}

/// A state with an empty transparency log.
struct EmptyState;

impl StateView for EmptyState {
    fn get(&self, _key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        Ok(None)
    }

    fn scan(&self, _range: &ScanRange<'_>) -> Result<Vec<(Vec<u8>, Vec<u8>)>, Fault> {
        Ok(Vec::new())
    }
}

fn cosigner(seed: u8) -> Cosigner {
    Cosigner::from_seed(KeyName::new("node-1").unwrap(), &[seed; 32]).unwrap()
}

fn load_state(store: &MemoryStore, key: &Cosigner) -> CosignState {
    CosignState::read(Box::new(store.clone()), key.verifier()).unwrap()
}

#[test]
fn cosigned_checkpoint_survives_restart_and_rejects_smaller_trees() {
    let store = MemoryStore::of(NEVER_COSIGNED);
    let key = cosigner(1);
    let empty = Checkpoint::new(ORIGIN, 0, eunoe_evidence::merkle::empty_root(), Vec::new()).unwrap();
    let mut first = load_state(&store, &key);
    assert!(first.is_consistent(&EmptyState, &empty).unwrap());
    let seven = Checkpoint::new(ORIGIN, 7, [3; 32], Vec::new()).unwrap();
    first.persist(&seven, &key.cosign(&seven, 1).unwrap()).unwrap();
    let reloaded = load_state(&store, &key);
    assert_eq!(reloaded.last, first.last);
    assert_eq!(reloaded.last.unwrap().size, 7);
    assert!(!reloaded.is_consistent(&EmptyState, &empty).unwrap());
}

#[test]
fn node_does_not_cosign_a_log_with_another_origin() {
    let store = MemoryStore::of(NEVER_COSIGNED);
    let key = cosigner(1);
    let empty =
        |origin: &str| Checkpoint::new(origin, 0, eunoe_evidence::merkle::empty_root(), Vec::new()).unwrap();
    let before = empty(ORIGIN);
    let restored = empty(&format!("{ORIGIN}/2"));
    assert!(
        load_state(&store, &key)
            .is_consistent(&EmptyState, &restored)
            .unwrap()
    );
    // A log never signs an empty tree, so the test stores this checkpoint directly.
    let signed = SignedCheckpoint::new(before.clone(), vec![key.cosign(&before, 1).unwrap()]).unwrap();
    let reloaded = load_state(&MemoryStore::of(signed.to_string().as_bytes()), &key);
    assert!(reloaded.is_consistent(&EmptyState, &before).unwrap());
    assert!(!reloaded.is_consistent(&EmptyState, &restored).unwrap());
}

#[test]
fn corrupt_state_signs_nothing() {
    let key = cosigner(1);
    let seven = Checkpoint::new(ORIGIN, 7, [3; 32], Vec::new()).unwrap();
    let signed = SignedCheckpoint::new(seven.clone(), vec![key.cosign(&seven, 1).unwrap()]).unwrap();
    let whole = signed.to_string().into_bytes();
    assert!(load_state(&MemoryStore::of(&whole), &key).last.is_some());
    assert_eq!(load_state(&MemoryStore::of(&whole), &cosigner(2)).last, None);
    for cut in 0..whole.len() {
        assert_eq!(
            load_state(&MemoryStore::of(&whole[..cut]), &key).last,
            None,
            "{cut}"
        );
    }
    for bit in 0..whole.len() * 8 {
        let mut flipped = whole.clone();
        flipped[bit / 8] ^= 1 << (bit % 8);
        let damaged = load_state(&MemoryStore::of(&flipped), &key);
        assert_eq!(damaged.last, None, "{bit}");
    }
}
