//! Crashes, partitions and failing disks.

mod disks;
mod kill_loop;
pub(crate) mod partition;
mod rollback;
mod soak;
pub(crate) mod steps;
mod uncallable;
