//! Retry policy: the backoff between attempts, and when to give up.

use std::time::Duration;

use backon::{BackoffBuilder as _, ExponentialBackoff, ExponentialBuilder};
use eunoe_types::{ErrorCode, Outcome, Retry};
use tokio::time::Instant;

use crate::ClientError;

const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// Whether a call is idempotent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Repeat {
    /// A read, or a call whose request id makes it idempotent.
    Safe,
    /// The call may be retried only after an attempt that is known to have had no effect.
    OnlyWithoutEffect,
}

/// The retry budget of one call, or of a stream since it last made progress.
pub(crate) struct Attempts {
    backoff: ExponentialBackoff,
    until: Instant,
    /// The last failure for which a node gave a reason.
    refused: Option<ClientError>,
}

impl Attempts {
    pub(crate) fn within(budget: Duration) -> Self {
        let backoff = ExponentialBuilder::new()
            .with_min_delay(PAUSE_MIN)
            .with_max_delay(PAUSE_MAX)
            .with_jitter()
            .without_max_times()
            .build();
        Self {
            backoff,
            until: Instant::now() + budget,
            refused: None,
        }
    }

    /// Returns the time left for the next attempt, capped at `limit`.
    pub(crate) fn attempt_time(&self, most: Duration) -> Duration {
        self.until.saturating_duration_since(Instant::now()).min(most)
    }

    /// Returns the backoff after `error`, or `None` if a retry would be useless, unsafe or too late.
    pub(crate) fn pause_after(&mut self, error: &ClientError, repeat: Repeat) -> Option<Duration> {
        if error.says_why() {
            self.refused = Some(error.clone());
        }
        let unsafe_to_repeat = repeat == Repeat::OnlyWithoutEffect && error.outcome != Outcome::NoEffect;
        if unsafe_to_repeat || !error.is_retryable() {
            return None;
        }
        let pause = self.backoff.next()?;
        let pause = match error.retry {
            // Wait at least as long as the server asked. The added jitter stops clients from retrying in
            // lockstep.
            Retry::AfterMs(ms) => Duration::from_millis(ms) + pause.min(PAUSE_MIN * 2),
            Retry::Never | Retry::SameRequestId | Retry::OtherNode => pause,
        };
        (Instant::now() + pause < self.until).then_some(pause)
    }

    /// Returns the error to report when `last` is the final attempt. That attempt often times out before a
    /// node can give a reason, in which case the most recent reason from a node is reported.
    pub(crate) fn conclude(&mut self, last: ClientError) -> ClientError {
        match self.refused.take() {
            Some(mut refused) if last.code == ErrorCode::DeadlineExceeded => {
                // Only the last attempt's own error determines whether it took effect.
                (refused.retry, refused.outcome) = (last.retry, last.outcome);
                refused
            }
            Some(_) | None => last,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use tonic::{Code, Status};
    use tonic_types::{ErrorDetails, StatusExt as _};

    use super::*;

    #[test]
    fn a_call_without_request_id_is_repeated_only_when_nothing_happened() {
        let mut attempts = Attempts::within(Duration::from_secs(60));
        let lost = ClientError::interrupted("lost");
        assert!(attempts.pause_after(&lost, Repeat::Safe).is_some());
        assert!(attempts.pause_after(&lost, Repeat::OnlyWithoutEffect).is_none());
        let unreachable = ClientError::connect_failed("refused".to_owned());
        assert!(
            attempts
                .pause_after(&unreachable, Repeat::OnlyWithoutEffect)
                .is_some()
        );
    }

    fn said(code: Code, reason: &str, outcome: &str) -> ClientError {
        let outcome = HashMap::from([("outcome".to_owned(), outcome.to_owned())]);
        let details = ErrorDetails::with_error_info(reason, "eunoe", outcome);
        Status::with_error_details(code, "message from a node", details).into()
    }

    #[test]
    fn a_call_that_runs_out_of_time_ends_with_what_a_node_said_last_and_the_outcome_stays() {
        let no_quorum = said(Code::Unavailable, "NO_QUORUM", "no_effect");
        // The first case is a node's response when the caller's deadline has passed.
        for (last, outcome) in [
            (
                said(Code::DeadlineExceeded, "DEADLINE_EXCEEDED", "unknown"),
                Outcome::Unknown,
            ),
            (ClientError::attempt_timed_out(), Outcome::Unknown),
            (ClientError::connect_timed_out(), Outcome::NoEffect),
        ] {
            let mut attempts = Attempts::within(Duration::from_secs(60));
            assert_eq!(attempts.conclude(last.clone()), last, "no node gave a reason");
            for error in [&no_quorum, &ClientError::interrupted("lost"), &last] {
                assert!(attempts.pause_after(error, Repeat::Safe).is_some());
            }
            let told = attempts.conclude(last);
            assert_eq!((&*told.reason, told.code), ("NO_QUORUM", ErrorCode::Unavailable));
            assert_eq!(told.outcome, outcome);
        }
        // An error that is more specific than a timeout is returned unchanged.
        let closed = said(Code::FailedPrecondition, "CLOSED", "no_effect");
        let mut attempts = Attempts::within(Duration::from_secs(60));
        assert!(attempts.pause_after(&no_quorum, Repeat::Safe).is_some());
        assert_eq!(attempts.conclude(closed.clone()), closed);
    }

    #[test]
    fn pauses_are_bounded_and_never_shorter_than_asked() {
        let mut attempts = Attempts::within(Duration::from_secs(3_600));
        let lost = ClientError::interrupted("lost");
        for _ in 0..50 {
            let pause = attempts
                .pause_after(&lost, Repeat::Safe)
                .expect("within the budget");
            assert!(pause >= PAUSE_MIN && pause <= PAUSE_MAX + PAUSE_MAX, "{pause:?}");
        }
        let mut full = lost.clone();
        full.retry = Retry::AfterMs(700);
        assert!(attempts.pause_after(&full, Repeat::Safe) >= Some(Duration::from_millis(700)));
        assert!(
            Attempts::within(Duration::ZERO)
                .pause_after(&full, Repeat::Safe)
                .is_none()
        );
    }
}
