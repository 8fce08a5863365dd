//! An operator's confirmation that the nodes' wall clocks are right.

use eunoe_boxed::boxed;
use eunoe_core::control::{self, Command, ConfirmTime, Rejection, Reply};
use eunoe_types::{Fault, TimeMs};

use super::keeper::read_clocks;
use crate::api_error::{ApiError, ApiResult};
use crate::clock::track::TOLERANCE_MS;
use crate::groups::{COMMAND_TIMEOUT, Groups};
use crate::peer::calls::Peers;

/// How far the operator's time may be from that of the nodes.
const DIFFERENCE_MS_MAX: u64 = 5 * 60_000;

/// The direction in which an operator expects the confirmed time to move.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// Data may expire as a result.
    Forward,
    /// The time was advanced wrongly.
    Back,
}

/// Sets the confirmed time to that of the majority's wall clocks.
///
/// # Errors
///
/// If that time is not the `expected` one, or lies in the other direction.
#[boxed]
pub async fn confirm_time(
    groups: &Groups,
    peers: &Peers,
    expected: Option<TimeMs>,
    direction: Direction,
) -> ApiResult<()> {
    let control = groups.control();
    control.read_barrier(COMMAND_TIMEOUT).await?;
    let after = control.with_view(control::time_confirmations)??;
    let clocks = read_clocks(groups, peers).await?;
    let time = clocks.majority_time().ok_or_else(too_few_clocks)?;
    check(time, groups.clock().confirmed(), expected, direction)?;
    let command = Command::ConfirmTime(ConfirmTime {
        after,
        clocks: clocks.for_command(|time| time),
    });
    let reply = groups.propose_control(command.encode().into()).await?;
    match Reply::decode(&reply).map_err(Fault::from)? {
        Reply::Done => tracing::info!(time_ms = time.0, ?direction, "an operator confirmed the time"),
        Reply::Rejected(Rejection::TooFewClocks) => return Err(too_few_clocks()),
        // The other confirmation may be an earlier attempt of this one.
        Reply::Rejected(Rejection::WrongAttempt) => {
            return Err(ApiError::unknown(
                "the time was confirmed concurrently; try again",
            ));
        }
        Reply::Rejected(_) | Reply::Keys(_) | Reply::Erasure { .. } => {
            return Err(ApiError::internal(
                "unexpected reply to a confirmation of the time",
            ));
        }
    }
    let applied = control.read_barrier(COMMAND_TIMEOUT).await;
    applied.map_err(|error| ApiError::from(error).after_the_effect())?;
    read_clocks(groups, peers).await?;
    Ok(())
}

fn too_few_clocks() -> ApiError {
    ApiError::unavailable(
        "TOO_FEW_CLOCKS",
        "confirming the time requires the clocks of more than half of the nodes, and too few responded",
    )
}

fn check(time: TimeMs, confirmed: TimeMs, expected: Option<TimeMs>, direction: Direction) -> ApiResult<()> {
    if expected.is_some_and(|expected| expected.0.abs_diff(time.0) > DIFFERENCE_MS_MAX) {
        return Err(ApiError::precondition(
            "CLOCKS_DIFFER",
            "the nodes' clocks are more than five minutes from the given time; correct the clocks first",
        ));
    }
    let is_far = time.0.abs_diff(confirmed.0) > TOLERANCE_MS.unsigned_abs();
    match direction {
        Direction::Forward if is_far && time < confirmed => Err(ApiError::precondition(
            "TIME_GOES_BACK",
            "the given time is before the confirmed time; if that is wrong, run `eunoe cluster clock rewind`",
        )),
        Direction::Back if is_far && time > confirmed => Err(ApiError::precondition(
            "TIME_GOES_FORWARD",
            "the given time is after the confirmed time; to let data expire up to it, run `eunoe cluster \
             clock confirm`",
        )),
        Direction::Forward | Direction::Back => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_operator_must_know_the_time_and_its_direction() {
        let early = TimeMs(0).after_days(100);
        let late = TimeMs(0).after_days(500);
        for (time, confirmed, expected, direction, reason) in [
            (late, early, late, Direction::Forward, None),
            (early, late, early, Direction::Back, None),
            (late, late, late, Direction::Back, None),
            (late, early, early, Direction::Forward, Some("CLOCKS_DIFFER")),
            (early, late, early, Direction::Forward, Some("TIME_GOES_BACK")),
            (late, early, late, Direction::Back, Some("TIME_GOES_FORWARD")),
        ] {
            let refusal = check(time, confirmed, Some(expected), direction).err();
            assert_eq!(refusal.map(|error| error.reason), reason);
        }
    }
}
