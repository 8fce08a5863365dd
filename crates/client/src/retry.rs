//! Retry policy: the backoff between attempts, and when to give up.

use std::time::Duration;

use backon::{BackoffBuilder as _, ExponentialBackoff, ExponentialBuilder};
use eunoe_types::{ErrorCode, Outcome, Retry};
use tokio::time::Instant;

use crate::ClientError;

const BACKOFF_MIN: Duration = Duration::from_millis(20);
const BACKOFF_MAX: Duration = Duration::from_secs(1);
/// A refused certificate is tried on other nodes, but waiting does not help it.
const REFUSED_RETRIES_MAX: u32 = 6;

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
    last_rejection: Option<ClientError>,
    refused_certificates: u32,
}

impl Attempts {
    pub(crate) fn within(budget: Duration) -> Self {
        let backoff = ExponentialBuilder::new()
            .with_min_delay(BACKOFF_MIN)
            .with_max_delay(BACKOFF_MAX)
            .with_jitter()
            .without_max_times()
            .build();
        Self {
            backoff,
            until: Instant::now() + budget,
            last_rejection: None,
            refused_certificates: 0,
        }
    }

    /// Returns the time left for the next attempt, capped at `limit`.
    pub(crate) fn attempt_time(&self, limit: Duration) -> Duration {
        self.until.saturating_duration_since(Instant::now()).min(limit)
    }

    /// Returns the backoff after `error`, or `None` if a retry would be useless, unsafe or too late.
    pub(crate) fn backoff_after(&mut self, error: &ClientError, repeat: Repeat) -> Option<Duration> {
        self.refused_certificates += u32::from(error.is_refused_certificate());
        if error.has_node_reason() || error.is_refused_certificate() {
            self.last_rejection = Some(error.clone());
        }
        let unsafe_to_repeat = repeat == Repeat::OnlyWithoutEffect && error.outcome != Outcome::NoEffect;
        if unsafe_to_repeat || !error.is_retryable() || self.refused_certificates > REFUSED_RETRIES_MAX {
            return None;
        }
        let delay = self.backoff.next()?;
        let delay = match error.retry {
            // A node that stays overloaded is asked ever less often.
            Retry::AfterMs(ms) if error.is_overloaded() => Duration::from_millis(ms) + delay,
            // Wait at least as long as the server asked. The added jitter stops clients from retrying in
            // lockstep.
            Retry::AfterMs(ms) => Duration::from_millis(ms) + delay.min(BACKOFF_MIN * 2),
            Retry::Never | Retry::SameRequestId | Retry::OtherNode => delay,
        };
        (Instant::now() + delay < self.until).then_some(delay)
    }

    /// Returns the error to report when `last` is the final attempt. That attempt often times out before a
    /// node can give a reason, in which case the most recent reason from a node is reported.
    pub(crate) fn final_error(&mut self, last: ClientError) -> ClientError {
        match self.last_rejection.take() {
            Some(mut last_rejection) if last.code == ErrorCode::DeadlineExceeded => {
                // Only the last attempt's own error determines whether it took effect.
                last_rejection.retry = last.retry;
                last_rejection.outcome = last.outcome;
                last_rejection
            }
            Some(_) | None => last,
        }
    }
}

/// What a unary call carries from one attempt to the next.
pub(crate) struct CallState {
    pub(crate) attempts: Attempts,
    /// The node on which the last attempt failed.
    pub(crate) avoid: Option<usize>,
    /// The combined outcome of the failed attempts.
    pub(crate) earlier: Outcome,
}

impl CallState {
    pub(crate) fn within(budget: Duration) -> Self {
        Self {
            attempts: Attempts::within(budget),
            avoid: None,
            earlier: Outcome::NoEffect,
        }
    }

    /// Records a failed attempt on `node`. Returns the backoff before the next one, or the call's final
    /// error.
    pub(crate) fn backoff_after(
        &mut self,
        node: Option<usize>,
        failure: ClientError,
        repeat: Repeat,
    ) -> Result<Duration, ClientError> {
        let Some(backoff) = self.attempts.backoff_after(&failure, repeat) else {
            return Err(self.attempts.final_error(failure).after(self.earlier));
        };
        self.avoid = node;
        self.earlier = failure.after(self.earlier).outcome;
        Ok(backoff)
    }
}

