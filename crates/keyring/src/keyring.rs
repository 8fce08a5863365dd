//! The keyring: whether this node currently holds keys, and which root wraps them.

use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::time::Duration;

use eunoe_core::StateView;
use eunoe_core::control::{self, EpochRow};
use eunoe_crypto::{KeyArena, RootKey};
use eunoe_search::SearchIndex;
use eunoe_types::Kid;

use crate::held::HeldKeys;
use crate::in_flight::InFlight;
use crate::limits::KeyringLimits;
use crate::{KeyringError, Lease, LeaseClock, RootInFlight, Unsealed};

/// The keys that this node currently holds, if any.
pub struct Keyring {
    arena: KeyArena,
    limits: KeyringLimits,
    lease: Lease,
    in_flight: InFlight,
    update_lock: Mutex<()>,
    state: RwLock<State>,
    /// With `changed`, notifies waiters when the keys are replaced or dropped.
    changing: Mutex<()>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    unsealed: Option<Arc<Unsealed>>,
    /// A root that may become the current one.
    next: Option<(RootKey, RootInFlight)>,
    /// Keys that are not used for new work, but that work in progress may still hold.
    former: Vec<HeldKeys>,
}

impl State {
    /// Replaces the keys in use, or removes them.
    fn change(&mut self, unsealed: Option<Arc<Unsealed>>) {
        self.former.retain(HeldKeys::any);
        let former = std::mem::replace(&mut self.unsealed, unsealed);
        self.former.extend(former.map(|former| former.held()));
    }
}

/// The outcome of reconciling with the applied state.
#[derive(Debug, PartialEq, Eq)]
pub enum Reconciled {
    /// Nothing changed.
    Unchanged,
    /// The keyring holds no keys, so it did not read the fences.
    NoKeys,
    /// Keys were fenced. Others may have been reinstated.
    Fenced,
    /// Keys were reinstated.
    Reinstated,
    /// A new root is in use. The previous root and everything unwrapped with it were dropped.
    Switched,
    /// The current root changed and this node does not hold it, so the keyring is sealed.
    Sealed,
}

impl Keyring {
    /// Creates a sealed keyring that stores its keys in `arena`.
    pub fn new(arena: KeyArena, limits: KeyringLimits, clock: Arc<dyn LeaseClock>) -> Self {
        Self {
            arena,
            limits,
            lease: Lease::new(clock),
            in_flight: InFlight::default(),
            update_lock: Mutex::new(()),
            state: RwLock::default(),
            changing: Mutex::default(),
            changed: Condvar::new(),
        }
    }

    /// The memory that keys are stored in.
    pub fn arena(&self) -> &KeyArena {
        &self.arena
    }

    /// The lease under which keys may be used.
    pub fn lease(&self) -> &Lease {
        &self.lease
    }

    /// Returns the keys, or an error if the node is sealed or its lease has expired.
    pub fn unsealed(&self) -> Result<Arc<Unsealed>, KeyringError> {
        let unsealed = self.read().unsealed.clone().ok_or(KeyringError::Sealed)?;
        if self.lease.left_ms() == 0 {
            return Err(KeyringError::LeaseOver);
        }
        Ok(unsealed)
    }

    /// Whether a key is fenced, regardless of the lease. A sealed keyring knows of no fence.
    pub fn is_fenced(&self, kid: &Kid) -> bool {
        self.read()
            .unsealed
            .as_ref()
            .is_some_and(|keys| keys.is_fenced(kid))
    }

    /// Whether the keyring holds a root, regardless of the lease.
    pub fn holds_root(&self) -> bool {
        self.read().unsealed.is_some()
    }

    /// Whether the keyring holds the current root or a candidate for the next one. Either can unwrap keys.
    pub fn holds_any_root(&self) -> bool {
        let state = self.read();
        state.unsealed.is_some() || state.next.is_some()
    }

    fn read(&self) -> RwLockReadGuard<'_, State> {
        self.state.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, State> {
        self.state.write().unwrap_or_else(PoisonError::into_inner)
    }

