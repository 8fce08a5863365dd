//! The faults that the model finds, and that are not fixed yet. A sequence continues after one of them.

/// A difference between the nodes and the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Known {
    /// A person whose erasure is waiting cannot withdraw, object or be restricted.
    WaitingPersonCannotDecide,
    /// A recipient is not notified to stop while the person's erasure is waiting.
    FenceHidesNotifications,
    /// A changed title is served after the end of the purpose for which it was set.
    TitleOutlivesPurpose,
}
