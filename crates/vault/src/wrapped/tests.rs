//! Tests of the state left by backend failures, crashes and the expiry of copies.

use std::assert_matches;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use eunoe_crypto::OsEntropy;

use super::*;

const SLOT: Slot = Slot { epoch: 3, attempt: 1 };
const DAY: u64 = 86_400_000;

/// An in-memory key backend that fails on demand. All clones in one test share the keys.
#[derive(Clone, Default)]
struct MemKeys(Arc<Mutex<BackendState>>);

#[derive(Default)]
struct BackendState {
    keys: BTreeMap<(u64, u32, u64), (KeyName, Vec<u8>)>,
    /// The number of calls that still succeed, or `None` to never fail.
    left: Option<u32>,
    /// Reports successful deletions without deleting.
    ignores_deletes: bool,
    /// A key that another client creates just before the next one.
    appears_at_wrap: Option<KeyName>,
}

fn key(name: &KeyName) -> (u64, u32, u64) {
    (name.slot.epoch, name.slot.attempt, name.serial)
}

impl MemKeys {
    fn count_call(&self) -> Result<MutexGuard<'_, BackendState>, VaultError> {
        let mut backend = self.lock();
        if let Some(left) = backend.left {
            let refused = VaultError::Refused {
                what: "asking",
                status: 503,
            };
            backend.left = Some(left.checked_sub(1).ok_or(refused)?);
        }
        Ok(backend)
    }

    fn lock(&self) -> MutexGuard<'_, BackendState> {
        self.0.lock().expect("no panic")
    }
}

impl KeyBackend for MemKeys {
    fn wrap(&self, name: &KeyName, secret: &SecretBytes) -> Result<Vec<u8>, VaultError> {
        let entry = (*name, secret.expose().to_vec());
        let mut backend = self.count_call()?;
        if let Some(other) = backend.appears_at_wrap.take() {
            backend.keys.insert(key(&other), (other, Vec::new()));
        }
        let replaced = backend.keys.insert(key(name), entry);
        assert!(replaced.is_none(), "a key is used twice");
        Ok(b"wrapped".to_vec())
    }

    fn unwrap(&self, name: &KeyName, wrapped: &[u8]) -> Result<Option<SecretBytes>, VaultError> {
        let backend = self.count_call()?;
        let entry = backend.keys.get(&key(name)).filter(|_| wrapped == b"wrapped");
        Ok(entry.map(|(_, secret)| SecretBytes::from(&secret[..])))
    }

    fn delete(&self, name: &KeyName) -> Result<(), VaultError> {
        let mut backend = self.count_call()?;
        if !backend.ignores_deletes {
            backend.keys.remove(&key(name));
        }
        Ok(())
    }

    fn list(&self, vault: &[u8; 16]) -> Result<Vec<KeyName>, VaultError> {
        let backend = self.count_call()?;
        let names = backend.keys.values().map(|(name, _)| *name);
        Ok(names.filter(|name| name.vault == *vault).collect())
    }
}

/// A vault over such a backend, and its clock.
struct World {
    directory: tempfile::TempDir,
    keys: MemKeys,
    now: Arc<AtomicU64>,
    retention: Option<Duration>,
}

impl World {
    fn new(days: u32) -> Self {
        Self {
            directory: tempfile::tempdir().expect("a directory"),
            keys: MemKeys::default(),
            now: Arc::new(AtomicU64::new(1000 * DAY)),
            retention: Some(Duration::from_hours(24) * days),
        }
    }

    fn path(&self) -> PathBuf {
        self.directory.path().join("vault")
    }

    fn retention(&self) -> Retention {
        let now = Arc::clone(&self.now);
        Retention {
            period: self.retention,
            now: Box::new(move || TimeMs(now.load(Ordering::Relaxed))),
        }
    }

