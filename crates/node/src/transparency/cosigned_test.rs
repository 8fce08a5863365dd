use std::sync::{Arc, Mutex};

use eunoe_core::{ScanRange, StateView};
use eunoe_evidence::{Cosigner, KeyName};

use super::*;

const ORIGIN: &str = "eunoe/07070707070707070707070707070707";

#[derive(Clone)]
struct Kept(Arc<Mutex<Vec<u8>>>);

impl Kept {
    fn of(bytes: &[u8]) -> Self {
        Self(Arc::new(Mutex::new(bytes.to_vec())))
    }
}

impl LastCosigned for Kept {
    fn read(&self) -> Result<Vec<u8>, Fault> {
        Ok(self.0.lock().unwrap().clone())
    }

    fn replace(&self, checkpoint: &[u8]) -> Result<(), Fault> {
        *self.0.lock().unwrap() = checkpoint.to_vec();
        Ok(())
    }
}

/// A state with an empty transparency log.
struct Nothing;

impl StateView for Nothing {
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

fn memory(kept: &Kept, key: &Cosigner) -> Memory {
    Memory::read(Box::new(kept.clone()), key.verifier()).unwrap()
}

#[test]
fn what_was_cosigned_outlasts_the_process_and_is_not_undercut() {
    let (kept, key) = (Kept::of(NEVER_COSIGNED), cosigner(1));
    let nothing = Checkpoint::new(ORIGIN, 0, eunoe_evidence::merkle::empty_root(), Vec::new()).unwrap();
    let mut first = memory(&kept, &key);
    assert!(first.is_continued(&Nothing, &nothing).unwrap());
    let seven = Checkpoint::new(ORIGIN, 7, [3; 32], Vec::new()).unwrap();
    first.keep(&seven, &key.cosign(&seven, 1).unwrap()).unwrap();
    let again = memory(&kept, &key);
    assert_eq!(again.last, first.last);
    assert_eq!(again.last.unwrap().size, 7);
    assert!(!again.is_continued(&Nothing, &nothing).unwrap());
}

#[test]
fn who_cosigned_one_log_cosigns_none_of_another_name() {
    let (kept, key) = (Kept::of(NEVER_COSIGNED), cosigner(1));
    let empty =
        |origin: &str| Checkpoint::new(origin, 0, eunoe_evidence::merkle::empty_root(), Vec::new()).unwrap();
    let (before, restored) = (empty(ORIGIN), empty(&format!("{ORIGIN}/2")));
    assert!(memory(&kept, &key).is_continued(&Nothing, &restored).unwrap());
    // A log never signs an empty tree, so the test stores this checkpoint directly.
    let signed = SignedCheckpoint::new(before.clone(), vec![key.cosign(&before, 1).unwrap()]).unwrap();
    let again = memory(&Kept::of(signed.to_string().as_bytes()), &key);
    assert!(again.is_continued(&Nothing, &before).unwrap());
    assert!(!again.is_continued(&Nothing, &restored).unwrap());
}

#[test]
fn a_damaged_memory_signs_nothing() {
    let key = cosigner(1);
    let seven = Checkpoint::new(ORIGIN, 7, [3; 32], Vec::new()).unwrap();
    let signed = SignedCheckpoint::new(seven.clone(), vec![key.cosign(&seven, 1).unwrap()]).unwrap();
    let whole = signed.to_string().into_bytes();
    assert!(memory(&Kept::of(&whole), &key).last.is_some());
    assert_eq!(memory(&Kept::of(&whole), &cosigner(2)).last, None);
    for cut in 0..whole.len() {
        assert_eq!(memory(&Kept::of(&whole[..cut]), &key).last, None, "{cut}");
    }
    for bit in 0..whole.len() * 8 {
        let mut flipped = whole.clone();
        flipped[bit / 8] ^= 1 << (bit % 8);
        let damaged = memory(&Kept::of(&flipped), &key);
        assert_eq!(damaged.last, None, "{bit}");
    }
}
