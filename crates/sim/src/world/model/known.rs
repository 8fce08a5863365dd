//! The faults that the model finds, and that are not fixed yet. A sequence continues after one of them.

/// A difference between the nodes and the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Known {
    /// A person whose erasure is waiting cannot withdraw, object or be restricted.
    WaitingPersonCannotDecide,
    /// A recipient is not notified to stop while the person's erasure is waiting.
    FenceHidesNotifications,
    /// A cancellation drops the second request for a deferred erasure, or the third for a reused reference.
    CancellationDropsRequest,
    /// A lookup misses a person whose erasure is or was deferred.
    LookupMissesDeferredPerson,
    /// An open case does not list its person's erasure.
    CaseLacksErasure,
    /// The conversation of a restricted person is closed as idle.
    ExpiryIgnoresRestriction,
    /// A changed title is served after the end of the purpose for which it was set.
    TitleOutlivesPurpose,
}
