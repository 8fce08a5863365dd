//! Time values. No crate below the server reads a clock.

/// Milliseconds since the Unix epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TimeMs(pub u64);

/// Days since the Unix epoch (UTC): the granularity of retention buckets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Day(pub u32);

/// Milliseconds per day.
const DAY_MS: u64 = 24 * 3_600 * 1_000;

impl TimeMs {
    /// Returns the time `days` days later.
    pub fn after_days(self, days: u32) -> Self {
        Self(self.0.saturating_add(u64::from(days) * DAY_MS))
    }

    /// The UTC day that contains this time.
    pub fn day(self) -> Day {
        Day(u32::try_from(self.0 / DAY_MS).unwrap_or(u32::MAX))
    }
}

impl Day {
    /// The time at which the day ends.
    pub fn end(self) -> TimeMs {
        TimeMs((u64::from(self.0) + 1) * DAY_MS)
    }
}
