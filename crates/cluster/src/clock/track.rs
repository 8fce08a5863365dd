//! The rules by which a node derives the cluster's time from the stored time and the nodes' clocks. This file
//! reads no clock.

use eunoe_types::TimeMs;

use super::readings::{Clocks, Offset, offset};

const MINUTE_MS: i64 = 60_000;
const DAY_MS: i64 = 24 * 60 * MINUTE_MS;
/// How far wall clocks may be from the confirmed time and still count as confirmed. It covers the age of the
/// stored time and a short stop of all nodes.
pub const TOLERANCE_MS: i64 = 15 * MINUTE_MS;
/// A larger change of the majority's clock is a jump.
const JUMP_MS: i64 = MINUTE_MS;
/// How long the majority's clock must run without a jump to be confirmed without an operator.
const GRACE_MS: u64 = DAY_MS.unsigned_abs();
/// How long a forward jump must last before dates follow it. If the jump was a correction, dates from before
/// it are too early, and their messages would expire too early.
const FOLLOW_AFTER_MS: u64 = 60 * MINUTE_MS.unsigned_abs();
/// The longest stop of all nodes that is more likely than a wrong clock.
const DOWNTIME_MS_MAX: i64 = 90 * DAY_MS;
/// How far the clocks may be behind the confirmed time before one of the two must be wrong.
const BEHIND_MS_MAX: i64 = DAY_MS;
/// A peer's confirmed time counts only if it is this far ahead, so that rounding errors do not add up.
const ROUNDING_MS: i64 = 1_000;

/// The time in the control group's state.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stored {
    /// How many times it has been confirmed. Whatever a node knew before a confirmation is obsolete.
    pub(crate) confirmations: u64,
    pub(crate) time: TimeMs,
}

/// The clock that dates messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Dating {
    /// No node's wall clock is plausible.
    Refused,
    /// The most plausible clock, while no majority agrees on one. It is chosen again in every round.
    Provisional(Offset),
    /// A clock that a majority agreed on. It follows the majority between the confirmed time and `ceiling`.
    Settled { clock: Offset, ceiling: Offset },
}

impl Dating {
    fn settled(clock: Offset) -> Self {
        Self::Settled {
            clock,
            ceiling: clock,
        }
    }

    pub(super) fn clock(self) -> Option<Offset> {
        match self {
            Self::Refused => None,
            Self::Provisional(clock) | Self::Settled { clock, .. } => Some(clock),
        }
    }
}

/// The cluster's time as one node keeps it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Track {
    pub(crate) confirmations: u64,
    /// The stored time plus what monotonic clocks have measured since.
    pub(super) confirmed: Offset,
    pub(super) dating: Dating,
    /// The majority's wall clock in the last round, if enough nodes responded.
    pub(super) majority: Option<Offset>,
    /// The majority's wall clock after its last jump, and when that was on the monotonic clock.
    last_jump: Option<(Offset, u64)>,
}

impl Track {
    /// Returns the track after a round of readings.
    pub(super) fn next(previous: Option<Self>, stored: Stored, clocks: &Clocks) -> Self {
        let stored_clock = offset(stored.time, clocks.at_ms);
        let from_stored = |dating| Self {
            confirmations: stored.confirmations,
            confirmed: stored_clock,
            dating,
            majority: None,
            last_jump: None,
        };
        let mut track = match previous {
            // A concurrent round has read a newer state.
            Some(track) if track.confirmations > stored.confirmations => return track,
            Some(track) if track.confirmations == stored.confirmations => track,
            Some(_) => from_stored(Dating::settled(stored_clock)),
            None => from_stored(Dating::Refused),
        };
        // The stored time may include the tolerance. Adopting that would let small jumps add up.
        track.confirmed = track.confirmed.max(stored_clock - TOLERANCE_MS);
        let of_peers = track.of_peers(clocks).map(|(confirmed, _)| confirmed).max();
        if let Some(confirmed) = of_peers.filter(|peer| *peer > track.confirmed + ROUNDING_MS) {
            track.confirmed = confirmed;
        }
        track.majority = clocks.majority_time().map(|time| offset(time, clocks.at_ms));
        if let Some(majority) = track.majority {
            let is_steady = |(clock, _): &(Offset, u64)| (majority - clock).abs() <= JUMP_MS;
            track.last_jump = track
                .last_jump
                .filter(is_steady)
                .or(Some((majority, clocks.at_ms)));
        }
        track.dating = track.next_dating(clocks);
        track
    }

