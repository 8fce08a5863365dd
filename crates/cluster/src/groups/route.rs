//! How this node reaches a data group. It changes when replicas move, and reads must not go back in time then.

use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};
use std::time::Duration;

use eunoe_raft::{GroupHandle, watch};
use eunoe_types::Fault;

use super::query_error::RemoteError;
use super::remote::RemoteGroup;

/// The route to a group at one instant.
pub(super) enum Route {
    /// Through this node's own replica.
    Local(GroupHandle),
    /// Through the replicas on other nodes.
    Remote(Arc<RemoteGroup>),
}

/// The routes to one data group. It starts with the remote one.
pub(super) struct Routes {
    pub(super) remote: Arc<RemoteGroup>,
    /// A switch waits for the reads in progress.
    local: RwLock<Option<GroupHandle>>,
}

impl Routes {
    pub(super) fn new(remote: RemoteGroup) -> Self {
        Self {
            remote: Arc::new(remote),
            local: RwLock::default(),
        }
    }

    /// The replica in use. The route stays as it is while the guard lives.
    pub(super) fn local(&self) -> RwLockReadGuard<'_, Option<GroupHandle>> {
        self.local.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn now(&self) -> Route {
        self.local()
            .clone()
            .map_or_else(|| Route::Remote(Arc::clone(&self.remote)), Route::Local)
    }

    /// Uses this replica from now on, or none. `then` runs before any of its effects is passed on.
    pub(super) fn switch(&self, replica: Option<GroupHandle>, then: impl FnOnce()) -> Result<(), Fault> {
        let mut local = self.local.write().unwrap_or_else(PoisonError::into_inner);
        if let Some(former) = &*local {
            self.remote.observe(former)?;
        }
        self.remote.is_used.send_replace(replica.is_none());
        *local = replica;
        then();
        Ok(())
    }

    /// Reads the replica in use, unless this node has seen a newer state on another.
    pub(super) fn read<T>(&self, read: impl FnOnce(&GroupHandle) -> Option<T>) -> Option<T> {
        let local = self.local();
        let is_current =
            |replica: &&GroupHandle| replica.applied().unwrap_or_default().index >= self.remote.seen();
        local.as_ref().filter(is_current).and_then(read)
    }

    /// Waits until reads see everything that was committed at the time of the call.
    pub(super) async fn barrier(&self, timeout: Duration) -> Result<(), RemoteError> {
        if let Route::Local(replica) = self.now() {
            // A replica that the group removes gets no more entries.
            let mut is_used = self.remote.is_used.subscribe();
            let passed = tokio::select! {
                biased;
                passed = replica.read_barrier(timeout) => Some(passed),
                () = until(&mut is_used, true) => None,
            };
            match passed {
                Some(Ok(at)) => {
                    self.remote.observe_index(at.index);
                    return Ok(());
                }
                Some(Err(error)) if self.local().is_some() => return Err(error.into()),
                Some(Err(_)) | None => {}
            }
        }
        // Boxed, so that a local barrier does not reserve the memory.
        Box::pin(self.remote.barrier(timeout)).await
    }
}

/// Waits until a flag has a value. Its sender must outlive the call.
pub(super) async fn until(flag: &mut watch::Receiver<bool>, value: bool) {
    let _reached = flag.wait_for(|now| *now == value).await.is_ok();
}