    fn create(&self) -> WrappedVault<MemKeys> {
        let keys = self.keys.clone();
        let created = WrappedVault::create(&self.path(), "mem", keys, self.retention(), Box::new(OsEntropy));
        created.expect("creates")
    }

    fn open(&self, kind: &str) -> Result<WrappedVault<MemKeys>, VaultError> {
        let keys = self.keys.clone();
        WrappedVault::open(&self.path(), kind, keys, self.retention(), Box::new(OsEntropy))
    }

    fn days_pass(&self, days: u64) {
        self.now.fetch_add(days * DAY, Ordering::Relaxed);
    }

    /// Makes the backend fail after this many more calls, or never.
    fn fail_after(&self, calls: Option<u32>) {
        self.keys.lock().left = calls;
    }
}

fn secret() -> SecretBytes {
    SecretBytes::new(vec![0x5a; 64])
}

#[test]
fn a_put_that_fails_at_any_step_can_be_retried_and_leaves_one_key() {
    for calls in 0.. {
        let world = World::new(0);
        let vault = world.create();
        world.fail_after(Some(calls));
        let put = vault.put(SLOT, &secret());
        world.fail_after(None);
        if put.is_ok() {
            assert!(calls > 2, "too few calls for a meaningful test");
            break;
        }
        let is_key_there = !world.keys.lock().keys.is_empty();
        let listed: &[Slot] = if is_key_there { &[SLOT] } else { &[] };
        assert_eq!(vault.list().expect("lists"), listed, "after {calls}");
        drop(vault);
        let vault = world.open("mem").expect("opens");
        vault.put(SLOT, &secret()).expect("kept");
        assert!(vault.get(SLOT).expect("held").matches(&secret()));
        assert_eq!(world.keys.lock().keys.len(), 1, "after {calls}");
    }
}

#[test]
fn a_failed_destruction_stays_listed_and_can_be_retried() {
    for calls in 0.. {
        let world = World::new(0);
        let vault = world.create();
        vault.put(SLOT, &secret()).expect("kept");
        world.fail_after(Some(calls));
        let destroyed = vault.destroy(SLOT);
        world.fail_after(None);
        if destroyed.is_ok() {
            assert!(calls > 2, "too few calls for a meaningful test");
            break;
        }
        assert_eq!(vault.list().expect("lists"), [SLOT], "after {calls}");
        assert_eq!(vault.destroy(SLOT).expect("destroyed"), Destroyed::Now);
        assert_eq!(vault.list().expect("lists"), []);
    }
}

#[test]
fn identity_is_available_while_a_call_waits_for_the_backend() {
    let world = World::new(0);
    let vault = world.create();
    vault.put(SLOT, &secret()).expect("kept");
    let _call = vault.lock();
    assert_eq!(vault.identity().1, 1);
}

#[test]
fn a_backend_that_does_not_delete_is_detected() {
    let world = World::new(0);
    let vault = world.create();
    vault.put(SLOT, &secret()).expect("kept");
    world.keys.lock().ignores_deletes = true;
    assert_matches!(vault.destroy(SLOT), Err(VaultError::Undeleted(SLOT)));
    assert_eq!(vault.list().expect("lists"), [SLOT]);
    assert!(vault.get(SLOT).expect("held").matches(&secret()));
}

#[test]
fn a_slot_is_pending_until_the_copies_of_its_key_expire() {
    let world = World::new(30);
    let vault = world.create();
    vault.put(SLOT, &secret()).expect("kept");
    let until = TimeMs(1030 * DAY);
    assert_eq!(
        vault.destroy(SLOT).expect("deleted"),
        Destroyed::Pending { until }
    );
    assert_matches!(vault.get(SLOT), Err(VaultError::Dead(_)));
    assert_matches!(vault.put(SLOT, &secret()), Err(VaultError::Dead(_)));
    world.days_pass(29);
    assert_eq!(
        vault.destroy(SLOT).expect("deleted"),
        Destroyed::Pending { until }
    );
    drop(vault);
    let vault = world.open("mem").expect("opens");
    assert_eq!(vault.list().expect("lists"), [SLOT]);
    world.days_pass(1);
    assert_eq!(vault.list().expect("lists"), []);
    assert_eq!(vault.destroy(SLOT).expect("gone"), Destroyed::Now);
    assert_matches!(vault.get(SLOT), Err(VaultError::NotFound(_)));
}

