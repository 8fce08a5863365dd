//! Converts the errors that the gRPC library would return by itself into this API's error format: an
//! undecodable request and an expired deadline.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

use eunoe_cluster::api_error::ApiError;
use eunoe_cluster::health::Faults;
use eunoe_types::{ErrorCode, Outcome, Retry};
use tokio::time::{Instant, sleep_until};
use tonic::body::Body;
use tonic::codegen::http::{HeaderMap, Response};
use tonic::{Code, Status};

use super::status::to_status;

/// The header that carries the caller's timeout.
const TIMEOUT: &str = "grpc-timeout";
/// Maximum number of digits in the header.
const DIGITS_MAX: usize = 8;

/// Returns the caller's deadline, if the header is present and well-formed.
pub(super) fn deadline(headers: &HeaderMap) -> Option<Instant> {
    Instant::now().checked_add(timeout(headers.get(TIMEOUT)?.to_str().ok()?)?)
}

pub(super) fn timeout(text: &str) -> Option<Duration> {
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    let is_number = (1..=DIGITS_MAX).contains(&digits.len()) && digits.bytes().all(|d| d.is_ascii_digit());
    let number: u64 = is_number.then(|| digits.parse().ok())??;
    match unit {
        "H" => Some(Duration::from_secs(number * 3_600)),
        "M" => Some(Duration::from_secs(number * 60)),
        "S" => Some(Duration::from_secs(number)),
        "m" => Some(Duration::from_millis(number)),
        "u" => Some(Duration::from_micros(number)),
        "n" => Some(Duration::from_nanos(number)),
        _ => None,
    }
}

/// Returns the service's response, or an error if the deadline passes first.
pub(super) async fn respond<E>(
    call: impl Future<Output = Result<Response<Body>, E>>,
    deadline: Option<Instant>,
    faults: Faults,
) -> Result<Response<Body>, E> {
    let Some(deadline) = deadline else {
        return call.await.map(|response| with_reason(response, &faults));
    };
    let mut call = pin!(call);
    let mut expiry = pin!(sleep_until(deadline));
    let result = poll_fn(|cx| match call.as_mut().poll(cx) {
        Poll::Ready(result) => Poll::Ready(Some(result)),
        // The library has its own timer for the same timeout, started later. Checking the clock ensures that
        // this one always fires first.
        Poll::Pending if expiry.as_mut().poll(cx).is_ready() || Instant::now() >= deadline => {
            Poll::Ready(None)
        }
        Poll::Pending => Poll::Pending,
    });
    match result.await {
        Some(result) => result.map(|response| with_reason(response, &faults)),
        None => Ok(to_status(&past_deadline(), &faults).into_http()),
    }
}

pub(crate) fn past_deadline() -> ApiError {
    ApiError {
        retry: Retry::SameRequestId,
        outcome: Outcome::Unknown,
        ..ApiError::new(
            ErrorCode::DeadlineExceeded,
            "DEADLINE_EXCEEDED",
            "the caller's deadline passed before the response was ready",
        )
    }
}

/// Adds a reason to an error from the library. Services set their own.
fn with_reason(response: Response<Body>, faults: &Faults) -> Response<Body> {
    let bare_status =
        Status::from_header_map(response.headers()).filter(|status| status.details().is_empty());
    match bare_status.and_then(|status| decode_error(&status)) {
        Some(error) => to_status(&error, faults).into_http(),
        None => response,
    }
}

/// Converts a status without details into an API error, if it means that the library could not decode the
/// request.
pub(super) fn decode_error(status: &Status) -> Option<ApiError> {
    match status.code() {
        Code::OutOfRange => Some(ApiError::new(
            ErrorCode::ResourceExhausted,
            "REQUEST_TOO_LARGE",
            "a request must not exceed 5 MiB",
        )),
        Code::Internal => Some(ApiError::new(
            ErrorCode::InvalidArgument,
            "REQUEST_MALFORMED",
            "the request is not a valid message for this method",
        )),
        Code::Ok
        | Code::Cancelled
        | Code::Unknown
        | Code::InvalidArgument
        | Code::DeadlineExceeded
        | Code::NotFound
        | Code::AlreadyExists
        | Code::PermissionDenied
        | Code::ResourceExhausted
        | Code::FailedPrecondition
        | Code::Aborted
        | Code::Unimplemented
        | Code::Unavailable
        | Code::DataLoss
        | Code::Unauthenticated => None,
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use tonic_types::StatusExt as _;

    use super::*;

    fn reason(response: &Response<Body>) -> (Code, Option<String>) {
        let status = Status::from_header_map(response.headers()).unwrap();
        (
            status.code(),
            status.get_details_error_info().map(|info| info.reason),
        )
    }

    #[test]
    fn a_timeout_has_digits_and_a_unit() {
        for (text, ms) in [
            ("1H", 3_600_000),
            ("2M", 120_000),
            ("3S", 3_000),
            ("99999999m", 99_999_999),
            ("7000u", 7),
            ("8000000n", 8),
            ("0m", 0),
        ] {
            assert_eq!(timeout(text), Some(Duration::from_millis(ms)), "{text}");
        }
        for wrong in ["", "1", "m", "1s", "-1m", "+1m", "1 m", "999999999m", "1µ"] {
            assert_eq!(timeout(wrong), None, "{wrong}");
        }
    }

    #[tokio::test]
    async fn deadline_ends_only_calls_without_a_response() {
        let never = std::future::pending::<Result<Response<Body>, Infallible>>();
        let expiry = respond(never, Some(Instant::now()), Faults::default())
            .await
            .unwrap();
        assert_eq!(
            reason(&expiry),
            (Code::DeadlineExceeded, Some("DEADLINE_EXCEEDED".into()))
        );
        let ready = std::future::ready(Ok::<_, Infallible>(Response::new(Body::empty())));
        let ready = respond(ready, Some(Instant::now()), Faults::default())
            .await
            .unwrap();
        assert!(Status::from_header_map(ready.headers()).is_none());
    }

    #[tokio::test]
    async fn library_errors_get_a_reason_and_service_errors_are_unchanged() {
        let faults = Faults::default();
        for (status, expected) in [
            (
                Status::out_of_range("6 MiB"),
                (Code::ResourceExhausted, Some("REQUEST_TOO_LARGE")),
            ),
            (
                Status::internal("no varint"),
                (Code::InvalidArgument, Some("REQUEST_MALFORMED")),
            ),
            (
                Status::unimplemented("no such method"),
                (Code::Unimplemented, None),
            ),
            (
                to_status(&ApiError::internal("a bug"), &faults),
                (Code::Internal, Some("INTERNAL")),
            ),
        ] {
            let response = std::future::ready(Ok::<_, Infallible>(status.into_http()));
            let result = respond(response, None, faults.clone()).await.unwrap();
            let (code, text) = reason(&result);
            assert_eq!((code, text.as_deref()), expected);
        }
    }
}
