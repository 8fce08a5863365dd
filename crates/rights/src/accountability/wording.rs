//! Formats dates, counts and lists for the English texts of reports.

use eunoe_types::TimeMs;
use jiff::SignedDuration;
use jiff::civil::DateTime;

/// Formats a time such as "26 December 2026, 07:30 UTC".
pub(super) fn date(time: TimeMs) -> String {
    // A `jiff::Timestamp` ends before 31 December 9999, which is a common way to write "never".
    const EPOCH: DateTime = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);
    let elapsed = SignedDuration::from_millis(i64::try_from(time.0).unwrap_or(0));
    let time = EPOCH.saturating_add(elapsed);
    time.strftime("%-d %B %Y, %H:%M UTC").to_string()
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
        assert_eq!(date(TimeMs(0)), "1 January 1970, 00:00 UTC");
        assert_eq!(date(TimeMs(253_402_300_799_000)), "31 December 9999, 23:59 UTC");
    }
}