    /// Returns how far the majority's clock is ahead of the confirmed time, or 0 within the tolerance.
    pub(super) fn unconfirmed_ms(&self) -> i64 {
        let gap = self.majority.map(|majority| majority - self.confirmed);
        gap.filter(|gap| gap.abs() > TOLERANCE_MS).unwrap_or_default()
    }

    /// Returns how long the majority's clock must still run without a jump to be confirmed. `None` if there
    /// is nothing to confirm, or if only an operator can.
    pub(crate) fn grace_left_ms(&self, at_ms: u64) -> Option<u64> {
        let gap = self.majority? - self.confirmed;
        let is_pending = gap.abs() > JUMP_MS && gap >= -BEHIND_MS_MAX;
        is_pending.then(|| GRACE_MS.saturating_sub(self.steady_for_ms(at_ms)))
    }

    /// Returns whether the majority's clock in these readings is the one of the last round.
    pub(crate) fn is_majority_of(&self, clocks: &Clocks) -> bool {
        self.majority == clocks.majority_time().map(|time| offset(time, clocks.at_ms))
    }

    fn steady_for_ms(&self, at_ms: u64) -> u64 {
        self.last_jump.map_or(0, |(_, since)| at_ms.saturating_sub(since))
    }

    /// Returns the confirmed and the settled clock of each peer that knows the same confirmations.
    fn of_peers(&self, clocks: &Clocks) -> impl Iterator<Item = (Offset, Option<Offset>)> {
        clocks.readings.iter().filter_map(move |reading| {
            let report = reading.report?;
            let clock = |time| offset(time, reading.at_ms);
            (report.confirmations == self.confirmations)
                .then(|| (clock(report.confirmed), report.settled.map(clock)))
        })
    }

    /// Returns the majority's clock if a majority of the wall clocks are close to it.
    fn agreed(&self, clocks: &Clocks) -> Option<Offset> {
        let majority = self.majority?;
        let walls = clocks.readings.iter().map(|reading| reading.wall);
        let close = walls.filter(|wall| (wall - majority).abs() <= TOLERANCE_MS);
        (close.count() > clocks.nodes / 2).then_some(majority)
    }

    fn next_dating(&self, clocks: &Clocks) -> Dating {
        let agreed = self.agreed(clocks);
        let floor = self.confirmed - TOLERANCE_MS;
        let has_lasted = agreed.is_some() && self.steady_for_ms(clocks.at_ms) >= FOLLOW_AFTER_MS;
        if let Dating::Settled { clock, ceiling } = self.dating
            && clock >= floor
        {
            let top = ceiling.max(self.confirmed) + TOLERANCE_MS;
            return match agreed {
                Some(clock) if (floor..=top).contains(&clock) => Dating::Settled { clock, ceiling },
                Some(clock) if clock > top && has_lasted => self.most_plausible(agreed, clocks),
                Some(_) | None => self.dating,
            };
        }
        // A peer that kept running knows whether the wall clocks have jumped.
        let of_peers = self.of_peers(clocks).filter_map(|(_, settled)| settled);
        match of_peers.filter(|clock| *clock >= floor).min() {
            Some(clock) if !has_lasted => Dating::settled(clock),
            Some(_) | None => self.most_plausible(agreed, clocks),
        }
    }

    /// Chooses among the wall clocks when no monotonic clock has measured the time since the confirmed one.
    fn most_plausible(&self, agreed: Option<Offset>, clocks: &Clocks) -> Dating {
        let floor = self.confirmed - TOLERANCE_MS;
        let top = self.confirmed + DOWNTIME_MS_MAX;
        if let Some(clock) = agreed.filter(|clock| (floor..=top).contains(clock)) {
            return Dating::settled(clock);
        }
        let plausible = self.confirmed - BEHIND_MS_MAX..=top;
        let walls = clocks.readings.iter().map(|reading| reading.wall);
        let mut walls: Vec<Offset> = walls.filter(|wall| plausible.contains(wall)).collect();
        walls.sort_unstable();
        match walls.get(walls.len().saturating_sub(1) / 2) {
            Some(median) => Dating::Provisional(self.confirmed.max(*median)),
            None => Dating::Refused,
        }
    }
}

#[cfg(test)]
#[path = "track_test.rs"]
mod tests;
