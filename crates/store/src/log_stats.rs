//! Log counters, for metrics and for the watchdog that detects a hung disk.

/// A snapshot of a log's counters. All but the last two are monotonic.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogStats {
    /// Syncs of segment files.
    pub syncs: u64,
    /// Batches written.
    pub batches: u64,
    /// Bytes written, checkpoints included.
    pub bytes: u64,
    /// Records written.
    pub records: u64,
    /// Records of lagging groups that were rewritten so that old segments can be removed.
    pub relocated: u64,
    /// Calls completed.
    pub calls: u64,
    /// Total time from call to completion over all completed calls, in microseconds.
    pub wait_us: u64,
    /// Age of the oldest unfinished call, in microseconds. If it keeps growing, the disk is hung.
    pub stalled_us: u64,
}
