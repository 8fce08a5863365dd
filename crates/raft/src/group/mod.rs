//! A group on this node: what the layers above see of Raft.

mod barrier;
mod canvass;
mod claim;
mod handle;
mod leadership;
mod membership;
mod propose;
mod reach;
mod renewal;
mod standing;
mod status;
pub(crate) use barrier::{Barrier, RoundError};
pub use handle::GroupHandle;
pub(crate) use handle::{GroupInner, Heard};
pub use leadership::GroupFailure;
pub(crate) use leadership::watch_leadership;
pub use reach::Removal;
pub use renewal::RenewalError;
pub(crate) use standing::stand_early;
pub use status::{GroupStatus, Leadership, Members, Replication};
