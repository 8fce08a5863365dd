//! Scheduled backup sets, which share their unchanged files (ADR 0050). Earlier releases never read this directory.
//!
//! ```text
//! series/<realm>/REALM
//! series/<realm>/PROBE                          shows that a node can write, and is deleted at once
//! series/<realm>/<kind>/DAMAGED                 which files a drill has put in doubt, also of other sets
//! series/<realm>/<kind>/files/<upload>-<hash>   never changed
//! series/<realm>/<kind>/sets/<upload>_<name>    a manifest, written last and removed first
//! series/<realm>/keys/log/<segment>             entries of the control group's log, see `archive`
//! ```
//!
//! Only the control group's leader writes and prunes. A set reuses only files of the newest set, which pruning keeps.

mod archive;
mod names;
mod objects;
mod pruning;
#[cfg(test)]
mod pruning_test;
mod writing;

pub use archive::{Segment, SegmentName};
pub(crate) use names::SetName;
pub use objects::SeriesIndex;
pub use pruning::{Removal, SeriesContents};
pub use writing::{Base, Reuse};
