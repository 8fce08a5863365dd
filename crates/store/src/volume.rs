//! The space on a file system.

use std::path::Path;

/// A file system's space in bytes. Blocks that are reserved for root count as neither, as in `df`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Volume {
    /// What files occupy.
    pub used: u64,
    /// What this process can still write.
    pub available: u64,
}

impl Volume {
    /// Measures the file system of a path. `None` if it reports no size.
    pub fn of(path: &Path) -> Option<Self> {
        let found = rustix::fs::statvfs(path).ok().filter(|it| it.f_blocks > 0)?;
        let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
        Some(Self {
            used: bytes(found.f_blocks.saturating_sub(found.f_bfree)),
            available: bytes(found.f_bavail),
        })
    }

    /// Both together.
    pub fn size(self) -> u64 {
        self.used.saturating_add(self.available)
    }
}