#[test]
fn copies_of_unknown_retention_expire_only_once_a_period_is_given() {
    let mut world = World::new(0);
    world.retention = None;
    let vault = world.create();
    vault.put(SLOT, &secret()).expect("kept");
    assert_matches!(vault.destroy(SLOT), Ok(Destroyed::Pending { .. }));
    assert!(world.keys.lock().keys.is_empty());
    world.days_pass(3000);
    assert_eq!(vault.list().expect("lists"), [SLOT]);
    drop(vault);
    // The period counts from the deletion.
    world.retention = Some(Duration::from_millis(3001 * DAY));
    let vault = world.open("mem").expect("opens");
    assert_eq!(vault.list().expect("lists"), [SLOT]);
    world.days_pass(1);
    assert_eq!(vault.list().expect("lists"), []);
}

#[test]
fn a_reappearing_key_is_deleted_and_its_copies_expire_later() {
    let world = World::new(30);
    let vault = world.create();
    vault.put(SLOT, &secret()).expect("kept");
    let backup: Vec<_> = world
        .keys
        .lock()
        .keys
        .iter()
        .map(|(at, key)| (*at, key.clone()))
        .collect();
    vault.destroy(SLOT).expect("deleted");
    world.days_pass(31);
    world.keys.lock().keys.extend(backup);
    assert_eq!(vault.list().expect("lists"), [SLOT]);
    let until = TimeMs(1061 * DAY);
    assert_eq!(
        vault.destroy(SLOT).expect("deleted"),
        Destroyed::Pending { until }
    );
    assert!(world.keys.lock().keys.is_empty());
}

#[test]
fn a_slot_stops_being_pending_when_its_key_reappears() {
    let world = World::new(30);
    let vault = world.create();
    let other = Slot { epoch: 4, attempt: 1 };
    vault.put(SLOT, &secret()).expect("kept");
    vault.put(other, &secret()).expect("kept");
    assert_eq!(vault.pending().expect("lists"), []);
    let backup = world.keys.lock().keys.clone();
    vault.destroy(SLOT).expect("deleted");
    assert_eq!(vault.pending().expect("lists"), [SLOT]);
    assert_eq!(vault.list().expect("lists"), [SLOT, other]);
    world.keys.lock().keys.extend(backup);
    assert_eq!(vault.pending().expect("lists"), []);
    assert_eq!(vault.list().expect("lists"), [SLOT, other]);
}

#[test]
fn a_clock_jump_does_not_end_retention_early() {
    let world = World::new(30);
    let vault = world.create();
    vault.put(SLOT, &secret()).expect("kept");
    // This node's clock is ten days behind when the key is deleted, and then far ahead.
    let until = TimeMs(1040 * DAY);
    vault.time_passed(TimeMs(1010 * DAY));
    assert_eq!(
        vault.destroy(SLOT).expect("deleted"),
        Destroyed::Pending { until }
    );
    world.days_pass(1000);
    assert_eq!(vault.list().expect("lists"), [SLOT]);
    vault.time_passed(until);
    assert_eq!(vault.list().expect("lists"), []);
}

