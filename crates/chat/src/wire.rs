//! Checks and conversions of protocol values. Every error names the field.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::hex_bytes::parse_hex;
use eunoe_types::{TimeMs, limits};
use prost_types::Timestamp;

/// Checks that a string has `min` to `max` bytes.
pub fn bounded(field: &str, value: &str, min: usize, max: usize) -> ApiResult<()> {
    if (min..=max).contains(&value.len()) {
        return Ok(());
    }
    Err(ApiError::invalid(
        field,
        format!("must have {min} to {max} bytes"),
    ))
}

/// Checks that a string is not blank and has at most `max` bytes.
pub fn required(field: &str, value: &str, max: usize) -> ApiResult<()> {
    bounded(field, value, 1, max)?;
    match value.trim().is_empty() {
        true => Err(ApiError::invalid(field, "must not be blank")),
        false => Ok(()),
    }
}

/// The error for an enum's value that is missing or unknown. It lists the others by `name`, which is the enum's
/// `as_str_name`.
pub fn unknown_value<E: TryFrom<i32>>(field: &str, name: fn(&E) -> &'static str) -> ApiError {
    unknown_value_except(field, name, &[])
}

/// Like [`unknown_value`], for a field that does not accept some of its enum's values.
pub fn unknown_value_except<E: TryFrom<i32>>(
    field: &str,
    name: fn(&E) -> &'static str,
    refused: &[E],
) -> ApiError {
    let values = (1..=i32::from(u8::MAX)).filter_map(|number| E::try_from(number).ok());
    let allowed = values
        .map(|value| name(&value))
        .filter(|value| refused.iter().all(|it| name(it) != *value));
    ApiError::invalid(
        field,
        format!("must be one of {}", Vec::from_iter(allowed).join(", ")),
    )
}

/// 32 lower-case hex digits.
pub fn id16(field: &str, value: &str) -> ApiResult<[u8; 16]> {
    let id = parse_hex(value).filter(|_| !value.bytes().any(|digit| digit.is_ascii_uppercase()));
    id.ok_or_else(|| ApiError::invalid(field, "must be 32 hex digits"))
}

/// The number of items on a page.
pub fn page_size(requested: i32) -> ApiResult<usize> {
    match usize::try_from(requested) {
        Ok(0) => Ok(limits::PAGE_DEFAULT),
        Ok(size) => Ok(size.min(limits::PAGE_MAX)),
        Err(_) => Err(ApiError::invalid("page_size", "must not be negative")),
    }
}

/// Parses a timestamp.
pub fn time(field: &str, at: Timestamp) -> ApiResult<TimeMs> {
    let invalid = || ApiError::invalid(field, "must be a time after 1970");
    let seconds = u64::try_from(at.seconds).map_err(|_| invalid())?;
    let nanos = u64::try_from(at.nanos)
        .ok()
        .filter(|nanos| *nanos < 1_000_000_000)
        .ok_or_else(invalid)?;
    seconds
        .checked_mul(1_000)
        .and_then(|ms| ms.checked_add(nanos / 1_000_000))
        .map(TimeMs)
        .ok_or_else(invalid)
}

/// Parses a timestamp that may be absent, and that must be before the year 10000.
pub fn optional_time(field: &str, at: Option<Timestamp>) -> ApiResult<Option<TimeMs>> {
    match at.map(|at| time(field, at)).transpose()? {
        Some(TimeMs(253_402_300_800_000..)) => Err(ApiError::invalid(field, "must be before the year 10000")),
        parsed => Ok(parsed),
    }
}

/// Returns a time that the cluster stored itself, or the start of 1970 if there is none.
pub fn stored_time(at: Option<Timestamp>) -> TimeMs {
    at.and_then(|at| time("time", at).ok()).unwrap_or(TimeMs(0))
}

/// Converts a time to a timestamp.
pub fn timestamp(at: TimeMs) -> Timestamp {
    Timestamp {
        seconds: i64::try_from(at.0 / 1_000).unwrap_or(i64::MAX),
        nanos: i32::try_from(at.0 % 1_000).unwrap_or_default() * 1_000_000,
    }
}
