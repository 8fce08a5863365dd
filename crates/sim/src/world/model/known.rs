//! The faults that the model finds, and that are not fixed yet. A sequence continues after one of them.

/// A difference between the nodes and the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Known {
    /// A changed title is served after the end of the purpose for which it was set.
    TitleOutlivesPurpose,
}