/// Sets an empty request id to a random value. Without an id, an attempt could not be retried safely.
pub(crate) fn ensure_request_id(id: &mut String) {
    if id.is_empty() {
        let mut random = [0u8; 16];
        getrandom::fill(&mut random).expect("the system has a source of randomness");
        *id = format!("{:032x}", u128::from_be_bytes(random));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use tonic::{Code, Status};
    use tonic_types::{ErrorDetails, StatusExt as _};

    use super::*;

    #[test]
    fn a_non_idempotent_call_is_retried_only_if_it_had_no_effect() {
        let mut attempts = Attempts::within(Duration::from_mins(1));
        let lost = ClientError::interrupted("lost");
        assert!(attempts.backoff_after(&lost, Repeat::Safe).is_some());
        assert!(attempts.backoff_after(&lost, Repeat::OnlyWithoutEffect).is_none());
        let unreachable = ClientError::connect_failed("refused".to_owned());
        assert!(
            attempts
                .backoff_after(&unreachable, Repeat::OnlyWithoutEffect)
                .is_some()
        );
    }

    fn node_error(code: Code, reason: &str, outcome: &str) -> ClientError {
        let outcome = HashMap::from([("outcome".to_owned(), outcome.to_owned())]);
        let details = ErrorDetails::with_error_info(reason, "eunoe", outcome);
        Status::with_error_details(code, "message from a node", details).into()
    }

    #[test]
    fn only_an_overloaded_node_is_asked_ever_less_often() {
        let eighth_delay = |reason| {
            let mut attempts = Attempts::within(Duration::from_mins(1));
            let mut error = node_error(Code::ResourceExhausted, reason, "no_effect");
            error.retry = Retry::AfterMs(100);
            let delays = (0..8).map(|_| attempts.backoff_after(&error, Repeat::Safe));
            Vec::from_iter(delays)[7].unwrap()
        };
        assert!(eighth_delay("OVERLOADED") > BACKOFF_MAX);
        assert!(eighth_delay("EDIT_OVERTAKEN") <= Duration::from_millis(140));
    }

    #[test]
    fn a_timeout_reports_the_last_node_reason_and_keeps_its_outcome() {
        let no_quorum = node_error(Code::Unavailable, "NO_QUORUM", "no_effect");
        // The first case is a node's response when the caller's deadline has passed.
        for (last, outcome) in [
            (
                node_error(Code::DeadlineExceeded, "DEADLINE_EXCEEDED", "unknown"),
                Outcome::Unknown,
            ),
            (ClientError::attempt_timed_out(), Outcome::Unknown),
            (ClientError::connect_timed_out(), Outcome::NoEffect),
        ] {
            let mut attempts = Attempts::within(Duration::from_mins(1));
            assert_eq!(attempts.final_error(last.clone()), last, "no node gave a reason");
            for error in [&no_quorum, &ClientError::interrupted("lost"), &last] {
                assert!(attempts.backoff_after(error, Repeat::Safe).is_some());
            }
            let reported = attempts.final_error(last);
            assert_eq!(
                (&*reported.reason, reported.code),
                ("NO_QUORUM", ErrorCode::Unavailable)
            );
            assert_eq!(reported.outcome, outcome);
        }
        // An error that is more specific than a timeout is returned unchanged.
        let closed = node_error(Code::FailedPrecondition, "CLOSED", "no_effect");
        let mut attempts = Attempts::within(Duration::from_mins(1));
        assert!(attempts.backoff_after(&no_quorum, Repeat::Safe).is_some());
        assert_eq!(attempts.final_error(closed.clone()), closed);
    }

    #[test]
    fn backoff_is_bounded_and_respects_the_server_delay() {
        let mut attempts = Attempts::within(Duration::from_hours(1));
        let lost = ClientError::interrupted("lost");
        for _ in 0..50 {
            let delay = attempts
                .backoff_after(&lost, Repeat::Safe)
                .expect("within the budget");
            assert!(
                delay >= BACKOFF_MIN && delay <= BACKOFF_MAX + BACKOFF_MAX,
                "{delay:?}"
            );
        }
        let mut full = lost.clone();
        full.retry = Retry::AfterMs(700);
        assert!(attempts.backoff_after(&full, Repeat::Safe) >= Some(Duration::from_millis(700)));
        assert!(
            Attempts::within(Duration::ZERO)
                .backoff_after(&full, Repeat::Safe)
                .is_none()
        );
    }

    #[test]
    fn a_refused_certificate_is_retried_a_few_times_and_not_until_the_deadline() {
        let mut attempts = Attempts::within(Duration::from_hours(1));
        let refused = ClientError::refused_certificate("KEY_REVOKED", String::new());
        let retries = std::iter::from_fn(|| attempts.backoff_after(&refused, Repeat::OnlyWithoutEffect));
        assert_eq!(retries.take(100).count(), 6);
    }
}