    /// Serialises updates from the applied state. A caller of [`unseal`](Self::unseal) or
    /// [`reconcile`](Self::reconcile) must acquire this lock before it takes the view. Otherwise keys could
    /// come into use that missed a fence applied in between.
    pub fn update_lock(&self) -> MutexGuard<'_, ()> {
        self.update_lock.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Installs the current root, after checking it against the control group's commitment.
    pub fn unseal(&self, view: &dyn StateView, root: &RootKey) -> Result<(), KeyringError> {
        let epoch = control::epoch(view)?.ok_or(KeyringError::WrongRoot)?;
        if root.commitment() != epoch.root_commit {
            return Err(KeyringError::WrongRoot);
        }
        if control::is_sealed(view)? {
            return Err(KeyringError::Sealed);
        }
        let unsealed = Unsealed::new(&self.arena, self.limits, view, &epoch, root)?;
        self.change(Some(unsealed));
        Ok(())
    }

    /// Registers an incoming root that can unwrap keys of `oldest_epoch` and later: either that epoch's root,
    /// or one generated by an attempt during that epoch. Call it before requesting the root, or as soon as an
    /// unsolicited one arrives.
    ///
    /// # Errors
    ///
    /// [`KeyringError::StaleRoot`] if roots of that epoch are [refused](Self::refuse_before). The caller must
    /// discard the root.
    pub fn expect_root(&self, oldest_epoch: u64) -> Result<RootInFlight, KeyringError> {
        self.in_flight.expect(oldest_epoch).ok_or(KeyringError::StaleRoot)
    }

    /// From now on, rejects roots that can unwrap keys from before this epoch. Call it before reading the
    /// vault for an attestation. Once [`former_is_gone`](Self::former_is_gone) is true, every root accepted
    /// earlier is in the vault, and no more can arrive.
    pub fn refuse_before(&self, epoch: &EpochRow) {
        self.in_flight.refuse_before(epoch.epoch);
        let mut state = self.write();
        let is_changing_over = state.unsealed.as_ref().is_some_and(|keys| !keys.is_of(epoch));
        if !is_changing_over {
            state.next.take_if(|(_, held)| held.oldest_epoch() < epoch.epoch);
        }
    }

    /// Permanently rejects all roots and drops every key.
    pub fn retire(&self) {
        self.in_flight.refuse_before(u64::MAX);
        self.seal();
    }

    /// Whether no key is in memory. A root may still be in flight.
    pub fn is_wiped(&self) -> bool {
        let state = self.read();
        let former = state.former.iter().any(HeldKeys::any);
        !former && state.unsealed.is_none() && state.next.is_none()
    }

    /// Whether no key, root or part of a root is in memory.
    pub fn is_empty(&self) -> bool {
        self.is_wiped() && !self.in_flight.any_before(u64::MAX)
    }

    fn change(&self, unsealed: Option<Unsealed>) {
        self.write().change(unsealed.map(Arc::new));
        self.notify_waiters();
    }

    /// Wakes the threads that wait for the keys to change.
    fn notify_waiters(&self) {
        let _changing = self.changing.lock().unwrap_or_else(PoisonError::into_inner);
        self.changed.notify_all();
    }

    /// Returns the keys that replace `stale`, for a caller that found the state already at another epoch. The
    /// thread that applied the switch is about to reconcile the keyring. This blocks until it has, which
    /// takes milliseconds, and for at most `timeout`.
    pub fn wait_for_replacement(
        &self,
        stale: &Arc<Unsealed>,
        timeout: Duration,
    ) -> Result<Arc<Unsealed>, KeyringError> {
        let changing = self.changing.lock().unwrap_or_else(PoisonError::into_inner);
        let is_stale = |_: &mut ()| {
            let state = self.read();
            state.unsealed.as_ref().is_some_and(|now| Arc::ptr_eq(now, stale))
        };
        let waited = self.changed.wait_timeout_while(changing, timeout, is_stale);
        let (changing, ended) = waited.unwrap_or_else(PoisonError::into_inner);
        drop(changing);
        if ended.timed_out() {
            return Err(KeyringError::StaleRoot);
        }
        self.unsealed()
    }

