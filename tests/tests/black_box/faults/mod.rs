//! Crashes, partitions and failing disks.

mod disks;
mod kill_loop;
pub(crate) mod partition;
pub(crate) mod rollback;
mod slow_links;
mod soak;
pub(crate) mod steps;
mod uncallable;
