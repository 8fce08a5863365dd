//! Erasures that a legal hold, a restore, a move or their tenant's erasure keeps from starting
//! (docs/design/erasure.md#deferral).

use eunoe_types::{ErasureId, Fault, Kid, TimeMs, limits};

use super::command::RequestErasure;
use crate::encoding::{List, row, variants};
use crate::state_view::decoded;
use crate::{Capability, StateView, table};

/// What an erasure in the state [`Deferred`](super::row::ErasureState::Deferred) will start with. A key has at most one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Deferral {
    /// All its requests as one, with the id, the time and the requester of the first.
    pub request: RequestErasure,
    /// Whether a second caller has requested it.
    pub is_joined: bool,
    /// Since when its target takes new messages, which no requester meant. `None` while its person is restricted.
    pub lifted: Option<TimeMs>,
    /// If it replaces a fenced erasure: the index of that fence in the transparency log. No requester meant a later key.
    pub fence_leaf: Option<u64>,
}

row! { Deferral { request, is_joined, lifted, fence_leaf } }

impl Deferral {
    /// Returns that of a first request.
    pub fn new(request: RequestErasure) -> Self {
        Self {
            request,
            is_joined: false,
            lifted: None,
            fence_leaf: None,
        }
    }

    pub(crate) fn key(target: &Kid) -> Vec<u8> {
        table::key(table::DEFERRAL, &[target.as_bytes()])
    }

    /// Adds a later request by the rule for fenced erasures: it is no later than either asked for, and a second
    /// requester makes it final.
    pub(super) fn join(self, later: Self) -> Self {
        let first = self.request;
        let new = later.request;
        Self {
            is_joined: self.is_joined || later.is_joined || first.requester != new.requester,
            request: RequestErasure {
                hold_s: first.hold_s.min(new.hold_s),
                urgent: first.urgent || new.urgent,
                same_name_keys: new.same_name_keys,
                // The commitment to a nonce is bound to the id.
                nonce: first.nonce.or(new.nonce.filter(|_| new.id == first.id)),
                ..first
            },
            lifted: later.lifted,
            fence_leaf: later.fence_leaf,
        }
    }
}

/// A change of a deferral. It is part of a write of records, so that the person's restriction changes with it. A request
/// with the deferral's id starts it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeferralStep {
    /// Records a request, or joins it to the deferral of its target.
    Defer(Deferral),
    /// Cancels a waiting erasure, and defers this request in its place.
    Replace {
        /// The waiting erasure.
        waiting: ErasureId,
        /// The same request under a new id.
        request: RequestErasure,
    },
    /// Notes that these targets take new messages again.
    Lift {
        /// Their keys.
        targets: Vec<Kid>,
    },
    /// Cancels an erasure unless it has started.
    Cancel {
        /// Its id.
        id: ErasureId,
        /// Whether a second caller's request may be dropped.
        despite_join: bool,
    },
}

variants! {
    DeferralStep {
        1 => Defer(deferral),
        2 => Replace { waiting, request },
        3 => Lift { targets: List(limits::PIN_KEYS_MAX) },
        4 => Cancel { id, despite_join },
    }
}

/// Returns the deferred erasure of a key.
pub fn deferral(view: &dyn StateView, target: &Kid) -> Result<Option<Deferral>, Fault> {
    decoded(view, &Deferral::key(target), Deferral::decode)
}

/// Returns whether every node can apply a [`DeferralStep`].
pub fn has_deferrals(view: &dyn StateView) -> Result<bool, Fault> {
    Capability::Deferrals.is_enabled(view)
}