    /// Stores a candidate for the next root, replacing any earlier candidate.
    ///
    /// # Errors
    ///
    /// [`KeyringError::LeaseOver`] if the lease expired while the root was in flight. The root is dropped.
    pub fn keep_next(&self, root: RootKey, held: RootInFlight) -> Result<(), KeyringError> {
        let mut state = self.write();
        // Check under the lock, so that a check after the lease expires finds every root that was stored
        // before then.
        if self.lease.left_ms() == 0 {
            return Err(KeyringError::LeaseOver);
        }
        state.next = Some((root, held));
        Ok(())
    }

    /// Catches up with the applied state: reads new fences, switches to the next root, or seals the keyring.
    /// Call it after every apply and snapshot install of the control group, before publishing the new
    /// position (docs/design/erasure.md, rule R4).
    pub fn reconcile(&self, view: &dyn StateView) -> Result<Reconciled, KeyringError> {
        if self.holds_any_root() && control::is_sealed(view)? {
            self.seal();
            return Ok(Reconciled::Sealed);
        }
        let Some(unsealed) = self.read().unsealed.clone() else {
            return Ok(Reconciled::NoKeys);
        };
        let epoch = control::epoch(view)?.ok_or(KeyringError::WrongRoot)?;
        if unsealed.is_of(&epoch) {
            let changes = unsealed.refresh_fences(view)?;
            return Ok(match changes.fenced.is_empty() {
                false => Reconciled::Fenced,
                true if changes.reinstated => Reconciled::Reinstated,
                true => Reconciled::Unchanged,
            });
        }
        let next = self.write().next.take();
        let changed = match next.filter(|(root, _)| root.commitment() == epoch.root_commit) {
            Some((root, _held)) => {
                let next = Unsealed::new(&self.arena, self.limits, view, &epoch, &root)?;
                Some(next.with_search_index_of(&unsealed))
            }
            None => None,
        };
        let reconciled = if changed.is_some() {
            Reconciled::Switched
        } else {
            Reconciled::Sealed
        };
        self.change(changed);
        Ok(reconciled)
    }

    /// Evicts cached keys that are derived from fenced keys. Lookups already refuse to return them. This
    /// takes milliseconds, so call it periodically instead of for each fence. A node's destruction
    /// attestation relies on [`former_is_gone`](Self::former_is_gone), not on this.
    pub fn sweep(&self) {
        let unsealed = self.read().unsealed.clone();
        if let Some(unsealed) = unsealed {
            unsealed.sweep();
        }
    }

    /// Calls `read` with the search index if there is one, regardless of the lease.
    pub fn with_search_index<T>(&self, read: impl FnOnce(&SearchIndex) -> T) -> Option<T> {
        let unsealed = self.read().unsealed.clone()?;
        unsealed.search_index().map(read)
    }

    /// Whether [`former_is_gone`](Self::former_is_gone) waits for [`forget_erased`](Self::forget_erased).
    pub fn has_stale_search_index(&self) -> bool {
        let state = self.read();
        state
            .unsealed
            .as_ref()
            .is_some_and(|keys| keys.has_stale_search_index())
    }

    /// Wipes from the search index what derives from erased keys. This reads the whole index.
    pub fn forget_erased(&self, view: &dyn StateView) -> Result<(), KeyringError> {
        let unsealed = self.read().unsealed.clone();
        unsealed.map_or(Ok(()), |keys| keys.forget_erased(view))
    }

    /// Drops every key. Tasks that already hold a key finish their work with it.
    pub fn seal(&self) {
        let mut state = self.write();
        state.change(None);
        state.next = None;
        drop(state);
        self.notify_waiters();
    }

    /// Whether only keys of this epoch remain in memory, regardless of their owner, and no root that can
    /// unwrap older keys is in flight.
    pub fn former_is_gone(&self, epoch: &EpochRow) -> bool {
        if self.in_flight.any_before(epoch.epoch) {
            return false;
        }
        let state = self.read();
        let mut former = state.former.iter().filter(|former| former.any());
        let is_current = state.unsealed.as_ref().is_none_or(|keys| keys.is_of(epoch));
        is_current && former.all(|former| former.is_of(epoch))
    }
}