#[test]
fn a_slot_whose_expiry_cannot_be_recorded_stays_listed() {
    let world = World::new(30);
    let vault = world.create();
    let unknown = Slot { epoch: 4, attempt: 1 };
    vault.put(SLOT, &secret()).expect("kept");
    vault.put(unknown, &secret()).expect("kept");
    drop(vault);
    let mut catalog = Catalog::decode(&std::fs::read(world.path()).expect("reads")).expect("whole");
    // Simulate a rollback of the catalog to a copy that predates the slot.
    catalog.set(unknown, None);
    let until = TimeMs(1030 * DAY);
    for epoch in (1000..).take(PENDING_MAX) {
        catalog.set(Slot { epoch, attempt: 1 }, Some(State::Pending { until }));
    }
    std::fs::write(world.path(), catalog.encode()).expect("writes");
    let vault = world.open("mem").expect("opens");
    for slot in [SLOT, unknown, SLOT, unknown] {
        let refused = vault.destroy(slot).expect_err("the catalog is full");
        assert!(matches!(refused, VaultError::Full) && refused.is_transient());
        assert_eq!(vault.list().expect("lists")[..2], [SLOT, unknown]);
    }
    world.days_pass(30);
    let until = TimeMs(1060 * DAY);
    for slot in [SLOT, unknown] {
        assert_eq!(
            vault.destroy(slot).expect("deleted"),
            Destroyed::Pending { until }
        );
    }
}

#[test]
fn a_catalog_of_another_provider_is_refused() {
    let world = World::new(0);
    drop(world.create());
    assert!(matches!(world.open("other"), Err(VaultError::Damaged(_))));
    let other = World::new(0);
    assert!(matches!(other.open("mem"), Err(VaultError::Io { .. })));
}

#[test]
fn e18_every_bit_of_the_catalog_matters() {
    let world = World::new(0);
    let vault = world.create();
    vault.put(SLOT, &secret()).expect("kept");
    let good = std::fs::read(world.path()).expect("reads");
    assert!(Catalog::decode(&good).is_some_and(|catalog| catalog.encode() == good));
    for bit in 0..good.len() * 8 {
        let mut bad = good.clone();
        bad[bit / 8] ^= 1 << (bit % 8);
        assert!(Catalog::decode(&bad).is_none(), "bit {bit}");
    }
    for length in 0..good.len() {
        assert!(Catalog::decode(&good[..length]).is_none(), "{length} bytes");
    }
}

#[test]
fn a_write_interrupted_by_a_crash_has_no_effect() {
    let world = World::new(0);
    let vault = world.create();
    vault.put(SLOT, &secret()).expect("kept");
    drop(vault);
    std::fs::write(world.path().with_extension("unfinished"), b"half a cata").expect("writes");
    let vault = world.open("mem").expect("opens");
    assert!(vault.get(SLOT).expect("held").matches(&secret()));
    vault.destroy(SLOT).expect("destroyed");
    assert_eq!(vault.list().expect("lists"), []);
}

#[test]
fn another_slots_secret_is_not_returned() {
    let world = World::new(0);
    let vault = world.create();
    let other = Slot { epoch: 4, attempt: 1 };
    vault.put(SLOT, &secret()).expect("kept");
    drop(vault);
    let mut catalog = Catalog::decode(&std::fs::read(world.path()).expect("reads")).expect("whole");
    let state = catalog.get(SLOT).cloned();
    catalog.set(other, state);
    std::fs::write(world.path(), catalog.encode()).expect("writes");
    let vault = world.open("mem").expect("opens");
    assert!(vault.get(SLOT).expect("held").matches(&secret()));
    assert_matches!(vault.get(other), Err(VaultError::Dead(_)));
}

const RESTORER: Claimant = Claimant {
    node: 4,
    spki_sha256: [4; 32],
};
const LATER: Slot = Slot { epoch: 4, attempt: 2 };

impl World {
    /// A vault with a secret in [`SLOT`], and the copy of that.
    fn with_copy(&self) -> (WrappedVault<MemKeys>, LostVault) {
        let vault = self.create();
        vault.put(SLOT, &secret()).unwrap();
        let copy = vault.copy(SLOT).unwrap().unwrap();
        let lost = LostVault::open(&copy, "mem", || Ok(self.keys.clone()), self.retention());
        (vault, lost.unwrap().unwrap())
    }
}

