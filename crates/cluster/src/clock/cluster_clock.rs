//! The cluster's time on one node: the dates that it gives to data, and the time by which it may destroy.

use std::sync::{PoisonError, RwLock};

use eunoe_types::{NodeId, TimeMs};

use super::readings::{Clocks, Offset, offset, time_at};
use super::track::{Dating, Stored, TOLERANCE_MS, Track};
use crate::env;
use crate::peer::outcome::ClockReport;

/// A node dates data by its own wall clock while that is this close to the cluster's time.
const OWN_CLOCK_MS_MAX: u64 = 5_000;

/// Why a node has no date for new data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoDate {
    /// The wall clocks are far behind the confirmed time.
    Behind,
    /// The wall clocks are far ahead of the confirmed time, or the node has not read them yet.
    Unconfirmed,
}

/// The clocks as one node saw them in its last round.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClockStatus {
    /// The date that new data gets. `None` if it is refused.
    pub date: Option<TimeMs>,
    /// The time that monotonic clocks, the grace period or an operator have confirmed.
    pub confirmed: TimeMs,
    /// How far the majority's wall clock is ahead of `confirmed`. Negative if it is behind, and 0 within the
    /// tolerance.
    pub unconfirmed_ms: i64,
    /// How long it takes until that difference is confirmed without an operator, if it ever is.
    pub grace_left_ms: Option<u64>,
    /// How far the wall clock of each node that responded is ahead of `date`, or else of `confirmed`.
    pub offsets_ms: Vec<(NodeId, i64)>,
}

/// The cluster's time as this node keeps it.
#[derive(Default)]
pub struct ClusterClock {
    /// `None` before the first round.
    track: RwLock<Option<Track>>,
    walls: RwLock<Vec<(NodeId, Offset)>>,
}

impl ClusterClock {
    pub(crate) fn track(&self) -> Option<Track> {
        *self.track.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn observe(&self, stored: Stored, clocks: &Clocks) {
        let mut walls: Vec<_> = clocks.readings.iter().map(|one| (one.node, one.wall)).collect();
        walls.sort_unstable();
        *self.walls.write().unwrap_or_else(PoisonError::into_inner) = walls;
        let mut track = self.track.write().unwrap_or_else(PoisonError::into_inner);
        *track = Some(Track::next(*track, stored, clocks));
    }

    /// Returns the date for new data. It does not follow a jump of the wall clock.
    ///
    /// # Errors
    ///
    /// If no node's wall clock is plausible.
    pub fn date(&self) -> Result<TimeMs, NoDate> {
        let track = self.track().ok_or(NoDate::Unconfirmed)?;
        let own = env::now();
        let at_ms = env::monotonic_ms();
        match track.dating.clock().map(|clock| time_at(clock, at_ms)) {
            Some(time) if time.0.abs_diff(own.0) <= OWN_CLOCK_MS_MAX => Ok(own),
            Some(time) => Ok(time),
            None if offset(own, at_ms) < track.confirmed => Err(NoDate::Behind),
            None => Err(NoDate::Unconfirmed),
        }
    }

    /// Returns the date, or else this node's wall clock, for work that must not be refused.
    pub fn date_or_own(&self) -> TimeMs {
        self.date().unwrap_or_else(|_| env::now())
    }

    /// Returns the time from which a new waiting period counts: never before the confirmed time.
    pub fn start_of_wait(&self) -> TimeMs {
        self.date_or_own().max(self.confirmed())
    }

    /// Returns the time up to which a waiting period has passed: never after the confirmed time.
    pub(crate) fn end_of_wait(&self) -> TimeMs {
        self.date_or_own().min(self.confirmed())
    }

    /// Returns `time` if it is confirmed within the tolerance, and otherwise the confirmed time.
    pub fn limit(&self, time: TimeMs) -> TimeMs {
        let confirmed = self.confirmed();
        match time.0 <= confirmed.0.saturating_add_signed(TOLERANCE_MS) {
            true => time,
            false => confirmed,
        }
    }

    /// Returns the time by which data may expire.
    pub fn expiry_time(&self) -> TimeMs {
        self.limit(self.date_or_own())
    }

    /// Returns the confirmed time, which is 0 before the first round.
    pub(crate) fn confirmed(&self) -> TimeMs {
        let confirmed = |track: Track| time_at(track.confirmed, env::monotonic_ms());
        self.track().map(confirmed).unwrap_or_default()
    }

    /// Returns what this node reports to its peers.
    pub fn report(&self) -> Option<ClockReport> {
        let track = self.track()?;
        let at_ms = env::monotonic_ms();
        Some(ClockReport {
            confirmations: track.confirmations,
            confirmed: time_at(track.confirmed, at_ms),
            settled: match track.dating {
                Dating::Settled { clock, .. } => Some(time_at(clock, at_ms)),
                Dating::Provisional(_) | Dating::Refused => None,
            },
        })
    }

    /// Returns the state of the clocks, or `None` before the first round.
    pub fn status(&self) -> Option<ClockStatus> {
        let track = self.track()?;
        let at_ms = env::monotonic_ms();
        let dating = track.dating.clock();
        let unconfirmed_ms = track.unconfirmed_ms();
        let reference = dating.unwrap_or(track.confirmed);
        let walls = self.walls.read().unwrap_or_else(PoisonError::into_inner);
        Some(ClockStatus {
            date: dating.map(|clock| time_at(clock, at_ms)),
            confirmed: time_at(track.confirmed, at_ms),
            unconfirmed_ms,
            grace_left_ms: track.grace_left_ms(at_ms).filter(|_| unconfirmed_ms != 0),
            offsets_ms: walls
                .iter()
                .map(|(node, wall)| (*node, wall - reference))
                .collect(),
        })
    }
}
