//! Formats dates, counts and lists for the English texts of reports.

use chrono::{DateTime, Datelike as _, Month, Timelike as _};
use eunoe_types::TimeMs;

/// Formats a time such as "26 December 2026, 07:30 UTC".
pub(super) fn date(time: TimeMs) -> String {
    let time = DateTime::from_timestamp_millis(i64::try_from(time.0).unwrap_or(0)).unwrap_or_default();
    let month = u8::try_from(time.month())
        .ok()
        .and_then(|month| Month::try_from(month).ok());
    let month = month.map_or("", |month| month.name());
    format!(
        "{} {month} {}, {:02}:{:02} UTC",
        time.day(),
        time.year(),
        time.hour(),
        time.minute()
    )
}

/// Formats a number with the singular or plural of what it counts.
pub(super) fn count(number: impl TryInto<u64>, one: &str, many: &str) -> String {
    let number = number.try_into().unwrap_or(u64::MAX);
    format!("{number} {}", if number == 1 { one } else { many })
}

/// Joins values with commas.
pub(super) fn list<T: AsRef<str>>(values: impl IntoIterator<Item = T>) -> String {
    let values: Vec<String> = values
        .into_iter()
        .map(|value| value.as_ref().to_owned())
        .collect();
    values.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_is_written_out_in_utc() {
        assert_eq!(date(TimeMs(1_798_270_200_000)), "26 December 2026, 07:30 UTC");
    }
}
