//! The health of a node, and the first fault that stops it.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use eunoe_types::Fault;
use tokio::sync::watch;

/// Where the node is in its life.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HealthState {
    /// It does not serve yet, for this reason.
    Starting(&'static str),
    /// It serves.
    Serving,
    /// It takes nothing new and will end.
    Draining,
    /// It is unfit, for this reason, for good.
    Faulted(&'static str),
}

/// What keeps a node that runs from being of use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Impairment {
    /// Something of its own, or of a group. It answers all the same, so that callers learn more than that it is gone.
    Unready(&'static str),
    /// Too many voters of the data groups are suspended: the others are no majority, and messages are neither taken nor shown.
    Suspended {
        /// So many,
        suspended: usize,
        /// of so many.
        voters: usize,
    },
}

impl fmt::Display for Impairment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unready(why) => f.write_str(why),
            Self::Suspended { suspended, voters } => write!(
                f,
                "{suspended} of {voters} voters are suspended: no message is taken or shown until enough of them are admitted again"
            ),
        }
    }
}

/// The node's health, as the probes show it. Clones share it.
#[derive(Clone, Debug)]
pub struct Health {
    state: Arc<watch::Sender<HealthState>>,
    impaired: Arc<Mutex<Option<Impairment>>>,
}

impl Default for Health {
    fn default() -> Self {
        let begun = HealthState::Starting("the process has begun");
        Self {
            state: Arc::new(watch::Sender::new(begun)),
            impaired: Arc::default(),
        }
    }
}

impl Health {
    /// Sets the state. After [`HealthState::Faulted`] nothing else counts.
    pub fn set(&self, state: HealthState) {
        self.state.send_if_modified(|current| {
            let changes = *current != state && !matches!(current, HealthState::Faulted(_));
            if changes {
                *current = state;
            }
            changes
        });
    }

    /// The state now.
    pub fn get(&self) -> HealthState {
        *self.state.borrow()
    }

    /// The state, to be waited on.
    pub fn watch(&self) -> watch::Receiver<HealthState> {
        self.state.subscribe()
    }

    /// Says what keeps a node from being of use beside its state, until it is said again; says whether that is something new.
    pub fn impair(&self, why: Option<Impairment>) -> bool {
        let mut impaired = self.impaired.lock().unwrap_or_else(PoisonError::into_inner);
        std::mem::replace(&mut *impaired, why) != why
    }

    /// What keeps it from being of use.
    pub fn impaired(&self) -> Option<Impairment> {
        *self.impaired.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Where faults are reported: the node stops when there is one.
#[derive(Clone, Default)]
pub struct Faults {
    first: Arc<watch::Sender<Option<String>>>,
}

impl Faults {
    /// Reports a fault. The first one counts.
    pub fn raise(&self, fault: &Fault) {
        tracing::error!(fault = %fault, "this node is unfit and stops");
        let text = fault.to_string();
        self.first.send_if_modified(|first| {
            let is_first = first.is_none();
            first.get_or_insert(text);
            is_first
        });
    }

    /// Ends with the first fault.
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