#[test]
fn a_copy_opens_only_until_its_slot_is_destroyed() {
    let (_vault, lost) = World::new(0).with_copy();
    assert!(
        lost.claim(RESTORER, &[])
            .unwrap()
            .get(SLOT)
            .unwrap()
            .matches(&secret())
    );

    let world = World::new(30);
    let (vault, lost) = world.with_copy();
    vault.destroy(SLOT).unwrap();
    assert_eq!(vault.copy(SLOT).unwrap(), None);
    assert_eq!(lost.slots().unwrap(), []);
    let read = lost.claim(RESTORER, &[]).unwrap().get(SLOT);
    assert_matches!(read, Err(VaultError::Dead(SLOT)));
}

#[test]
fn a_claimed_vault_stores_destroys_and_lists_nothing() {
    let world = World::new(0);
    let (vault, lost) = world.with_copy();
    lost.claim(RESTORER, &[]).unwrap();
    for error in [
        vault.put(LATER, &secret()).unwrap_err(),
        vault.destroy(SLOT).unwrap_err(),
        vault.list().unwrap_err(),
    ] {
        assert!(
            matches!(error, VaultError::Claimed(4)) && !error.is_transient(),
            "{error}"
        );
    }
    assert_eq!(lost.slots().unwrap(), [SLOT]);
}

#[test]
fn a_second_restore_must_declare_the_first_one_lost() {
    let (_vault, lost) = World::new(0).with_copy();
    lost.claim(RESTORER, &[]).unwrap();
    let same_id = Claimant {
        spki_sha256: [5; 32],
        ..RESTORER
    };
    let other = Claimant { node: 7, ..same_id };
    assert!(matches!(lost.claim(same_id, &[4]), Err(VaultError::Claimed(4))));
    assert!(matches!(lost.claim(other, &[]), Err(VaultError::Claimed(4))));
    lost.claim(RESTORER, &[]).unwrap();
    lost.claim(other, &[4]).unwrap();
    assert!(matches!(lost.claim(RESTORER, &[]), Err(VaultError::Claimed(7))));
}

#[test]
fn emptying_needs_the_claim_and_includes_keys_that_the_copy_lacks() {
    let until = TimeMs(1030 * DAY);
    for (retention, destroyed) in [
        (Some(0), Some(Destroyed::Now)),
        (Some(30), Some(Destroyed::Pending { until })),
        (None, None),
    ] {
        let mut world = World::new(0);
        world.retention = retention.map(|days| Duration::from_millis(days * DAY));
        let (vault, lost) = world.with_copy();
        vault.put(LATER, &secret()).unwrap();
        assert_eq!(lost.empty(RESTORER).unwrap(), None);
        lost.claim(RESTORER, &[]).unwrap();

        world.keys.lock().ignores_deletes = true;
        assert_matches!(lost.empty(RESTORER), Err(VaultError::Undeleted(SLOT)));
        world.keys.lock().ignores_deletes = false;
        let emptied = lost.empty(RESTORER).unwrap().unwrap();
        assert_eq!(
            (emptied.deleted, emptied.destroyed),
            (vec![SLOT, LATER], destroyed)
        );
        assert_eq!(lost.slots().unwrap(), []);
        assert_matches!(vault.list(), Err(VaultError::Claimed(4)));
    }
}

#[test]
fn a_claim_during_a_put_keeps_the_share_out_of_the_catalog() {
    let world = World::new(0);
    let (vault, _) = world.with_copy();
    world.keys.lock().appears_at_wrap = Some(RESTORER.key(vault.identity().0));
    assert_matches!(vault.put(LATER, &secret()), Err(VaultError::Claimed(4)));
    assert_eq!(vault.copy(LATER).unwrap(), None);
}
