//! A node's events until they are anchored.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::data_dir::AUDIT_SPOOL_FILE;
use eunoe_cluster::env;
use eunoe_cluster::node_error::NodeError;
use eunoe_proto::record::AuditOutcome;
use eunoe_proto::record::audit_spool_entry::Change;
use eunoe_types::{Kid, Role, TenantId, TimeMs};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::counters::Counters;
use super::event::Event;
use super::rate::Rate;
use super::spool::Spool;
use crate::telemetry::is_due;

const PLATFORM_BURST: u32 = 100_000;
const PLATFORM_PERIOD: Duration = Duration::from_secs(10);

/// Takes the events of one node.
pub(crate) struct Trail {
    pub(super) shared: Arc<NodeContext>,
    pub(super) spool: Arc<Spool>,
    counters: Mutex<Counters>,
    /// Limits the events of platforms, which one tenant could otherwise use to grow the control group.
    of_platforms: Mutex<Rate>,
    calls: AtomicU64,
    /// Notified of new events.
    pub(super) wake: Notify,
    /// Held while a batch is anchored.
    pub(super) turn: tokio::sync::Mutex<()>,
}

impl Trail {
    /// Opens the node's spool.
    pub(crate) async fn open(shared: &Arc<NodeContext>) -> Result<Arc<Self>, NodeError> {
        let path = shared.config.data_dir.join(AUDIT_SPOOL_FILE);
        let (spool, has_lost) = shared.blocking(move || Spool::open(path)).await?;
        let trail = Self {
            shared: Arc::clone(shared),
            spool: Arc::new(spool),
            counters: Mutex::new(Counters::new(Instant::now())),
            of_platforms: Mutex::new(Rate::new(PLATFORM_BURST, PLATFORM_PERIOD, Instant::now())),
            calls: AtomicU64::new(1),
            wake: Notify::new(),
            turn: tokio::sync::Mutex::new(()),
        };
        if has_lost {
            let ending = (AuditOutcome::Unspecified, "unclean_stop");
            trail.end(
                0,
                Event {
                    action: "Gap",
                    ending,
                    ..Event::default()
                },
                trail.now(),
            );
        }
        // From now on the file shows a crash.
        trail.sync().await;
        Ok(Arc::new(trail))
    }

    pub(super) fn now(&self) -> TimeMs {
        self.shared
            .groups()
            .map_or_else(|_| env::now(), |groups| groups.clock().date_or_own())
    }

    pub(super) fn counters(&self) -> MutexGuard<'_, Counters> {
        self.counters.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a tenant's key id, if it has one and this node can look it up.
    pub(super) fn tenant(&self, name: &TenantId) -> Option<Kid> {
        let keys = self.shared.keyring.unsealed().ok()?;
        let groups = self.shared.groups().ok()?;
        let tenant = groups
            .control()
            .with_view(|view| keys.tenant(view, name))
            .ok()?
            .ok()??;
        Some(tenant.key().kid())
    }

    /// Returns the keyed hash of a token's subject, if this node has the root key.
    pub(super) fn user(&self, subject: &str) -> Option<[u8; 32]> {
        Some(self.shared.keyring.unsealed().ok()?.token_subject(subject))
    }

    pub(super) fn count(&self, event: Event) {
        let now = self.now();
        if self.counters().add(event, now) {
            self.wake.notify_one();
        }
    }

    /// Counts a refused TLS handshake.
    pub(crate) fn count_handshake(&self, reason: &'static str) {
        let ending = (AuditOutcome::Denied, reason);
        self.count(Event {
            action: "Handshake",
            ending,
            ..Event::default()
        });
    }

    /// Records that a call is about to run, and returns its number.
    pub(super) fn start(&self, event: Event, now: TimeMs) -> u64 {
        let call = self.calls.fetch_add(1, Ordering::Relaxed);
        self.spool
            .record(call, Change::Started(event.stored(now, TimeMs(0), 1)));
        call
    }

    /// Records how a call has ended. It is only counted if it had no effect, or if there are too many events.
    pub(super) fn end(&self, call: u64, event: Event, started: TimeMs) {
        let has_no_effect = matches!(event.ending.0, AuditOutcome::Denied | AuditOutcome::Failure);
        let is_too_fast = || {
            let mut rate = self.of_platforms.lock().unwrap_or_else(PoisonError::into_inner);
            event.credential.role == Some(Role::Platform) && !rate.allows(1, Instant::now())
        };
        if has_no_effect || self.spool.is_full() || is_too_fast() {
            self.count(event);
            self.spool.record(call, Change::Counted(true));
        } else {
            self.spool
                .record(call, Change::Ended(event.stored(started, self.now(), 1)));
        }
        self.wake.notify_one();
    }

    /// Makes the spool durable, and returns whether that succeeded.
    pub(super) async fn sync(&self) -> bool {
        let spool = Arc::clone(&self.spool);
        let synced = self.shared.blocking(move || spool.sync()).await;
        if let Ok(Err(error)) = &synced {
            log_failure(&format!(
                "cannot write the file {AUDIT_SPOOL_FILE}: {}",
                error.kind()
            ));
        }
        matches!(synced, Ok(Ok(())))
    }
}

/// Logs a cause at most once a minute.
fn log_failure(cause: &str) {
    if let Some(times) = is_due(cause) {
        tracing::warn!(times, "audit events are not durable: {cause}");
    }
}
