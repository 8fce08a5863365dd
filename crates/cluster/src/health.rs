//! The health of a node, and the first fault that stops it.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use eunoe_types::Fault;
use tokio::sync::watch;

/// The node's lifecycle state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HealthState {
    /// Not serving yet, for this reason.
    Starting(&'static str),
    /// Serving.
    Serving,
    /// Accepting no new work before shutting down.
    Draining,
    /// Permanently faulted, for this reason.
    Faulted(&'static str),
}

/// The reason why a running node is not ready.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Impairment {
    /// A problem of the node or of a group. The node still responds, so that callers get an error with a
    /// cause.
    Unready(&'static str),
    /// Too many voters of the data groups are suspended. The rest are not a majority, so messages can be
    /// neither written nor read.
    Suspended {
        /// Number of suspended voters.
        suspended: usize,
        /// Total number of voters.
        voters: usize,
    },
}

impl fmt::Display for Impairment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unready(reason) => f.write_str(reason),
            Self::Suspended { suspended, voters } => write!(
                f,
                "{suspended} of {voters} voters are suspended: messages cannot be written or read until \
                 enough of them are admitted again"
            ),
        }
    }
}

/// The node's health, as reported by the probes. Clones share it.
#[derive(Clone, Debug)]
pub struct Health {
    state: Arc<watch::Sender<HealthState>>,
    impaired: Arc<Mutex<Option<Impairment>>>,
}

impl Default for Health {
    fn default() -> Self {
        let initial = HealthState::Starting("the process has started");
        Self {
            state: Arc::new(watch::Sender::new(initial)),
            impaired: Arc::default(),
        }
    }
}

impl Health {
    /// Sets the state. [`HealthState::Faulted`] is final.
    pub fn set(&self, state: HealthState) {
        self.state.send_if_modified(|current| {
            let changes = *current != state && !matches!(current, HealthState::Faulted(_));
            if changes {
                *current = state;
            }
            changes
        });
    }

    /// Returns the current state.
    pub fn get(&self) -> HealthState {
        *self.state.borrow()
    }

    /// Returns a receiver for state changes.
    pub fn watch(&self) -> watch::Receiver<HealthState> {
        self.state.subscribe()
    }

    /// Sets or clears the impairment, which is independent of the state. Returns whether it changed.
    pub fn impair(&self, reason: Option<Impairment>) -> bool {
        let mut impaired = self.impaired.lock().unwrap_or_else(PoisonError::into_inner);
        std::mem::replace(&mut *impaired, reason) != reason
    }

    /// Returns the current impairment.
    pub fn impaired(&self) -> Option<Impairment> {
        *self.impaired.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Collects faults. The node shuts down when one is reported.
#[derive(Clone, Default)]
pub struct Faults {
    first: Arc<watch::Sender<Option<String>>>,
}

impl Faults {
    /// Reports a fault. Only the first is retained.
    pub fn raise(&self, fault: &Fault) {
        tracing::error!(fault = %fault, "this node has faulted and is shutting down");
        let text = fault.to_string();
        self.first.send_if_modified(|first| {
            let is_first = first.is_none();
            first.get_or_insert(text);
            is_first
        });
    }

    /// Waits for the first fault.
    pub async fn raised(&self) -> String {
        let mut first = self.first.subscribe();
        loop {
            if let Some(fault) = first.borrow_and_update().clone() {
                return fault;
            }
            if first.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }
}
