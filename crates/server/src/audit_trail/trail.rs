//! A node's events until they are anchored.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use eunoe_chat::gate::PolicyGate;
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::data_dir::AUDIT_SPOOL_FILE;
use eunoe_cluster::env;
use eunoe_cluster::node_error::NodeError;
use eunoe_proto::record::audit_spool_entry::Change;
use eunoe_proto::record::{AuditEvent, AuditOutcome};
use eunoe_types::{Kid, Role, TenantId, TimeMs};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::action;
use super::allowance::Allowance;
use super::counters::Counters;
use super::event::{Credential, Details, Event, Recording};
use super::spool::Spool;
use crate::telemetry::is_due;

/// A privileged call whose request has been decoded.
#[derive(Clone, Copy)]
pub(super) struct Call {
    /// Its number in the spool.
    number: u64,
    pub(super) started: TimeMs,
    recording: Recording,
    role: Role,
}

/// Takes the events of one node.
pub(crate) struct Trail {
    pub(super) shared: Arc<NodeContext>,
    pub(super) people: Arc<PolicyGate>,
    pub(super) spool: Arc<Spool>,
    counters: Mutex<Counters>,
    allowance: Mutex<Allowance>,
    calls: AtomicU64,
    /// Notified of new events.
    pub(super) wake: Notify,
    /// Held while a batch is anchored.
    pub(super) turn: tokio::sync::Mutex<()>,
}

impl Trail {
    /// Opens the node's spool.
    pub(crate) async fn open(
        shared: &Arc<NodeContext>,
        people: Arc<PolicyGate>,
    ) -> Result<Arc<Self>, NodeError> {
        let path = shared.config.data_dir.join(AUDIT_SPOOL_FILE);
        let (spool, has_lost) = shared.blocking(move || Spool::open(path)).await?;
        let trail = Self {
            shared: Arc::clone(shared),
            people,
            spool: Arc::new(spool),
            counters: Mutex::new(Counters::new(Instant::now())),
            allowance: Mutex::new(Allowance::new(Instant::now())),
            calls: AtomicU64::new(1),
            wake: Notify::new(),
            turn: tokio::sync::Mutex::new(()),
        };
        if has_lost {
            let gap = Event {
                action: action::GAP,
                ending: (AuditOutcome::Unspecified, "unclean_stop"),
                ..Event::default()
            };
            let now = trail.now();
            trail.spool.record(0, Change::Ended(gap.stored(now, now, 1)));
            trail.wake.notify_one();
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
        self.people.tenant_kid(name).ok()?
    }

    fn allowance(&self) -> MutexGuard<'_, Allowance> {
        self.allowance.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes a read of events, and returns whether it needs an event of its own.
    pub(super) fn is_new_read(&self, reader: &Credential, filters: [u8; 32]) -> bool {
        self.allowance().is_new_read(reader, filters, Instant::now())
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
            action: action::HANDSHAKE,
            ending,
            ..Event::default()
        });
    }

    pub(super) fn new_call(&self, recording: Recording, role: Role) -> Call {
        Call {
            number: self.calls.fetch_add(1, Ordering::Relaxed),
            started: self.now(),
            recording,
            role,
        }
    }

    /// Records that a call is about to run.
    pub(super) fn start(&self, call: Call, event: AuditEvent) {
        self.spool.record(call.number, Change::Started(event));
    }

    /// Records how a call has ended. It is only counted if it had no effect, or if there are too many events.
    pub(super) fn end(&self, call: Call, event: Event, details: Details) {
        let has_no_effect = matches!(event.ending.0, AuditOutcome::Denied | AuditOutcome::Failure);
        let is_too_fast = || !self.allowance().allows(call.recording, call.role, Instant::now());
        let change = if has_no_effect || self.spool.is_full() || is_too_fast() {
            self.count(event);
            match call.recording {
                Recording::Before | Recording::BeforeIfPossible => Change::Counted(true),
                // The spool does not have the call, so a flood of these writes nothing.
                Recording::After | Recording::AfterRemoval | Recording::AfterNewRead => return,
            }
        } else {
            Change::Ended(event.stored_with(details, call.started, self.now()))
        };
        self.spool.record(call.number, change);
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
